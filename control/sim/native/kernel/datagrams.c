/* UDP, and datagrams between the node's own processes. */
#include "container.h"
#include "sockets.h"

#define UDP_BYTES_MAX 65507
#define DNS_PORT 53

static u32 datagram_readiness(File *file) {
    return POLLOUT | (file->first || file->socket.is_at_end ? POLLIN : 0) |
           (file->socket.error ? POLLERR : 0);
}

void deliver_datagram(File *receiver, Chunk *chunk, const Endpoint *sender) {
    const Socket *socket = &receiver->socket;
    bool is_from_stranger = socket->state == CONNECTED &&
                            !same_bytes(&socket->peer.address, &sender->address, sizeof(Address));
    bool is_full =
        is_internet(receiver) && receiver->queued_bytes > socket->options[RECEIVE_BUFFER];
    if (is_from_stranger || is_full) {
        release(chunk);
    } else {
        chunk->sender = copy_of(sender, sizeof *sender);
        enqueue(receiver, chunk);
    }
}

long read_message(File *file, Transfer *transfer) {
    Chunk *chunk = file->first;
    long size = MIN(chunk->size, transfer->size);
    if (!scatter(transfer, 0, chunk->bytes, size)) {
        return -EFAULT;
    }
    if (transfer->peer && chunk->sender) {
        *transfer->peer = *chunk->sender;
    }
    transfer->was_cut = size < chunk->size;
    long told_size = transfer->flags & MSG_TRUNC ? chunk->size : size;
    if (!(transfer->flags & MSG_PEEK)) {
        dequeue(file);
    }
    return told_size;
}

long read_datagram(File *file, Transfer *transfer) {
    long error = await_file(file, POLLIN, transfer->flags, file->socket.receive_timeout_ns);
    if (error || file->socket.error) {
        return error ? error : take_error(file);
    }
    return file->first ? read_message(file, transfer) : 0;
}

/* Takes the chunk. */
static long send_within_node(File *file, Endpoint *target, Chunk *chunk) {
    File *receiver;
    long error = find_receiver(file, target, &receiver);
    if (!error) {
        Endpoint sender = file->socket.local;
        if (is_internet(file)) {
            sender.address.host = source_host(file, target->address.host);
        }
        deliver_datagram(receiver, chunk, &sender);
        return 0;
    }
    release(chunk);
    /* No name server is there, and a resolver shall not wait for one. */
    if (file->socket.family == AF_UNIX || target->address.port == DNS_PORT) {
        return error;
    }
    if (file->socket.state == CONNECTED) {
        file->socket.error = ECONNREFUSED;
        note_event(file);
    }
    return 0;
}

static long write_datagram(File *file, Transfer *transfer) {
    Socket *socket = &file->socket;
    bool is_udp = is_internet(file);
    if (!transfer->peer && socket->state != CONNECTED) {
        return is_udp ? -EDESTADDRREQ : -ENOTCONN;
    }
    if (transfer->size > (is_udp ? UDP_BYTES_MAX : socket->options[SEND_BUFFER])) {
        return -EMSGSIZE;
    }
    if (socket->error || socket->is_shut) {
        return socket->error ? take_error(file) : -EPIPE;
    }
    bind_implicitly(file);
    Endpoint target = transfer->peer ? *transfer->peer : socket->peer;
    if (is_udp && route(file, &target.address.host)) {
        return -ENETUNREACH;
    }
    Chunk *chunk = new_chunk(transfer->size);
    if (!gather(chunk->bytes, transfer, 0, chunk->size)) {
        release(chunk);
        return -EFAULT;
    }
    if (container.is_one && target.address.host == NAME_SERVER_HOST &&
        target.address.port == DNS_PORT) {
        request("resolve", "nb", socket->link ? socket->link : new_link(file), chunk->bytes,
                chunk->size);
        release(chunk);
        return transfer->size;
    }
    if (stays_within_node(file, &target)) {
        long error = send_within_node(file, &target, chunk);
        return error ? error : transfer->size;
    }
    /* With the link, labrys tells of a closed port. */
    request("send_datagram", socket->state == CONNECTED ? "nhnbn" : "nhnb",
            (long)socket->local.address.port, (long)target.address.host, (long)target.address.port,
            chunk->bytes, chunk->size, socket->link);
    release(chunk);
    return transfer->size;
}

static void close_datagram_socket(File *file) {
    if (file->socket.link) {
        request("close", "n", file->socket.link);
    }
}

const FileKind datagram_socket = {.type = S_IFSOCK,
                                  .readiness = datagram_readiness,
                                  .read = read_datagram,
                                  .write = write_datagram,
                                  .close = close_datagram_socket};

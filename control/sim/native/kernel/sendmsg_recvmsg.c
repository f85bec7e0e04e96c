/* The calls that send and receive on a socket, with flags and addresses. */
#include "calls.h"
#include "clocks.h"
#include "sockets.h"

#define SEND_FLAGS (MSG_DONTWAIT | MSG_NOSIGNAL | MSG_MORE | MSG_EOR | MSG_CONFIRM | MSG_DONTROUTE)
#define RECEIVE_FLAGS \
    (MSG_DONTWAIT | MSG_NOSIGNAL | MSG_PEEK | MSG_WAITALL | MSG_TRUNC | MSG_CMSG_CLOEXEC)

static long send_message(File *file, Transfer *transfer, const void *address, u32 address_size) {
    if (transfer->flags & ~SEND_FLAGS ||
        (transfer->flags & MSG_MORE && file->socket.type == SOCK_DGRAM)) {
        return not_simulated(-EOPNOTSUPP, "flags", transfer->flags);
    }
    Endpoint peer;
    if (address && address_size && file->kind == &datagram_socket) {
        long error = read_endpoint(file, address, address_size, &peer);
        if (error) {
            return error;
        }
        transfer->peer = &peer;
    }
    long size = transfer->size < 0 ? transfer->size : file->kind->write(file, transfer);
    transfer->peer = NULL;
    return size;
}

static long receive_message(File *file, Transfer *transfer, void *address, u32 *address_size) {
    if (transfer->flags & MSG_ERRQUEUE) {
        return -EAGAIN;
    }
    if (transfer->flags & ~RECEIVE_FLAGS ||
        (transfer->flags & MSG_TRUNC && file->socket.type == SOCK_STREAM)) {
        return not_simulated(-EOPNOTSUPP, "flags", transfer->flags);
    }
    Endpoint sender = {.name_size = 0};
    transfer->peer = &sender;
    long size = transfer->size < 0 ? transfer->size : file->kind->read(file, transfer);
    transfer->peer = NULL;
    if (size < 0 || !address) {
        return size;
    }
    if (file->kind == &stream_socket || (file->socket.family == AF_UNIX && !sender.name_size)) {
        *address_size = 0;
        return size;
    }
    long error = tell_endpoint(file, &sender, address, address_size);
    return error ? error : size;
}

static Transfer transfer_of_part(const struct iovec *part, int flags) {
    return (Transfer){
        .parts = part, .part_count = 1, .size = MIN(part->iov_len, INT32_MAX), .flags = flags};
}

static Transfer transfer_of_message(const struct msghdr *message, int flags) {
    return (Transfer){.parts = message->msg_iov,
                      .part_count = message->msg_iovlen,
                      .size = size_of_parts(message->msg_iov, message->msg_iovlen),
                      .flags = flags};
}

static long sys_sendto(File *file, void *bytes, u64 size, int flags, const void *address,
                       u32 address_size) {
    struct iovec part = {bytes, size};
    Transfer transfer = transfer_of_part(&part, flags);
    return send_message(file, &transfer, address, address_size);
}

static long sys_recvfrom(File *file, void *bytes, u64 size, int flags, void *address,
                         u32 *address_size) {
    struct iovec part = {bytes, size};
    Transfer transfer = transfer_of_part(&part, flags);
    long received = receive_message(file, &transfer, address, address_size);
    drop_parcel(transfer.parcel);
    return received;
}

static long sys_sendmsg(File *file, const struct msghdr *message, int flags) {
    Transfer transfer = transfer_of_message(message, flags);
    long error = pack_parcel(file, message, &transfer.parcel);
    long size =
        error ? error : send_message(file, &transfer, message->msg_name, message->msg_namelen);
    drop_parcel(transfer.parcel);
    return size;
}

static long sys_recvmsg(File *file, struct msghdr *message, int flags) {
    Transfer transfer = transfer_of_message(message, flags);
    long size = receive_message(file, &transfer, message->msg_name, &message->msg_namelen);
    if (size >= 0) {
        message->msg_flags = transfer.was_cut ? MSG_TRUNC : 0;
        unpack_parcel(transfer.parcel, message, flags);
    }
    drop_parcel(transfer.parcel);
    return size;
}

static long sys_sendmmsg(File *file, struct mmsghdr *messages, u32 count, int flags) {
    for (long i = 0; i < count; i++) {
        long size = can_write(&messages[i], sizeof *messages)
                        ? sys_sendmsg(file, &messages[i].msg_hdr, flags)
                        : -EFAULT;
        if (size < 0) {
            return i ? i : size;
        }
        messages[i].msg_len = size;
    }
    return count;
}

/* As on Linux, the time is looked at only after each message. */
static long sys_recvmmsg(File *file, struct mmsghdr *messages, u32 count, int flags,
                         struct timespec *timeout) {
    if (timeout && !is_valid_time(timeout)) {
        return -EINVAL;
    }
    long until_ns = deadline_after(timeout);
    long done = 0;
    while (done < count && (!done || now_ns < until_ns)) {
        int own_flags =
            (flags & ~MSG_WAITFORONE) | (done && flags & MSG_WAITFORONE ? MSG_DONTWAIT : 0);
        if (done && file->socket.error) {
            break; /* it is left for the next call */
        }
        long size = can_write(&messages[done], sizeof *messages)
                        ? sys_recvmsg(file, &messages[done].msg_hdr, own_flags)
                        : -EFAULT;
        if (size < 0) {
            return done ? done : size;
        }
        messages[done++].msg_len = size;
        if (timeout) {
            *timeout = to_timespec(MAX(until_ns - now_ns, 0));
        }
    }
    return done;
}

const Call message_calls[] = {
    CALL(sendto, sys_sendto, SOCKET),
    CALL(recvfrom, sys_recvfrom, SOCKET, VALUE, VALUE, VALUE, VALUE, OUT_OR_NULL(u32)),
    CALL(sendmsg, sys_sendmsg, SOCKET, IN(struct msghdr)),
    CALL(recvmsg, sys_recvmsg, SOCKET, OUT(struct msghdr)),
    CALL(sendmmsg, sys_sendmmsg, SOCKET),
    CALL(recvmmsg, sys_recvmmsg, SOCKET, VALUE, VALUE, VALUE, OUT_OR_NULL(struct timespec)),
    END_OF_CALLS,
};

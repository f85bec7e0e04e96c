/* Reading and writing connections and pipes.
 *
 * Bytes wait in the queue of the end that reads them, and a sender has only so much room. On a link
 * it cannot see that queue: it counts what it has sent, and the reader tells it, in steps of half
 * its buffer, what has been read, and by how much that buffer is unusual. labrys cuts what is sent
 * into pieces, so reads can be partial.
 *
 * Invariant: a sender without room has more unread bytes than a reader keeps untold, so it gets
 * room again if the reader reads. Whoever is told less than it asked for gets an event when there
 * is more, as edge-triggered epoll promises. */
#include "calls.h"
#include "signals.h"
#include "sockets.h"

#define PIPE_BYTES (64 * KIB)
#define PIPE_BYTES_MAX MIB
#define WHOLE_PIPE_WRITE_BYTES 4096 /* PIPE_BUF */
/* A new TCP socket of Linux takes so much at once; beyond that, a write may be partial. */
#define WHOLE_SEND_BYTES (16 * KIB)
#define PARTIAL_SEND_ODDS 4

static bool keeps_borders(const File *file) {
    return file->socket.type == SOCK_DGRAM || file->socket.type == SOCK_SEQPACKET;
}

long stream_room(const File *file) {
    const Socket *socket = &file->socket;
    long capacity = is_pipe(file) ? socket->pipe_bytes : socket->options[SEND_BUFFER];
    if (is_internet(file)) {
        capacity += socket->twin ? socket->twin->socket.options[RECEIVE_BUFFER] : TCP_BUFFER_BYTES;
    }
    return capacity - (socket->twin ? socket->twin->queued_bytes : socket->unread_bytes);
}

static u32 pipe_readiness(File *file) {
    if (may_write(file)) {
        return (stream_room(file) >= WHOLE_PIPE_WRITE_BYTES ? POLLOUT : 0) |
               (file->socket.twin ? 0 : POLLERR);
    }
    return (file->first ? POLLIN : 0) | (file->socket.twin ? 0 : POLLHUP);
}

static u32 stream_readiness(File *file) {
    const Socket *socket = &file->socket;
    int least = socket->options[LOW_WATER];
    bool has_enough =
        least > 1 && socket->state == CONNECTED ? file->queued_bytes >= least : !!file->first;
    u32 events = (has_enough ? POLLIN : 0) | (socket->error ? POLLERR : 0);
    switch (socket->state) {
    case UNCONNECTED:
        return POLLOUT | POLLHUP;
    case BROKEN:
        return events | POLLIN | POLLOUT | POLLHUP | POLLRDHUP;
    case CONNECTED:
        events |= socket->is_shut || stream_room(file) > 0 ? POLLOUT : 0;
        events |= socket->is_at_end ? POLLIN | POLLRDHUP : 0;
        return events | (socket->is_at_end && socket->is_shut ? POLLHUP : 0);
    default:
        return events;
    }
}

/* ---- reading ---- */

void tell_consumed(File *file) {
    request("consumed", "nn", file->socket.link, file->socket.untold_bytes);
    file->socket.untold_bytes = 0;
}

static void note_consumed(File *file, long size) {
    Socket *socket = &file->socket;
    if (socket->twin && stream_room(socket->twin) - size < WHOLE_PIPE_WRITE_BYTES) {
        note_event(socket->twin);
    }
    socket->untold_bytes += size;
    if (socket->link && 2 * socket->untold_bytes >= socket->options[RECEIVE_BUFFER]) {
        tell_consumed(file);
    }
}

static void take_parcel(Chunk *chunk, Transfer *transfer) {
    if (chunk->parcel && !(transfer->flags & MSG_PEEK)) {
        transfer->parcel = chunk->parcel;
        chunk->parcel = NULL;
    }
}

static void consume(File *file, Transfer *transfer, long size) {
    for (long left = size; left;) {
        Chunk *chunk = file->first;
        take_parcel(chunk, transfer);
        long some = MIN(left, chunk->size - chunk->taken);
        chunk->taken += some;
        file->queued_bytes -= some;
        left -= some;
        if (chunk->taken == chunk->size) {
            dequeue(file);
        }
    }
    note_consumed(file, size);
}

/* Copy what is queued into the transfer, after its first `done` bytes; return how much. */
static long copy_queued(const File *file, const Transfer *transfer, long done) {
    long size = 0;
    for (const Chunk *chunk = file->first; chunk && done + size < transfer->size;
         chunk = chunk->next) {
        long some = MIN(chunk->size - chunk->taken, transfer->size - done - size);
        if (!scatter(transfer, done + size, chunk->bytes + chunk->taken, some)) {
            return -EFAULT;
        }
        size += some;
        if (chunk->parcel) {
            break; /* a read gets one parcel at most */
        }
    }
    return size;
}

typedef struct {
    File *file;
    long size;
} SizeWait;

static bool has_enough_queued(void *argument) {
    SizeWait *wait = argument;
    return wait->file->queued_bytes >= wait->size || stream_readiness(wait->file) & POLLRDHUP;
}

static long peek_stream(File *file, const Transfer *transfer) {
    if (transfer->flags & MSG_WAITALL && !(transfer->flags & MSG_DONTWAIT) &&
        !(file->flags & O_NONBLOCK)) {
        SizeWait wait = {file, transfer->size};
        long timeout_ns = file->socket.receive_timeout_ns;
        await(has_enough_queued, &wait, timeout_ns ? now_ns + timeout_ns : NEVER);
    }
    return copy_queued(file, transfer, 0);
}

static long read_some(File *file, Transfer *transfer, long done) {
    /* With SO_RCVLOWAT a file that is not ready may have all that is asked for, or a part. */
    bool has_all =
        file->socket.options[LOW_WATER] > 1 && file->queued_bytes >= transfer->size - done;
    long error =
        has_all ? 0 : await_file(file, POLLIN, transfer->flags, file->socket.receive_timeout_ns);
    if (error && !file->first) {
        return error;
    }
    if (!file->first) {
        return done || file->socket.error == EPIPE ? 0 : take_error(file);
    }
    if (keeps_borders(file)) {
        take_parcel(file->first, transfer);
        long before = file->queued_bytes;
        long size = read_message(file, transfer);
        note_consumed(file, before - file->queued_bytes);
        return size;
    }
    if (transfer->flags & MSG_PEEK) {
        return peek_stream(file, transfer);
    }
    long size = copy_queued(file, transfer, done);
    if (size > 0) {
        consume(file, transfer, size);
    }
    return size;
}

long read_stream(File *file, Transfer *transfer) {
    if (!transfer->size) {
        return 0;
    }
    if (file->socket.state == UNCONNECTED || file->socket.state == LISTENING) {
        return file->socket.family == AF_UNIX ? -EINVAL : -ENOTCONN;
    }
    bool wants_all =
        (transfer->flags & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL && !keeps_borders(file);
    long done = 0;
    do {
        long size = read_some(file, transfer, done);
        if (size <= 0) {
            return done ? done : size;
        }
        done += size;
    } while (wants_all && done < transfer->size && !transfer->parcel);
    return done;
}

/* ---- writing ---- */

/* Return why nothing can be sent any more, or 0. */
static long refusal_to_send(File *file, int flags) {
    Socket *socket = &file->socket;
    if (socket->family == AF_UNIX && socket->state != CONNECTED) {
        return -ENOTCONN;
    }
    bool is_open = socket->state == CONNECTING || (socket->state == CONNECTED && !socket->is_shut);
    long error = socket->error && is_internet(file) ? take_error(file) : is_open ? 0 : -EPIPE;
    if (error == -EPIPE && !(flags & MSG_NOSIGNAL) && !keeps_borders(file)) {
        post_signal(self, current, SIGPIPE, (Cause){SI_USER, self->pid, 0});
    }
    return error;
}

static bool can_send(File *file, long size) {
    if (file->socket.state != CONNECTED) {
        return false;
    }
    bool is_whole = is_pipe(file) && size <= WHOLE_PIPE_WRITE_BYTES;
    return stream_room(file) >= (is_whole ? size : 1);
}

static long send_some(File *file, Transfer *transfer, long done) {
    Socket *socket = &file->socket;
    long size =
        keeps_borders(file) ? transfer->size : MIN(transfer->size - done, stream_room(file));
    if (socket->link && size > WHOLE_SEND_BYTES && draw(FOR_NETWORK) % PARTIAL_SEND_ODDS == 0) {
        size = WHOLE_SEND_BYTES + draw(FOR_NETWORK) % (size - WHOLE_SEND_BYTES);
        note_event(file);
    }
    Chunk *chunk = new_chunk(size);
    if (!gather(chunk->bytes, transfer, done, size)) {
        size = -EFAULT;
    } else if (socket->twin) {
        chunk->parcel = transfer->parcel;
        transfer->parcel = NULL;
        enqueue(socket->twin, chunk);
        return size;
    } else if (socket->link) {
        request("send", "nb", socket->link, chunk->bytes, size);
        socket->unread_bytes += size;
    } else {
        break_stream(file, EPIPE); /* the twin is closed, and answers with a reset */
    }
    release(chunk);
    return size;
}

static long write_stream(File *file, Transfer *transfer) {
    if (keeps_borders(file) && transfer->size > file->socket.options[SEND_BUFFER]) {
        return -EMSGSIZE;
    }
    bool may_block = !(file->flags & O_NONBLOCK || transfer->flags & MSG_DONTWAIT);
    for (long done = 0;;) {
        /* After a part was sent, an error is left for the next call. */
        long outcome =
            done && file->socket.error ? -EAGAIN : refusal_to_send(file, transfer->flags);
        if (!outcome && !transfer->size && !keeps_borders(file)) {
            return 0;
        }
        if (!outcome && can_send(file, transfer->size)) {
            outcome = send_some(file, transfer, done);
            done += MAX(outcome, 0);
            if (outcome >= 0 && (done == transfer->size || !may_block)) {
                return done;
            }
        } else if (!outcome) {
            outcome = await_file(file, POLLOUT, transfer->flags, file->socket.send_timeout_ns);
        }
        if (outcome < 0) {
            return done ? done : outcome;
        }
    }
}

const FileKind stream_socket = {.type = S_IFSOCK,
                                .readiness = stream_readiness,
                                .read = read_stream,
                                .write = write_stream,
                                .close = close_stream,
                                .expire = retry_connect};

/* ---- pipes ---- */

static const FileKind pipe_end = {.type = S_IFIFO,
                                  .readiness = pipe_readiness,
                                  .read = read_stream,
                                  .write = write_stream,
                                  .close = close_stream};

long size_pipe(File *file, long size) {
    if (file->kind != &pipe_end) {
        return -EBADF;
    }
    if (size > PIPE_BYTES_MAX) {
        return -EPERM;
    }
    if (size) {
        file->socket.pipe_bytes = PAGE_BYTES;
        while (file->socket.pipe_bytes < size) {
            file->socket.pipe_bytes *= 2;
        }
        if (file->socket.twin) {
            file->socket.twin->socket.pipe_bytes = file->socket.pipe_bytes;
        }
        has_news = true;
    }
    return file->socket.pipe_bytes;
}

static long sys_pipe2(int fds[2], int flags) {
    if (flags & ~(O_CLOEXEC | O_NONBLOCK)) {
        return flags & O_DIRECT ? not_simulated(-EINVAL, "flag", O_DIRECT) : -EINVAL;
    }
    File *ends[] = {new_file(&pipe_end, O_RDONLY | flags), new_file(&pipe_end, O_WRONLY | flags)};
    ends[0]->socket.pipe_bytes = PIPE_BYTES;
    ends[1]->socket.pipe_bytes = PIPE_BYTES;
    ends[1]->number = ends[0]->number;
    return install_twins(ends, flags, fds);
}

static long sys_pipe(int fds[2]) {
    return sys_pipe2(fds, 0);
}

const Call stream_calls[] = {
    CALL(pipe, sys_pipe, OUT(int[2])),
    CALL(pipe2, sys_pipe2, OUT(int[2])),
    END_OF_CALLS,
};

/* Named pipes. The name is a real one; the bytes wait in a queue that all its open ends share.
 *
 * The `count` of an end says whether an end of the other direction was open in its time. */
#include "calls.h"
#include "path_resolution.h"
#include "signals.h"
#include "sockets.h"

#define FIFO_BYTES (64 * KIB)
#define WHOLE_FIFO_WRITE_BYTES 4096 /* PIPE_BUF */

static const FileKind fifo_queue = {.type = S_IFIFO};
static const FileKind fifo_end;

static File *next_of(const FileKind *kind, const Inode *inode, File *file) {
    while (file && (file->kind != kind || file->inode != inode)) {
        file = file->next;
    }
    return file;
}

#define FOR_EACH_END(end, inode)                                      \
    for (File *end = next_of(&fifo_end, inode, simulated_files); end; \
         end = next_of(&fifo_end, inode, end->next))

File *queue_of(File *file) {
    return file->kind == &fifo_end ? next_of(&fifo_queue, file->inode, simulated_files) : file;
}

static bool has_end(const Inode *inode, bool (*is_wanted)(const File *)) {
    FOR_EACH_END(end, inode) {
        if (end->uses && is_wanted(end)) {
            return true;
        }
    }
    return false;
}

static void tell_ends(const Inode *inode) {
    FOR_EACH_END(end, inode) {
        end->count |= has_end(inode, may_read(end) ? may_write : may_read);
        note_event(end);
    }
}

static long fifo_room(File *file) {
    return FIFO_BYTES - queue_of(file)->queued_bytes;
}

static u32 fifo_readiness(File *file) {
    u32 events = 0;
    if (may_read(file)) {
        events |= queue_of(file)->first ? POLLIN : 0;
        events |= file->count && !has_end(file->inode, may_write) ? POLLHUP : 0;
    }
    if (may_write(file)) {
        events |= fifo_room(file) >= WHOLE_FIFO_WRITE_BYTES ? POLLOUT : 0;
        events |= has_end(file->inode, may_read) ? 0 : POLLERR;
    }
    return events;
}

static long read_fifo(File *file, Transfer *transfer) {
    bool may_get_more = transfer->size && has_end(file->inode, may_write);
    long error = may_get_more ? await_file(file, POLLIN, transfer->flags, 0) : 0;
    if (error || !queue_of(file)->first) {
        return error;
    }
    tell_ends(file->inode);
    return read_stream(queue_of(file), transfer);
}

static long write_to_queue(File *file, Transfer *transfer, long done) {
    if (!has_end(file->inode, may_read)) {
        post_signal(self, current, SIGPIPE, (Cause){SI_USER, self->pid, 0});
        return -EPIPE;
    }
    long size = MIN(transfer->size - done, fifo_room(file));
    if (size < (transfer->size <= WHOLE_FIFO_WRITE_BYTES ? transfer->size : 1)) {
        return await_file(file, POLLOUT, transfer->flags, 0);
    }
    Chunk *chunk = new_chunk(size);
    if (!gather(chunk->bytes, transfer, done, size)) {
        release(chunk);
        return -EFAULT;
    }
    enqueue(queue_of(file), chunk);
    tell_ends(file->inode);
    return size;
}

static long write_fifo(File *file, Transfer *transfer) {
    long done = 0;
    while (done < transfer->size) {
        long size = write_to_queue(file, transfer, done);
        if (size < 0) {
            return done ? done : size;
        }
        done += size;
    }
    return done;
}

static void close_fifo(File *file) {
    tell_ends(file->inode);
    drop_file(queue_of(file));
}

static const FileKind fifo_end = {.type = S_IFIFO,
                                  .readiness = fifo_readiness,
                                  .read = read_fifo,
                                  .write = write_fifo,
                                  .close = close_fifo};

static bool has_met_other_end(void *file) {
    return ((File *)file)->count;
}

long open_fifo(Inode *inode, int flags) {
    if ((flags & (O_ACCMODE | O_NONBLOCK)) == (O_WRONLY | O_NONBLOCK) &&
        !has_end(inode, may_read)) {
        return -ENXIO;
    }
    File *queue = next_of(&fifo_queue, inode, simulated_files);
    if (!queue) {
        queue = new_file(&fifo_queue, O_RDWR);
        queue->inode = inode;
        queue->socket.state = CONNECTED;
    }
    queue->uses++;
    File *file = new_file(&fifo_end, flags);
    file->inode = inode;
    hold(file);
    tell_ends(inode);
    long error = flags & O_NONBLOCK ? 0 : await(has_met_other_end, file, NEVER);
    return error ? RESTART : install_file(file, flags);
}

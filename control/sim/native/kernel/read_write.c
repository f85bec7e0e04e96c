/* Reading and writing files of any kind, and the queues of the simulated ones. */
#include "calls.h"
#include "path_resolution.h"

#define PARTS_MAX 1024

long size_of_parts(const struct iovec *parts, long count) {
    if (count < 0 || count > PARTS_MAX) {
        return -EINVAL;
    }
    if (!can_read(parts, count * sizeof *parts)) {
        return -EFAULT;
    }
    long size = 0;
    for (long i = 0; i < count; i++) {
        if ((long)parts[i].iov_len < 0 || __builtin_add_overflow(size, parts[i].iov_len, &size)) {
            return -EINVAL;
        }
    }
    return size;
}

static bool copy_parts(const Transfer *transfer, long skipped, char *bytes, long size,
                       bool into_parts) {
    for (const struct iovec *part = transfer->parts; size; part++) {
        long some = MIN((long)part->iov_len - skipped, size);
        if (some > 0) {
            char *at = (char *)part->iov_base + skipped;
            /* The parts of sendfile.c lie in the kernel. */
            bool is_own = (u64)at >= ARENA && (u64)at < KERNEL_END;
            if (!is_own && !(into_parts ? can_write(at, some) : can_read(at, some))) {
                return false;
            }
            memcpy(into_parts ? at : bytes, into_parts ? bytes : at, some);
            bytes += some;
            size -= some;
        }
        skipped = MAX(skipped - (long)part->iov_len, 0);
    }
    return true;
}

bool gather(void *to, const Transfer *transfer, long skipped, long size) {
    return copy_parts(transfer, skipped, to, size, false);
}

bool scatter(const Transfer *transfer, long skipped, const void *from, long size) {
    return copy_parts(transfer, skipped, (char *)from, size, true);
}

/* ---- queues ---- */

Chunk *new_chunk(long size) {
    Chunk *chunk = allocate(sizeof *chunk + size);
    *chunk = (Chunk){.size = size};
    return chunk;
}

void enqueue(File *file, Chunk *chunk) {
    *(file->first ? &file->last->next : &file->first) = chunk;
    file->last = chunk;
    file->queued_bytes += chunk->size;
    note_event(file);
}

Chunk *enqueue_bytes(File *file, const void *bytes, long size) {
    Chunk *chunk = new_chunk(size);
    memcpy(chunk->bytes, bytes, size);
    enqueue(file, chunk);
    return chunk;
}

void dequeue(File *file) {
    Chunk *chunk = file->first;
    file->first = chunk->next;
    file->queued_bytes -= chunk->size - chunk->taken;
    if (chunk->sender) {
        release(chunk->sender);
    }
    drop_parcel(chunk->parcel);
    release(chunk);
}

typedef struct {
    File *file;
    u32 events;
    Thread *thread;
} FileWait;

static bool has_awaited_event(void *argument) {
    FileWait *wait = argument;
    return readiness_of(wait->file, wait->thread) & (wait->events | POLLERR | POLLHUP);
}

long await_file(File *file, u32 events, int flags, long timeout_ns) {
    FileWait wait = {file, events, current};
    bool may_block = !(file->flags & O_NONBLOCK || flags & MSG_DONTWAIT);
    long outcome = await(has_awaited_event, &wait,
                         !may_block   ? 0
                         : timeout_ns ? now_ns + timeout_ns
                                      : NEVER);
    if (outcome == -ETIMEDOUT) {
        return -EAGAIN;
    }
    return timeout_ns ? outcome : restartable(outcome);
}

/* ---- the calls ---- */

static long transfer_parts(Direction direction, File *file, const struct iovec *parts, long count,
                           long offset, int flags) {
    if (offset != AT_POSITION && file->kind != &real_file && file->kind->type != S_IFCHR) {
        return -ESPIPE;
    }
    if (!(direction == READING ? may_read(file) : may_write(file))) {
        return -EBADF;
    }
    long (*move)(File *, Transfer *) = direction == READING ? file->kind->read : file->kind->write;
    /* Another thread may change the program's array while this one waits. */
    struct iovec *own_parts = count > 1 ? copy_of(parts, count * sizeof *parts) : NULL;
    Transfer transfer = {.parts = own_parts ? own_parts : parts,
                         .part_count = count,
                         .offset = offset,
                         .flags = flags};
    for (long i = 0; i < count; i++) {
        transfer.size += parts[i].iov_len;
    }
    long outcome = move && transfer.size >= 0 ? move(file, &transfer) : -EINVAL;
    drop_parcel(transfer.parcel);
    if (outcome > 0) {
        note_work();
        notice_file(file, direction == READING ? IN_ACCESS : IN_MODIFY);
    }
    if (own_parts) {
        release(own_parts);
    }
    return outcome;
}

long transfer_bytes(Direction direction, File *file, void *bytes, long size, long offset,
                    int flags) {
    struct iovec part = {bytes, size};
    return transfer_parts(direction, file, &part, 1, offset, flags);
}

long transfer_with_flags(Direction direction, File *file, const struct iovec *parts, int count,
                         long offset, int flags) {
    const int flushing = RWF_DSYNC | RWF_SYNC;
    if (flags & RWF_NOWAIT) {
        return -EOPNOTSUPP; /* as on many file systems */
    }
    if (flags & ~(flushing | RWF_HIPRI)) {
        return not_simulated(-EOPNOTSUPP, "flags", flags);
    }
    bool flushes = flags & flushing && file->is_tracked;
    int how = FLUSHES_PAGES | (flags & RWF_SYNC ? FLUSHES_TIMES : 0);
    return transfer_parts(direction, file, parts, count, offset, flushes ? how : 0);
}

static long transfer_vector(Direction direction, File *file, const struct iovec *parts, int count,
                            long offset, int flags) {
    long size = offset < AT_POSITION ? -EINVAL : size_of_parts(parts, count);
    return size < 0 ? size : transfer_with_flags(direction, file, parts, count, offset, flags);
}

static long sys_read(File *file, void *bytes, long size) {
    return transfer_bytes(READING, file, bytes, size, AT_POSITION, 0);
}

static long sys_write(File *file, void *bytes, long size) {
    return transfer_bytes(WRITING, file, bytes, size, AT_POSITION, 0);
}

static long sys_pread(File *file, void *bytes, long size, long offset) {
    return offset < 0 ? -EINVAL : transfer_bytes(READING, file, bytes, size, offset, 0);
}

static long sys_pwrite(File *file, void *bytes, long size, long offset) {
    return offset < 0 ? -EINVAL : transfer_bytes(WRITING, file, bytes, size, offset, 0);
}

static long sys_readv(File *file, const struct iovec *parts, int count) {
    return transfer_vector(READING, file, parts, count, AT_POSITION, 0);
}

static long sys_writev(File *file, const struct iovec *parts, int count) {
    return transfer_vector(WRITING, file, parts, count, AT_POSITION, 0);
}

static long sys_preadv(File *file, const struct iovec *parts, int count, long offset) {
    return offset < 0 ? -EINVAL : transfer_vector(READING, file, parts, count, offset, 0);
}

static long sys_pwritev(File *file, const struct iovec *parts, int count, long offset) {
    return offset < 0 ? -EINVAL : transfer_vector(WRITING, file, parts, count, offset, 0);
}

static long sys_preadv2(File *file, const struct iovec *parts, int count, long offset,
                        UNUSED long high, int flags) {
    return transfer_vector(READING, file, parts, count, offset, flags);
}

static long sys_pwritev2(File *file, const struct iovec *parts, int count, long offset,
                         UNUSED long high, int flags) {
    return transfer_vector(WRITING, file, parts, count, offset, flags);
}

const Call transfer_calls[] = {
    CALL(read, sys_read, OPEN_FILE),
    CALL(write, sys_write, OPEN_FILE),
    CALL(pread64, sys_pread, OPEN_FILE),
    CALL(pwrite64, sys_pwrite, OPEN_FILE),
    CALL(readv, sys_readv, OPEN_FILE),
    CALL(writev, sys_writev, OPEN_FILE),
    CALL(preadv, sys_preadv, OPEN_FILE),
    CALL(pwritev, sys_pwritev, OPEN_FILE),
    CALL(preadv2, sys_preadv2, OPEN_FILE),
    CALL(pwritev2, sys_pwritev2, OPEN_FILE),
    END_OF_CALLS,
};

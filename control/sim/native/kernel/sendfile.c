/* Copying from one file to another, by a read and a write of the kernel.
 *
 * The write may take less than was read. So the read only looks, and afterwards the source loses
 * what was written. */
#include "calls.h"
#include "disk.h"

#define COPY_BYTES (64 * KIB)
#define SPLICE_FLAGS (SPLICE_F_MOVE | SPLICE_F_NONBLOCK | SPLICE_F_MORE | SPLICE_F_GIFT)

typedef struct {
    File *file;
    long *offset; /* the program's; NULL for the position of the file */
    int flags;    /* MSG_ */
} End;

static bool is_fifo(const File *file) {
    return file->kind->type == S_IFIFO;
}

static long offset_of(End end) {
    return end.offset ? *end.offset : AT_POSITION;
}

static long copy_some(End source, End target, char *bytes, long most) {
    bool is_real = source.file->kind == &real_file;
    long start =
        is_real && !source.offset ? HOST(lseek, source.file->real, 0, SEEK_CUR) : offset_of(source);
    long size = transfer_bytes(READING, source.file, bytes, most, start, source.flags | MSG_PEEK);
    if (size <= 0) {
        return size;
    }
    if (is_fifo(target.file)) { /* a pipe takes what it has room for */
        long error = await_file(target.file, POLLOUT, target.flags, 0);
        if (error) {
            return error;
        }
        target.flags = MSG_DONTWAIT;
    }
    size = transfer_bytes(WRITING, target.file, bytes, size, offset_of(target), target.flags);
    if (size <= 0) {
        return size;
    }
    if (target.offset) {
        *target.offset += size;
    }
    if (source.offset) {
        *source.offset = start + size;
    } else if (is_real) {
        HOST(lseek, source.file->real, start + size, SEEK_SET);
    } else {
        transfer_bytes(READING, source.file, bytes, size, AT_POSITION, MSG_DONTWAIT);
    }
    return size;
}

/* Between real files nothing has to be waited for, so all is copied. */
static long copy(End source, End target, u64 most) {
    if ((source.offset && *source.offset < 0) || (target.offset && *target.offset < 0)) {
        return -EINVAL;
    }
    bool copies_all = source.file->kind == &real_file && target.file->kind == &real_file;
    char *bytes = allocate(COPY_BYTES);
    source.file->uses++;
    target.file->uses++;
    long done = 0;
    long size;
    do {
        size = copy_some(source, target, bytes, MIN(most - done, COPY_BYTES));
        done += MAX(size, 0);
    } while (copies_all && size == COPY_BYTES);
    drop_file(source.file);
    drop_file(target.file);
    release(bytes);
    return done ? done : size;
}

static long sys_sendfile(File *target, int source_fd, long *offset, u64 most) {
    File *source = file_at(source_fd);
    if (!source) {
        return -EBADF;
    }
    if (source->kind != &real_file || target->flags & O_APPEND) {
        return -EINVAL;
    }
    return copy((End){source, offset, 0}, (End){target, NULL, 0}, most);
}

static bool is_regular(const File *file) {
    struct stat status;
    return file->kind == &real_file && !HOST(fstat, file->real, &status) && S_ISREG(status.st_mode);
}

static long sys_copy_file_range(File *source, long *source_offset, int target_fd,
                                long *target_offset, u64 most, int flags) {
    File *target = file_at(target_fd);
    if (target && (flags || !is_regular(source) || !is_regular(target))) {
        return -EINVAL;
    }
    if (!target || !may_write(target) || target->flags & O_APPEND) {
        return -EBADF;
    }
    End from = {source, source_offset, 0};
    End to = {target, target_offset, 0};
    if (source->inode == target->inode) {
        long start = source_offset ? *source_offset : HOST(lseek, source->real, 0, SEEK_CUR);
        long aim = target_offset ? *target_offset : HOST(lseek, target->real, 0, SEEK_CUR);
        most = MIN(most, (u64)MAX(size_of(source) - start, 0));
        if ((u64)MAX(aim - start, start - aim) < most) {
            return -EINVAL; /* the ranges overlap */
        }
    }
    return copy(from, to, most);
}

static long sys_splice(File *source, long *source_offset, int target_fd, long *target_offset,
                       u64 most, int flags) {
    File *target = file_at(target_fd);
    if (!target || !may_read(source) || !may_write(target)) {
        return -EBADF;
    }
    if ((is_fifo(source) && source_offset) || (is_fifo(target) && target_offset)) {
        return -ESPIPE;
    }
    bool is_stream = is_fifo(source) || source->socket.type == SOCK_STREAM;
    if (flags & ~SPLICE_FLAGS || !(is_fifo(source) || is_fifo(target)) ||
        !(is_stream || is_regular(source)) || target->flags & O_APPEND) {
        return -EINVAL;
    }
    int waiting = flags & SPLICE_F_NONBLOCK ? MSG_DONTWAIT : 0;
    return copy((End){source, source_offset, is_fifo(source) ? waiting : 0},
                (End){target, target_offset, is_fifo(target) ? waiting : 0}, most);
}

const Call copy_calls[] = {
    CALL(sendfile, sys_sendfile, OPEN_FILE, VALUE, OUT_OR_NULL(long)),
    CALL(copy_file_range, sys_copy_file_range, OPEN_FILE, OUT_OR_NULL(long), VALUE,
         OUT_OR_NULL(long)),
    CALL(splice, sys_splice, OPEN_FILE, OUT_OR_NULL(long), VALUE, OUT_OR_NULL(long)),
    END_OF_CALLS,
};

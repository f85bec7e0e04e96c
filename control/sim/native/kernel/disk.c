/* Reading, writing and flushing real files.
 *
 * They lie in memory, and every write happens at once. Before it, labrys gets the bytes that it
 * replaces; a flush lets labrys forget them, and a power failure undoes some of the rest. So the
 * cost follows the writes, not the size of the file.
 *
 * Invariants: nothing changes a tracked file without a `change` before it, with no wait between the
 * two. Every way to flush ends in `flush_pages` or `sync`: one that did nothing would invent lost
 * data. Where the host keeps holes is never visible. */
#include "disk.h"
#include "calls.h"
#include "memory.h"
#include "path_resolution.h"
#include "watch.h"

#define ZEROS_BYTES (64 * KIB)
#define SECTOR_BYTES 512
#define FREE_BYTES (128 * GIB) /* as statfs tells */

long operate_disk(const char *letter, const File *file, long start, long end) {
    request("operate", "ntnnnnn", (long)current->tid, letter, file ? file->inode->real_number : 0,
            (long)(!file || file->is_data), start < end ? size_of(file) : 0, start, end);
    return suspend(NULL, NULL, NEVER, false);
}

static bool meets_fault(const File *file) {
    return setup.has_disk_fault && file->is_data && file->is_tracked;
}

static long meet_fault(const char *letter, const File *file, long start, long end) {
    long outcome = meets_fault(file) ? operate_disk(letter, file, start, end) : 0;
    return MIN(outcome, 0);
}

long size_of(const File *file) {
    struct stat status;
    HOST(fstat, file->real, &status);
    return status.st_size;
}

/* ---- changes ---- */

/* `written` is 0 for a change of the size. The bytes from `offset` to `end` are saved. */
static void tell_change(File *file, long offset, long written, long end) {
    long size = size_of(file);
    long saved = MAX(MIN(end, size) - offset, 0);
    char *old = allocate(saved);
    if (saved) {
        HOST(pread64, file->real, old, saved, offset);
    }
    /* Where holes are is up to the host; where zeros are is not. */
    while (!written && saved && !old[saved - 1]) {
        saved--;
    }
    request("change", "nnnnb", file->inode->real_number, size, offset, written, old, saved);
    release(old);
    file->inode->modified_ns = now_ns + wall_offset_ns;
}

/* labrys sees in each change which bytes get or lose room on the disk, except for fallocate. */
static void tell_room(const File *file, const char *what, long start, long end) {
    if (file->is_data && file->is_tracked) {
        request("file_room", "ntnnn", file->inode->real_number, what, size_of(file), start, end);
    }
}

void tell_write(File *file, long offset, long size) {
    tell_change(file, offset, size, offset + size);
    report_write(file);
}

/* Only a hole follows. etcd reserves 64 MB for its log, and truncates that at each start. */
static long end_of_data(const File *file) {
    long position = HOST(lseek, file->real, 0, SEEK_CUR);
    long end = 0;
    for (;;) {
        long start = HOST(lseek, file->real, end, SEEK_DATA);
        if (start < 0) {
            break;
        }
        end = HOST(lseek, file->real, start, SEEK_HOLE);
    }
    HOST(lseek, file->real, position, SEEK_SET);
    return end;
}

static long set_size(File *file, long size) {
    if (file->is_tracked) {
        tell_change(file, size, 0, end_of_data(file));
    }
    notice_file(file, IN_MODIFY);
    return HOST(ftruncate, file->real, size);
}

long truncate_file(File *file, long size) {
    if (file->is_tracked) {
        report_operation("truncate", file);
    }
    return set_size(file, size);
}

long flush_file(File *file) {
    return flush_pages(DISK_FLUSH, file, 0, 0); /* without any bytes, labrys flushes all */
}

long flush_data(File *file) {
    return flush_pages(DISK_FLUSH_DATA, file, 0, 0);
}

long flush_pages(const char *letter, File *file, long start, long end) {
    if (file->kind != &real_file) {
        return -EINVAL;
    }
    if (file->flags & O_PATH) {
        return -EBADF;
    }
    if (!is_in_place(file->inode)) {
        return 0;
    }
    report_operation("flush", file);
    note_flush();
    long outcome = operate_disk(letter, file, start, end);
    return MIN(outcome, 0);
}

/* ---- reading and writing ---- */

/* For O_DIRECT, as on ext4 and XFS. The parts of sendfile.c lie in the kernel, and always pass. */
static bool is_aligned(const Transfer *transfer, long offset) {
    u64 bits = offset;
    for (long i = 0; i < transfer->part_count; i++) {
        const struct iovec *part = &transfer->parts[i];
        if ((u64)part->iov_base >= ARENA && (u64)part->iov_base < KERNEL_END) {
            return true;
        }
        bits |= part->iov_len ? (u64)part->iov_base | part->iov_len : 0;
    }
    return bits % SECTOR_BYTES == 0;
}

static long offset_of_transfer(const File *file, const Transfer *transfer) {
    return transfer->offset == AT_POSITION ? HOST(lseek, file->real, 0, SEEK_CUR)
                                           : transfer->offset;
}

static long read_real(File *file, Transfer *transfer) {
    if (file->flags & O_DIRECT && file->is_tracked && transfer->size) {
        long offset = offset_of_transfer(file, transfer);
        if (offset < size_of(file) && !is_aligned(transfer, offset)) {
            return -EINVAL;
        }
    }
    long error = meet_fault(DISK_READ, file, 0, 0);
    if (error) {
        return error;
    }
    for (long i = 0; i < transfer->part_count; i++) {
        admit_writes((u64)transfer->parts[i].iov_base, transfer->parts[i].iov_len);
    }
    return HOST(preadv2, file->real, transfer->parts, transfer->part_count, transfer->offset);
}

static long write_offset(const File *file, const Transfer *transfer) {
    return file->flags & O_APPEND ? size_of(file) : offset_of_transfer(file, transfer);
}

/* Return how many bytes a faulty disk takes, or its error. */
static long admitted_size(File *file, const Transfer *transfer) {
    long offset = write_offset(file, transfer);
    long size = operate_disk(DISK_WRITE, file, offset, offset + transfer->size);
    if (size > 0 && size < transfer->size && file->flags & O_DIRECT) {
        return size < SECTOR_BYTES ? -ENOSPC : size - size % SECTOR_BYTES;
    }
    return size;
}

static long write_real(File *file, Transfer *transfer) {
    if (!file->is_tracked || !transfer->size) {
        return HOST(pwritev2, file->real, transfer->parts, transfer->part_count, transfer->offset);
    }
    if (file->flags & O_DIRECT && !is_aligned(transfer, write_offset(file, transfer))) {
        return -EINVAL;
    }
    if (transfer->offset > INT64_MAX - transfer->size) {
        return -EINVAL;
    }
    report_operation("write", file);
    long size = meets_fault(file) ? admitted_size(file, transfer) : transfer->size;
    if (size < 0) {
        return size;
    }
    /* The offset only now: other threads may have written meanwhile. */
    long offset = write_offset(file, transfer);
    tell_write(file, offset, size);
    long done;
    if (size == transfer->size) {
        done = HOST(pwritev2, file->real, transfer->parts, transfer->part_count, transfer->offset);
    } else {
        struct iovec start = {allocate(size), size};
        done = gather(start.iov_base, transfer, 0, size)
                   ? HOST(pwritev2, file->real, &start, 1, transfer->offset)
                   : -EFAULT;
        release(start.iov_base);
    }
    bool flushes = file->flags & O_DSYNC || transfer->flags & FLUSHES_PAGES;
    bool has_times = (file->flags & O_SYNC) == O_SYNC || transfer->flags & FLUSHES_TIMES;
    const char *letter = has_times ? DISK_FLUSH : DISK_FLUSH_DATA;
    long error = done > 0 && flushes ? flush_pages(letter, file, offset, offset + done) : 0;
    return error ? error : done;
}

static void close_real(File *file) {
    release_locks(file->inode, file);
    HOST(close, file->real);
}

const FileKind real_file = {.read = read_real, .write = write_real, .close = close_real};

/* ---- the calls ---- */

static long sys_lseek(File *file, long offset, int whence) {
    if (file->kind != &real_file) {
        return file->kind->type == S_IFSOCK || file->kind->type == S_IFIFO ? -ESPIPE : 0;
    }
    if (whence != SEEK_DATA && whence != SEEK_HOLE) {
        return HOST(lseek, file->real, offset, whence);
    }
    /* As on a file system without holes. */
    long size = size_of(file);
    return offset < 0 || offset >= size
               ? -ENXIO
               : HOST(lseek, file->real, whence == SEEK_DATA ? offset : size, SEEK_SET);
}

static long sys_ftruncate(File *file, long size) {
    if (size < 0 || file->kind != &real_file || !may_write(file)) {
        return -EINVAL;
    }
    long error = meet_fault(DISK_RESIZE, file, 0, 0);
    return error ? error : truncate_file(file, size);
}

static long sys_truncate(const char *path, long size) {
    long fd = size < 0 ? -EINVAL : open_path(AT_FDCWD, path, O_WRONLY, 0);
    if (fd < 0) {
        return fd;
    }
    long outcome = sys_ftruncate(file_at(fd), size);
    close_descriptor(fd);
    return outcome;
}

static long zero_range(File *file, long offset, long end) {
    long data_end = MIN(end, size_of(file));
    for (long at = offset; at < data_end && file->is_tracked; at += ZEROS_BYTES) {
        tell_write(file, at, MIN(data_end - at, ZEROS_BYTES));
    }
    return HOST(fallocate, file->real, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset,
                end - offset);
}

static long punch_hole(File *file, long offset, long end) {
    long error = meet_fault(DISK_RESIZE, file, 0, 0);
    if (!error) {
        error = zero_range(file, offset, end);
        tell_room(file, "punch", offset, end);
    }
    return error;
}

/* For the host, reserved space is a hole: logs reserve far more than they use. */
static long reserve_room(File *file, int mode, long offset, long end) {
    long error = end - offset > FREE_BYTES ? -ENOSPC : meet_fault(DISK_RESERVE, file, offset, end);
    if (error) {
        return error;
    }
    tell_room(file, "reserve", offset, end);
    if (mode & FALLOC_FL_ZERO_RANGE) {
        error = zero_range(file, offset, end);
    }
    if (error || mode & FALLOC_FL_KEEP_SIZE || end <= size_of(file)) {
        return error;
    }
    report_operation("truncate", file);
    return end > size_of(file) ? set_size(file, end) : 0; /* another thread may have extended it */
}

static long sys_fallocate(File *file, int mode, long offset, long size) {
    if (offset < 0 || size <= 0) {
        return -EINVAL;
    }
    if (!may_write(file)) {
        return -EBADF;
    }
    if (file->kind != &real_file) {
        return -ESPIPE;
    }
    if (offset > INT64_MAX - size) {
        return -EFBIG;
    }
    if (mode == (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE)) {
        return punch_hole(file, offset, offset + size);
    }
    if (mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE)) {
        return -EOPNOTSUPP; /* as on tmpfs and many others */
    }
    return reserve_room(file, mode, offset, offset + size);
}

static long sys_sync(void) {
    note_flush();
    request("sync", "");
    return 0;
}

const Call disk_calls[] = {
    CALL(lseek, sys_lseek, OPEN_FILE),
    CALL(ftruncate, sys_ftruncate, OPEN_FILE),
    CALL(truncate, sys_truncate, PATH),
    CALL(fallocate, sys_fallocate, OPEN_FILE),
    CALL(fsync, flush_file, OPEN_FILE),
    CALL(fdatasync, flush_data, OPEN_FILE),
    CALL(sync, sys_sync),
    CALL(syncfs, sys_sync, OPEN_FILE),
    CALL(sync_file_range, succeed, OPEN_FILE), /* on Linux it makes nothing durable either */
    CALL(fadvise64, succeed, OPEN_FILE),
    CALL(readahead, succeed, OPEN_FILE),
    END_OF_CALLS,
};

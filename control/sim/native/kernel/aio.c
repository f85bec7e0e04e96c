/* Asynchronous I/O. As Linux does for buffered files, io_submit itself does the work; only the
 * results come later. A context is a file without a descriptor, in whose queue they wait. */
#include "calls.h"
#include "clocks.h"
#include "disk.h"
#include "memory.h"
#include <linux/aio_abi.h>

static const FileKind context_file = {0};

/* Its `count` is its id, and its `owner` the process. */
static File *find_context(u64 id) {
    File *file = simulated_files;
    while (file && (file->kind != &context_file || file->count != id || file->owner != self->pid)) {
        file = file->next;
    }
    return file;
}

static long sys_io_setup(u32 most, u64 *id) {
    if (!most || *id) {
        return -EINVAL;
    }
    /* libaio looks for a ring of results at the id, and asks the kernel if there are only zeros. */
    long page = map_memory(0, PAGE_BYTES, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page < 0) {
        return page;
    }
    File *context = new_file(&context_file, 0);
    context->uses = 1;
    context->owner = self->pid;
    context->count = page;
    *id = page;
    return 0;
}

static long sys_io_destroy(u64 id) {
    File *context = find_context(id);
    if (!context) {
        return -EINVAL;
    }
    HOST(munmap, id, PAGE_BYTES);
    context->owner = 0;
    has_news = true;
    drop_file(context);
    return 0;
}

static bool is_transfer(int operation) {
    return operation == IOCB_CMD_PREAD || operation == IOCB_CMD_PREADV ||
           operation == IOCB_CMD_PWRITE || operation == IOCB_CMD_PWRITEV;
}

static Direction direction_of(int operation) {
    return operation == IOCB_CMD_PREAD || operation == IOCB_CMD_PREADV ? READING : WRITING;
}

/* Return why Linux would not accept it, or 0. */
static long refusal_to_submit(const struct iocb *job) {
    File *file = file_at(job->aio_fildes);
    File *counter = file_at(job->aio_resfd);
    int operation = job->aio_lio_opcode;
    if (!file || (job->aio_flags & IOCB_FLAG_RESFD && !counter)) {
        return -EBADF;
    }
    if (file->kind != &real_file ||
        !(is_transfer(operation) || operation == IOCB_CMD_FSYNC || operation == IOCB_CMD_FDSYNC)) {
        return not_simulated(-EINVAL, "this file and operation", operation);
    }
    if (!is_transfer(operation)) {
        return 0;
    }
    if (!(direction_of(operation) == READING ? may_read(file) : may_write(file))) {
        return -EBADF;
    }
    return job->aio_offset < 0 ? -EINVAL : job->aio_rw_flags & RWF_NOWAIT ? -EOPNOTSUPP : 0;
}

static long perform(const struct iocb *job, File *file) {
    int operation = job->aio_lio_opcode;
    if (!is_transfer(operation)) {
        return operation == IOCB_CMD_FDSYNC ? flush_data(file) : flush_file(file);
    }
    struct iovec one = {(void *)job->aio_buf, job->aio_nbytes};
    bool is_one = operation == IOCB_CMD_PREAD || operation == IOCB_CMD_PWRITE;
    const struct iovec *parts = is_one ? &one : one.iov_base;
    long count = is_one ? 1 : one.iov_len;
    long size = is_one ? 0 : size_of_parts(parts, count);
    return size < 0 ? size
                    : transfer_with_flags(direction_of(operation), file, parts, count,
                                          job->aio_offset, job->aio_rw_flags);
}

static long submit(File *context, const struct iocb *address) {
    long error = can_read(address, sizeof *address) ? refusal_to_submit(address) : -EFAULT;
    if (error) {
        return error;
    }
    const struct iocb job = *address;
    File *file = file_at(job.aio_fildes);
    file->uses++;
    struct io_event result = {job.aio_data, (u64)address, perform(&job, file), 0};
    drop_file(file);
    enqueue_bytes(context, &result, sizeof result);
    File *counter = job.aio_flags & IOCB_FLAG_RESFD ? file_at(job.aio_resfd) : NULL;
    if (counter) {
        counter->count++;
        note_event(counter);
    }
    return 0;
}

static long sys_io_submit(u64 id, long count, struct iocb **jobs) {
    File *context = find_context(id);
    if (!context || count < 0) {
        return -EINVAL;
    }
    hold(context);
    for (long i = 0; i < count; i++) {
        long error = can_read(jobs + i, sizeof *jobs) ? submit(context, jobs[i]) : -EFAULT;
        if (error) {
            return i ? i : error;
        }
    }
    return count;
}

typedef struct {
    File *context;
    long count;
} ResultWait;

static bool has_results(void *argument) {
    ResultWait *wait = argument;
    return !wait->context->owner ||
           wait->context->queued_bytes / (long)sizeof(struct io_event) >= wait->count;
}

static long sys_io_getevents(u64 id, long least, long most, struct io_event *results,
                             const struct timespec *limit) {
    File *context = find_context(id);
    if (!context || least < 0 || most < least || !is_valid_time(limit)) {
        return -EINVAL;
    }
    hold(context);
    long error = await(has_results, &(ResultWait){context, least}, deadline_after(limit));
    long count = 0;
    for (; count < most && context->first; count++) {
        if (!can_write(results + count, sizeof *results)) {
            return count ? count : -EFAULT;
        }
        memcpy(results + count, context->first->bytes, sizeof *results);
        dequeue(context);
    }
    return !context->owner ? -EINVAL : !count && error == -EINTR ? error : count;
}

const Call aio_calls[] = {
    CALL(io_setup, sys_io_setup, VALUE, OUT(u64)),
    CALL(io_destroy, sys_io_destroy),
    CALL(io_submit, sys_io_submit),
    CALL(io_getevents, sys_io_getevents, VALUE, VALUE, VALUE, VALUE, IN_OR_NULL(struct timespec)),
    END_OF_CALLS,
};

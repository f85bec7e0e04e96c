/* The content of files, their flushes and their locks. */
#include "cases.h"
#include <linux/aio_abi.h>

CASE(reads_and_writes) {
    char text[9] = "";
    struct iovec two[] = {{"b", 1}, {"cd", 2}}, room = {text, 8};
    int file = CALL(open, "file", O_CREAT | O_RDWR, 0600);
    TRY(write, file, "a", 1);
    TRY(pwritev, file, two, 2, 1L, 0L);
    TRY(pwrite64, file, "e", 1, 5L);
    TRY(lseek, file, 0L, SEEK_CUR);
    TRY(readv, file, &room, 1);
    TRY(preadv, file, &room, 1, 2L, 0L);
    TRY(pread64, file, text, 8, 99L);
    TRY(readv, file, &room, -1);
    SEE_TEXT(text_of("file"));
}

CASE(flags_of_one_write) {
    struct iovec part = {&(char){'x'}, 1};
    int file = file_with("file", "abc");
    TRY(pwritev2, file, &part, 1, -1L, 0L, RWF_DSYNC);
    TRY(pwritev2, file, &part, 1, 2L, 0L, RWF_SYNC);
    TRY(preadv2, file, &part, 1, -1L, 0L, 0);
    TRY(lseek, file, 0L, SEEK_CUR);
    SEE_TEXT(text_of("file"));
}

CASE(one_write_appends) {
    TRY(pwritev2, file_with("file", "abc"), &(struct iovec){"d", 1}, 1, 0L, 0L, RWF_APPEND);
    SEE_TEXT(text_of("file"));
}

CASE(bad_pointer_is_an_error) {
    TRY(write, new_pipe().writer, NULL, 1);
    TRY(read, file_with("file", "a"), NULL, 1);
    TRY(stat, NULL, &(struct stat){0});
}

CASE(sizes) {
    int file = file_with("file", "abcdef");
    TRY(ftruncate, file, 4L);
    TRY(truncate, "file", 2L);
    TRY(truncate, "missing", 2L);
    TRY(ftruncate, new_pipe().writer, 0L);
    TRY(fallocate, file, FALLOC_FL_KEEP_SIZE, 0L, 99L);
    TRY(fallocate, file, 0, 1L, 2L);
    TRY(fallocate, file, 0, -1L, 2L);
    SEE_TEXT(text_of("file"));
    file = CALL(creat, "file", 0600);
    TRY(write, file, "x", 1);
    SEE_TEXT(text_of("file"));
}

CASE(hole_is_punched) {
    TRY(fallocate, file_with("file", "abcd"), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 1L, 2L);
    SEE_TEXT(text_of("file"));
}

CASE(file_beyond_four_gibibytes) {
    int file = file_with("file", "a");
    TRY(lseek, file, 0L, SEEK_DATA);
    TRY(lseek, file, 0L, SEEK_HOLE);
    TRY(lseek, file, 1L, SEEK_DATA);
    TRY(pwrite64, file, "b", 1, 5L << 30);
    TRY(lseek, file, 0L, SEEK_END);
    TRY(ftruncate, file, (5L << 30) - 1);
    TRY(unlink, "file");
}

CASE(flushes_and_advice) {
    int file = file_with("file", "a"), pipe = new_pipe().writer;
    TRY(fsync, file);
    TRY(fdatasync, open(".", O_RDONLY));
    TRY(sync_file_range, file, 0L, 0L, SYNC_FILE_RANGE_WRITE);
    TRY(fadvise64, file, 0L, 0L, POSIX_FADV_DONTNEED);
    TRY(readahead, file, 0L, 1L);
    TRY(fdatasync, pipe);
    TRY(fsync, open("file", O_PATH));
}

CASE(flushes_and_advice_need_a_file) {
    TRY(sync_file_range, CLOSED, 0L, 0L, SYNC_FILE_RANGE_WRITE);
    TRY(fadvise64, CLOSED, 0L, 0L, POSIX_FADV_DONTNEED);
    TRY(readahead, CLOSED, 0L, 1L);
    TRY(syncfs, CLOSED);
    TRY(syncfs, memfd_create("file", 0));
}

CASE(sendfile_keeps_what_it_could_not_send) {
    int file = file_with("file", "abcdef");
    long at = 1;
    Pipe ends = new_pipe();
    TRY(sendfile, ends.writer, file, &at, 2L);
    SEE(at);
    signal(SIGPIPE, SIG_IGN);
    close(ends.reader);
    TRY(sendfile, ends.writer, file, NULL, 2L);
    TRY(lseek, file, 0L, SEEK_CUR);
    TRY(sendfile, file, CLOSED, NULL, 2L);
}

CASE(range_is_copied) {
    TRY(copy_file_range, file_with("source", "abc"), NULL, file_with("file", ""), NULL, 9L, 0);
    SEE_TEXT(text_of("file"));
}

CASE(file_in_memory) {
    int file = CALL(memfd_create, "name", MFD_CLOEXEC);
    TRY(write, file, "abc", 3);
    TRY(ftruncate, file, 2L);
    TRY(fsync, file);
    TRY(fcntl, file, F_GETFD);
    SEE_TEXT((char *)mmap(NULL, PAGE, RW, MAP_SHARED, file, 0));
}

CASE(file_without_a_name_gets_one) {
    int file = open(".", O_TMPFILE | O_RDWR, 0600);
    char path[40];
    sprintf(path, "/proc/self/fd/%d", file);
    TRY(write, file, "a", 1);
    TRY(linkat, AT_FDCWD, path, AT_FDCWD, "file", AT_SYMLINK_FOLLOW);
    SEE_TEXT(text_of("file"));
}

CASE(flock_ends_with_its_last_holder) {
    int file = file_with("file", ""), other = open("file", O_RDWR);
    Pipe gate = new_pipe();
    TRY(flock, file, LOCK_EX);
    CHILD(CALL(read, gate.reader, &(char){0}, 1));
    close(file);
    TRY(flock, other, LOCK_EX | LOCK_NB);
    CALL(write, gate.writer, "a", 1);
    TRY(flock, other, LOCK_EX);
}

CASE(signal_interrupts_flock) {
    flock(file_with("file", ""), LOCK_EX);
    keep_interrupting(0);
    TRY(flock, open("file", O_RDWR), LOCK_EX);
}

static struct flock whole = {.l_type = F_WRLCK};

CASE(lock_excludes_another_process) {
    int file = file_with("file", "");
    TRY(fcntl, file, F_SETLK, &whole);
    TRY(fcntl, open("file", O_RDWR), F_SETLK, &whole);
    end_of(CHILD({
        TRY(fcntl, file, F_SETLK, &whole);
        TRY(fcntl, file, F_GETLK, &whole);
        SEE(whole.l_type);
        SEE(whole.l_pid == getppid());
    }));
}

CASE(any_close_drops_a_lock) {
    int file = file_with("file", "");
    TRY(fcntl, file, F_SETLKW, &whole);
    close(open("file", O_RDONLY));
    end_of(CHILD(TRY(fcntl, file, F_SETLK, &whole)));
    TRY(fcntl, open("file", O_RDONLY), F_SETLK, &whole);
}

CASE(lock_waits_for_the_end_of_its_holder) {
    int file = file_with("file", "");
    Pipe locked = new_pipe();
    CHILD(fcntl(file, F_SETLK, &whole), close(locked.writer), settle(), CALL(write, file, "a", 1));
    close(locked.writer);
    TRY(read, locked.reader, &(char){0}, 1);
    TRY(fcntl, file, F_SETLKW, &whole);
    SEE_TEXT(text_of("file"));
}

CASE(part_of_a_lock_is_released) {
    int file = file_with("file", "");
    TRY(fcntl, file, F_SETLK, &whole);
    TRY(fcntl, file, F_SETLK, &(struct flock){F_UNLCK, SEEK_SET, 10, 5, 0});
    TRY(fcntl, file, F_SETLK, &(struct flock){F_RDLCK, SEEK_SET, 20, 5, 0});
    end_of(CHILD({
        TRY(fcntl, file, F_SETLK, &(struct flock){F_WRLCK, SEEK_SET, 10, 5, 0});
        TRY(fcntl, file, F_SETLK, &(struct flock){F_RDLCK, SEEK_SET, 10, 6, 0});
        TRY(fcntl, file, F_SETLK, &(struct flock){F_RDLCK, SEEK_SET, 20, 5, 0});
        TRY(fcntl, file, F_SETLK, &(struct flock){F_WRLCK, SEEK_SET, 20, 1, 0});
    }));
}

static long lock_byte(int file, int command, long at) {
    return CALL(fcntl, file, command, &(struct flock){F_WRLCK, SEEK_SET, at, 1, 0});
}

/* Each process holds a byte and then waits for that of the next; return how many get EDEADLK. */
static int deadlocks_among(int count, int is_circle) {
    int file = file_with("file", ""), children[count], found = 0;
    Pipe locked = new_pipe();
    for (int i = 0; i < count; i++) {
        children[i] = CHILD({
            lock_byte(file, F_SETLK, i);
            close(locked.writer);
            CALL(read, locked.reader, &(char){0}, 1);
            settle();
            _exit(-lock_byte(file, F_SETLKW, is_circle ? (i + 1) % count : i + 1));
        });
    }
    close(locked.writer);
    for (int i = 0; i < count; i++) {
        found += end_of(children[i]) == EDEADLK;
    }
    return found;
}

CASE(locks_in_a_circle_are_refused) {
    SEE(deadlocks_among(2, 1));
    SEE(deadlocks_among(4, 1));
    SEE(deadlocks_among(4, 0));
}

CASE(locks_of_open_files_wait_in_a_circle) {
    int file = file_with("file", "");
    Pipe locked = new_pipe();
    lock_byte(file, F_OFD_SETLK, 0);
    int child = CHILD({
        int own = open("file", O_RDWR);
        lock_byte(own, F_OFD_SETLK, 1);
        close(locked.writer);
        lock_byte(own, F_OFD_SETLKW, 0);
    });
    close(locked.writer);
    CALL(read, locked.reader, &(char){0}, 1);
    settle();
    keep_interrupting(0);
    SEE(lock_byte(file, F_OFD_SETLKW, 1));
    kill(child, SIGKILL);
}

CASE(asynchronous_write_and_flush) {
    aio_context_t context = 0;
    struct io_event results[2];
    long count = 0;
    int file = file_with("file", "abc"), counter = eventfd(0, 0);
    struct iocb job = {.aio_data = 7,
                       .aio_lio_opcode = IOCB_CMD_PWRITE,
                       .aio_fildes = file,
                       .aio_buf = (long)"de",
                       .aio_nbytes = 2,
                       .aio_offset = 2,
                       .aio_flags = IOCB_FLAG_RESFD,
                       .aio_resfd = counter};
    struct iocb flush = {.aio_lio_opcode = IOCB_CMD_FDSYNC, .aio_fildes = file};
    struct iocb wrong = {.aio_fildes = CLOSED};
    TRY(io_setup, 8, &context);
    TRY(io_getevents, context, 1L, 2L, results, MOMENT);
    TRY(io_submit, context, 3L, (struct iocb *[]){&job, &flush, &wrong});
    TRY(io_submit, context, 1L, (struct iocb *[]){&wrong});
    TRY(io_getevents, context, 2L, 2L, results, LONG);
    SEE(results[0].data + results[1].data);
    SEE(results[0].res + results[1].res);
    SEE(read(counter, &count, sizeof count) + count);
    SEE_TEXT(text_of("file"));
    TRY(io_destroy, context);
    TRY(io_destroy, context);
}

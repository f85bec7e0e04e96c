/* Named pipes, and copies between files. */
#include "cases.h"

static int events_now(int file) {
    struct pollfd entry = {file, POLLIN | POLLOUT, 0};
    poll(&entry, 1, 0);
    return entry.revents;
}

CASE(named_pipe_has_many_ends) {
    char bytes[9];
    int waiting;
    signal(SIGPIPE, SIG_IGN);
    TRY(mknod, "pipe", S_IFIFO | 0600, 0);
    TRY(open, "pipe", O_WRONLY | O_NONBLOCK);
    int reader = open("pipe", O_RDONLY | O_NONBLOCK);
    SEE(events_now(reader));
    TRY(read, reader, bytes, sizeof bytes);
    int one = open("pipe", O_WRONLY), other = open("pipe", O_WRONLY);
    TRY(read, reader, bytes, sizeof bytes);
    TRY(write, one, "ab", 2);
    TRY(write, other, "c", 1);
    close(one);
    SEE(events_now(reader));
    close(other);
    SEE(events_now(reader));
    SEE(ioctl(reader, FIONREAD, &waiting) + waiting);
    TRY(read, reader, bytes, sizeof bytes);
    TRY(read, reader, bytes, sizeof bytes);
    one = open("pipe", O_WRONLY);
    close(reader);
    SEE(events_now(one));
    TRY(write, one, "a", 1);
}

CASE(named_pipe_waits_for_its_other_end) {
    static char bytes[100 * PAGE];
    mkfifo("pipe", 0600);
    int child = CHILD(CALL(write, open("pipe", O_WRONLY), bytes, sizeof bytes));
    SEE(fread(bytes, 1, sizeof bytes, fopen("pipe", "r")));
    SEE(end_of(child));
    mkfifo("lonely", 0600);
    keep_interrupting(0);
    TRY(open, "lonely", O_RDONLY);
}

CASE(large_file_is_copied_at_once) {
    int source = file_with("source", "abc"), target = file_with("target", "");
    long offset = 1;
    TRY(ftruncate, source, 100 * PAGE);
    TRY(sendfile, target, source, NULL, 999 * PAGE);
    TRY(copy_file_range, source, &offset, target, NULL, 999 * PAGE, 0);
    SEE(offset + lseek(target, 0, SEEK_CUR));
    TRY(copy_file_range, source, &(long){0}, source, &(long){1}, 2L, 0);
    TRY(copy_file_range, source, NULL, new_pipe().writer, NULL, 1L, 0);
}

CASE(splice_passes_a_connection_on) {
    int pair[2];
    Pipe ends = new_pipe();
    socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
    TRY(splice, ends.reader, NULL, pair[0], NULL, 9L, SPLICE_F_NONBLOCK);
    TRY(write, pair[1], "abc", 3);
    TRY(splice, pair[0], NULL, ends.writer, NULL, 9L, 0);
    TRY(splice, ends.reader, NULL, pair[0], NULL, 1L, 0);
    TRY(splice, ends.reader, NULL, file_with("file", "12"), &(long){1}, 9L, 0);
    SEE_TEXT(text_of("file"));
    TRY(splice, pair[0], NULL, pair[1], NULL, 9L, 0);
    close(ends.writer);
    TRY(splice, ends.reader, NULL, pair[0], NULL, 9L, 0);
}

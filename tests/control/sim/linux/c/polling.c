/* Pipes, numbers of files, and the ways to wait for files. */
#include "cases.h"

static struct epoll_event ready[4];

static int epoll_of(int file, unsigned events) {
    int poll = CALL(epoll_create1, EPOLL_CLOEXEC);
    CALL(epoll_ctl, poll, EPOLL_CTL_ADD, file, &(struct epoll_event){events, {.u64 = 1UL << 40}});
    return poll;
}

CASE(pipe_takes_flags) {
    Pipe ends;
    TRY(pipe2, &ends, O_CREAT);
    TRY(pipe2, &ends, O_NONBLOCK | O_CLOEXEC);
    TRY(fcntl, ends.writer, F_GETFL);
    TRY(fcntl, ends.writer, F_GETFD);
    TRY(fcntl, ends.writer, F_GETPIPE_SZ);
    TRY(read, ends.reader, ready, 0);
    TRY(write, ends.writer, "", 0);
    TRY(read, ends.reader, ready, 1);
}

CASE(pipe_without_a_reader_raises_sigpipe) {
    Pipe ends = new_pipe();
    close(ends.reader);
    SEE(end_of(CHILD(CALL(write, ends.writer, "a", 1))));
}

CASE(controls_of_a_pipe) {
    Pipe ends = new_pipe();
    int count;
    TRY(ioctl, ends.reader, FIONBIO, &(int){1});
    TRY(read, ends.reader, &count, 1);
    TRY(writev, ends.writer, (struct iovec[]){{"a", 1}, {"bc", 2}}, 2);
    TRY(ioctl, ends.reader, FIONREAD, &count);
    SEE(count);
    TRY(ioctl, ends.reader, FIOCLEX);
    TRY(fcntl, ends.reader, F_GETFD);
    TRY(ioctl, ends.reader, TIOCGWINSZ, ready);
}

CASE(duplicates) {
    int file = new_pipe().reader;
    TRY(dup2, file, 50);
    TRY(dup2, 50, 50);
    TRY(dup3, 50, 50, 0);
    TRY(dup3, file, 51, O_CLOEXEC);
    TRY(fcntl, 51, F_GETFD);
    int twin = CALL(dup, 51);
    TRY(fcntl, twin, F_GETFD);
    TRY(fcntl, file, F_DUPFD_CLOEXEC, 50);
    TRY(fcntl, file, F_DUPFD, -1);
    TRY(dup2, CLOSED, 50);
    TRY(dup2, file, -1);
    TRY(close, 50);
    TRY(close, 50);
}

CASE(range_of_files_is_closed) {
    dup2(1, 50), dup2(1, 51), dup2(1, 52);
    TRY(close_range, 51, 50, 0);
    TRY(close_range, 50, 50, CLOSE_RANGE_CLOEXEC);
    TRY(close_range, 52, ~0U, 0);
    for (int file = 50; file <= 52; file++) {
        TRY(fcntl, file, F_GETFD);
    }
}

CASE(poll_counts_files) {
    Pipe ends = new_pipe();
    struct pollfd all[] = {{ends.reader, POLLIN, 7},
                           {ends.writer, POLLOUT | POLLWRNORM, 7},
                           {-1, POLLIN, 7},
                           {CLOSED, 0, 7}};
    TRY(poll, all, 4, -1);
    for (int i = 0; i < 4; i++) {
        SEE(all[i].revents);
    }
    TRY(poll, NULL, 0, 1);
    TRY(ppoll, all, 1, MOMENT, NULL, 8);
    TRY(ppoll, all, 1, &(struct timespec){0, -1}, NULL, 8);
}

CASE(select_tells_the_time_left) {
    Pipe ends = new_pipe();
    struct timeval left = {0, 20000};
    fd_set set = {0};
    FD_SET(ends.reader, &set);
    TRY(select, ends.reader + 1, &set, NULL, NULL, &left);
    SEE(left.tv_usec);
    SEE(FD_ISSET(ends.reader, &set));
    FD_SET(ends.writer, &set);
    TRY(pselect6, ends.writer + 1, NULL, &set, NULL, LONG, NULL);
    TRY(select, -1, NULL, NULL, NULL, &left);
}

CASE(epoll_returns_its_data) {
    int poll = epoll_of(new_pipe().writer, EPOLLOUT);
    TRY(epoll_wait, poll, ready, 4, -1);
    SEE(ready->data.u64);
    TRY(epoll_pwait2, epoll_of(new_pipe().reader, EPOLLIN), ready, 4, MOMENT, NULL, 8);
}

CASE(wrong_uses_of_epoll) {
    Pipe ends = new_pipe();
    int poll = CALL(epoll_create, 1);
    TRY(epoll_create, 0);
    TRY(epoll_create1, 1);
    TRY(epoll_wait, poll, ready, 0, 0);
    TRY(epoll_wait, ends.reader, ready, 1, 0);
    TRY(epoll_ctl, ends.writer, EPOLL_CTL_ADD, ends.reader, ready);
    TRY(epoll_ctl, poll, EPOLL_CTL_ADD, open(".", O_RDONLY), ready);
    TRY(epoll_ctl, poll, EPOLL_CTL_DEL, ends.reader, NULL);
}

CASE(each_write_to_an_eventfd_is_an_edge) {
    int event = CALL(eventfd2, 0, EFD_NONBLOCK), poll = epoll_of(event, EPOLLIN | EPOLLET);
    for (int i = 0; i < 2; i++) {
        TRY(write, event, &(long){1}, 8);
        TRY(epoll_wait, poll, ready, 4, 0);
        TRY(epoll_wait, poll, ready, 4, 0);
    }
}

CASE(limits_of_an_eventfd) {
    int event = CALL(eventfd, 1);
    fcntl(event, F_SETFL, O_NONBLOCK);
    TRY(read, event, ready, 4);
    TRY(write, event, &(long){1}, 4);
    TRY(write, event, &(long){-1}, 8);
    TRY(write, event, &(long){-2}, 8);
    TRY(read, event, ready, 16);
}

CASE(waits_for_files_are_never_restarted) {
    keep_interrupting(SA_RESTART);
    TRY(poll, NULL, 0, -1);
    TRY(select, 0, NULL, NULL, NULL, NULL);
    TRY(epoll_wait, epoll_create(1), ready, 1, -1);
}

CASE(mask_holds_during_a_wait) {
    unsigned long none = 0, mask;
    catch_signal(SIGUSR1, 0);
    CALL(rt_sigprocmask, SIG_BLOCK, SET_OF(SIGUSR1), NULL, 8);
    raise(SIGUSR1);
    TRY(ppoll, NULL, 0, LONG, &none, 8);
    raise(SIGUSR1);
    TRY(epoll_pwait, epoll_create(1), ready, 1, 3000, &none, 8);
    raise(SIGUSR1);
    TRY(pselect6, 0, NULL, NULL, NULL, LONG, (long[]){(long)&none, 8});
    CALL(rt_sigprocmask, SIG_BLOCK, NULL, &mask, 8);
    SEE(caught);
    SEE(mask);
}

CASE(ready_file_goes_before_a_signal) {
    catch_signal(SIGUSR1, 0);
    CALL(rt_sigprocmask, SIG_BLOCK, SET_OF(SIGUSR1), NULL, 8);
    raise(SIGUSR1);
    TRY(ppoll, &(struct pollfd){new_pipe().writer, POLLOUT, 0}, 1, LONG, &(long){0}, 8);
    SEE(caught);
}

CASE(splice_moves_a_file_into_a_pipe) {
    TRY(splice, file_with("file", "abc"), NULL, new_pipe().writer, NULL, 9, 0);
}

static void *read_one_byte(void *file) {
    return (void *)CALL(read, (long)file, &(char){0}, 1);
}

CASE(edge_when_a_full_pipe_is_read) {
    static char bytes[1 << 16];
    Pipe ends = new_pipe();
    int poll = epoll_of(ends.writer, EPOLLOUT | EPOLLET);
    TRY(epoll_wait, poll, ready, 4, 0);
    TRY(write, ends.writer, bytes, sizeof bytes);
    TRY(epoll_wait, poll, ready, 4, 0);
    TRY(read, ends.reader, bytes, sizeof bytes);
    TRY(epoll_wait, poll, ready, 4, 0);
}

CASE(two_readers_share_a_pipe) {
    Pipe ends = new_pipe();
    pthread_t readers[2];
    void *sizes[2];
    for (int i = 0; i < 2; i++) {
        readers[i] = in_thread(read_one_byte, (void *)(long)ends.reader);
    }
    settle();
    TRY(write, ends.writer, "a", 1);
    close(ends.writer);
    for (int i = 0; i < 2; i++) {
        pthread_join(readers[i], &sizes[i]);
    }
    SEE((long)sizes[0] + (long)sizes[1]);
}

CASE(child_shares_an_epoll) {
    Pipe ends = new_pipe();
    int poll = epoll_of(ends.reader, EPOLLIN | EPOLLEXCLUSIVE);
    int child = CHILD(_exit(CALL(epoll_wait, poll, ready, 4, 3000)));
    close(ends.reader);
    settle();
    TRY(write, ends.writer, "a", 1);
    SEE(end_of(child));
}

CASE(high_numbers_of_files) {
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = 2000;
    TRY(setrlimit, RLIMIT_NOFILE, &limit);
    TRY(dup2, new_pipe().writer, 1999);
    unsigned long set[32] = {[1999 / 64] = 1UL << 1999 % 64};
    TRY(select, 2000, NULL, set, NULL, &(struct timeval){0, 0});
}

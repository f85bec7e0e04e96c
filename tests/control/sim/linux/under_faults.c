/* Small programs whose results depend on a fault. The first argument names one of them. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/futex.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define PAGE 4096

static const char *how;

static int is(const char *word) {
    return strstr(how, word) != NULL;
}

static void say_error(int error) {
    dprintf(1, "%s\n", error ? strerrorname_np(error) : "ok");
}

static void say(long result) {
    say_error(result < 0 ? errno : 0);
}

/* The first life locks a robust mutex in a file and keeps it; the next one tries to lock it. */
static void keep_a_mutex(void) {
    const char *path = is("in_memory") ? "/dev/shm/mutex" : "data/mutex";
    int is_new = access(path, F_OK), file = open(path, O_RDWR | O_CREAT, 0600);
    (void)!ftruncate(file, PAGE);
    if (is_new && is("child") && fork()) {
        pause();
    }
    pthread_mutex_t *mutex = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (!is_new) {
        say_error(pthread_mutex_timedlock(mutex, &(struct timespec){time(NULL) + 1, 0}));
        pause();
    }
    pthread_mutexattr_t kind;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&kind, !is("plain"));
    pthread_mutexattr_setprotocol(&kind, is("priority") ? PTHREAD_PRIO_INHERIT : PTHREAD_PRIO_NONE);
    pthread_mutex_init(mutex, &kind);
    pthread_mutex_lock(mutex);
    if (is("unlocks")) {
        pthread_mutex_unlock(mutex);
    }
    fsync(file);
    if (is("busy_child") && !fork()) {
        for (;;) {
            usleep(10000);
        }
    }
    if (!is("exits")) {
        pause();
    }
}

/* Wait for 10 s, and say how that ended. */
static void wait_for_a_time(void) {
    int clock = is("monotonic") ? CLOCK_MONOTONIC : CLOCK_REALTIME;
    int flags = is("relative") ? 0 : TIMER_ABSTIME;
    struct itimerspec due = {0};
    if (flags) {
        clock_gettime(clock, &due.it_value);
    }
    due.it_value.tv_sec += 10;
    if (is("sleep")) {
        say_error(clock_nanosleep(clock, flags, &due.it_value, NULL));
    } else if (is("futex")) {
        int command = FUTEX_WAIT_BITSET | (is("monotonic") ? 0 : FUTEX_CLOCK_REALTIME);
        say(syscall(SYS_futex, &(int){0}, command, 0, &due.it_value, NULL, ~0));
    } else if (is("timerfd")) {
        int timer = timerfd_create(clock, 0);
        timerfd_settime(timer, flags | (is("cancel") ? TFD_TIMER_CANCEL_ON_SET : 0), &due, NULL);
        while (read(timer, &(long){0}, sizeof(long)) < 0) {
            say(-1);
        }
        say(0);
    } else {
        timer_t timer;
        sigset_t signals;
        sigfillset(&signals);
        sigprocmask(SIG_BLOCK, &signals, NULL);
        timer_create(clock, NULL, &timer);
        timer_settime(timer, flags, &due, NULL);
        say(sigwaitinfo(&signals, NULL));
    }
}

/* Change two pages, the second one by asynchronous I/O. */
static void submit_a_write(void) {
    int file = open("data/file", O_RDWR);
    aio_context_t context = 0;
    struct iocb job = {.aio_lio_opcode = IOCB_CMD_PWRITE,
                       .aio_fildes = file,
                       .aio_buf = (long)"b",
                       .aio_nbytes = 1,
                       .aio_offset = PAGE,
                       .aio_rw_flags = RWF_DSYNC};
    (void)!pwrite(file, "a", 1, 0);
    syscall(SYS_io_setup, 1, &context);
    syscall(SYS_io_submit, context, 1, &(struct iocb *){&job});
    syscall(SYS_io_getevents, context, 1, 1, &(struct io_event){0}, NULL);
}

static void transfer_directly(void) {
    static char bytes[2 * PAGE] __attribute__((aligned(PAGE)));
    int file = open("data/file", O_RDWR | O_CREAT | O_DIRECT, 0600);
    say(pwrite(file, bytes + 512, 1024, 512));
    say(pwrite(file, bytes + 1, 512, 0));
    say(pwrite(file, bytes, 500, 0));
    say(pwrite(file, bytes, 512, 1));
    say(pwritev(file, (struct iovec[]){{bytes, 12}, {bytes + 512, 500}}, 2, 0));
    say(pread(file, bytes, 3, 0));
    fcntl(file, F_SETFL, 0);
    say(pwrite(file, bytes, 3, 1536));
    fcntl(file, F_SETFL, O_DIRECT);
    say(pread(file, bytes, PAGE, 0));
    say(pread(file, bytes, PAGE, 1539));
    say(pread(file, bytes, PAGE, 1));
}

int main(int count, char **words) {
    how = words[count - 1];
    if (is("mutex")) {
        keep_a_mutex();
    } else if (is("wait")) {
        wait_for_a_time();
    } else if (is("submit")) {
        submit_a_write();
    } else if (is("direct")) {
        transfer_directly();
    }
}

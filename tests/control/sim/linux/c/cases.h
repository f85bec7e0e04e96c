/* What cases share. A case prints what it sees: nothing that differs between correct runs.
 *
 * Cases call the kernel directly, because the C library replaces many calls by others. Each one
 * has a process and a folder of its own, and cleans up nothing. */
#pragma once
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/capability.h>
#include <linux/futex.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/shm.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CASE(name)                                              \
    static void case_##name(void);                              \
    __attribute__((constructor)) static void add_##name(void) { \
        add_case(#name, case_##name);                           \
    }                                                           \
    static void case_##name(void)

/* Make a system call; an error is a negative result. */
#define CALL(name, ...) or_error(syscall(SYS_##name, ##__VA_ARGS__))
/* Print a number, or the name of an error. */
#define SEE(value) see(#value, (long)(value))
#define SEE_TEXT(text) dprintf(1, "= %s: %s\n", #text, text)
/* Make a system call, and print its result. */
#define TRY(name, ...) see(#name "(" #__VA_ARGS__ ")", CALL(name, ##__VA_ARGS__))
/* Run a block in a child, and return its pid. */
#define CHILD(...)           \
    ({                       \
        int child_ = fork(); \
        if (child_ == 0) {   \
            __VA_ARGS__;     \
            _exit(0);        \
        }                    \
        child_;              \
    })

#define MS 1000000L
#define SECOND (1000 * MS)
#define PAGE 4096L
#define CLOSED 999
#define RW (PROT_READ | PROT_WRITE)
/* For a wait that is meant to run out, and for one that is not. */
#define MOMENT (&(struct timespec){0, 20 * MS})
#define LONG (&(struct timespec){25, 0})
/* A set of signals as the kernel takes it. */
#define SET_OF(signal) (&(unsigned long){1UL << ((signal) - 1)})

void add_case(const char *name, void (*run)(void));
void see(const char *what, long value);
long or_error(long result);

void settle(void);
long now_ns(clockid_t clock);
/* Wait for a child; return its exit code, or 1000 and the signal that ended it. */
int end_of(int child);
pthread_t in_thread(void *(*run)(void *), void *argument);
/* Let a signal be counted in `caught`, and described in `last_caught`. */
void catch_signal(int signal, int flags);
extern volatile int caught;
extern siginfo_t last_caught;
/* Let SIGALRM arrive again and again, so that one of them meets the next call that waits. */
void keep_interrupting(int flags);
/* Make a file, and open it. */
int file_with(const char *name, const char *text);
const char *text_of(const char *name);
void *map_pages(long count, int flags);

typedef struct {
    int reader, writer;
} Pipe;
Pipe new_pipe(void);

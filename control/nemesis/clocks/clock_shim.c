/* Gives one process its own clock: a preloaded library in front of the C library's clock functions.
 *
 * The problem. A machine has one wall clock, which containers share: setting it affects all of them.
 * The idea. A process asks the C library for the time, so a preloaded library (LD_PRELOAD) can add
 * an offset to the kernel's clock. The offset is in a page of memory backed by a file
 * (LABRYS_CLOCK_PAGE, written by clock_page.py): a change applies from the next call on, in every
 * process that has mapped the page. Without a page, or with an empty one, nothing changes.
 *
 * Both offsets are functions of the kernel's monotonic clock m, which nothing can set:
 *
 *     wall(m)      = wall_ns + (m - base_ns) * wall_drift, and strobe_ns more in every other half
 *     monotonic(m) = mono_ns + (m - base_ns) * mono_drift
 *
 * Invariants
 * - The monotonic clock never steps back in a process. A change of its rate adds the offset so far
 *   to mono_ns. A thread may have read the clock between that moment and the publication, so no
 *   thread ever gets less than another one got before (`ratchet`).
 * - A reader never sees half a change: there are two slots, the generation says which one is valid,
 *   and it is written last and read twice.
 * - Waits last as long by the clock of the process: timeouts are divided by the rate, deadlines
 *   converted to the kernel's clock. A wait that has begun keeps its length when the rate changes.
 *
 * Not covered: programs that do not call the C library (Go, static binaries), timerfd, setitimer,
 * and locks with deadlines other than those below.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/select.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "clock_settings.h"

#ifndef FUTEX_LOCK_PI2 /* Linux 5.14 */
#define FUTEX_LOCK_PI2 13
#endif

/* Later times mean "never" and would overflow nanoseconds: they are not changed. */
#define FOREVER_S 9000000000LL

struct page {
    char magic[8];
    _Atomic uint64_t generation;
    struct settings slots[2];
};

static struct page *page;

/* The original function of that name. */
#define REAL(name)                                                        \
    ({                                                                    \
        static __typeof__(name) *found_;                                  \
        if (!found_) found_ = (__typeof__(name) *)dlsym(RTLD_NEXT, #name); \
        found_;                                                           \
    })

/* Whether the program, which comes first, has the note that Go's linker puts into all of its own. */
static int is_go(struct dl_phdr_info *program, size_t size, void *unused) {
    (void)size, (void)unused;
    for (int i = 0; i < program->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &program->dlpi_phdr[i];
        if (segment->p_type != PT_NOTE) continue;
        const char *note = (const char *)program->dlpi_addr + segment->p_vaddr;
        const char *end = note + segment->p_memsz;
        while (note < end) {
            const ElfW(Nhdr) *head = (const ElfW(Nhdr) *)note;
            const char *name = note + sizeof *head;
            if (head->n_namesz == 4 && memcmp(name, "Go\0", 4) == 0) return 1;
            note = name + (head->n_namesz + 3) / 4 * 4 + (head->n_descsz + 3) / 4 * 4;
        }
    }
    return -1;
}

__attribute__((constructor)) static void map_page(void) {
    const char *path = getenv("LABRYS_CLOCK_PAGE");
    /* Go programs go round the C library even where they have one: clock_vdso.py changes them. */
    if (!path || dl_iterate_phdr(is_go, NULL) == 1) return;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return;
    void *mapped = mmap(NULL, sizeof(struct page), PROT_READ, MAP_SHARED, file, 0);
    close(file);
    if (mapped == MAP_FAILED) return;
    if (memcmp(mapped, "labrys 1", 8) == 0) page = mapped;
}

/* ---- reading ------------------------------------------------------------------------------- */

static int get_settings(struct settings *into) {
    struct page *here = page;
    if (!here) return 0;
    uint64_t generation;
    do {
        generation = atomic_load_explicit(&here->generation, memory_order_acquire);
        *into = *(volatile struct settings *)&here->slots[generation & 1];
        atomic_thread_fence(memory_order_acquire);
    } while (atomic_load_explicit(&here->generation, memory_order_relaxed) != generation);
    return 1;
}

static int ask_kernel(clockid_t clock, struct timespec *into) {
    __typeof__(clock_gettime) *real = REAL(clock_gettime);
    return real ? real(clock, into) : (int)REAL(syscall)(SYS_clock_gettime, clock, into);
}

/* The kernel's clock, for comparison in clock_page.py. */
int64_t labrys_true_ns(int clock) {
    struct timespec now;
    return ask_kernel(clock, &now) == 0 ? to_ns(&now) : -1;
}

/* The latest time that any thread got from this clock, including `ns`. */
static int64_t ratchet(clockid_t clock, int64_t ns) {
    static _Atomic int64_t told[CLOCK_TAI + 1];
    int64_t last = atomic_load_explicit(&told[clock], memory_order_relaxed);
    while (last < ns)
        if (atomic_compare_exchange_weak_explicit(
                &told[clock], &last, ns, memory_order_relaxed, memory_order_relaxed))
            return ns;
    return last;
}

int clock_gettime(clockid_t clock, struct timespec *into) {
    enum kind kind = kind_of(clock);
    struct settings s;
    if (kind == OTHER || !get_settings(&s)) return ask_kernel(clock, into);
    int failed = ask_kernel(clock, into);
    if (failed) return failed;
    int64_t ns = to_ns(into);
    ns += offset_at(&s, kind, clock == CLOCK_MONOTONIC ? ns : labrys_true_ns(CLOCK_MONOTONIC));
    *into = from_ns(kind == MONO ? ratchet(clock, ns) : ns);
    return 0;
}

int gettimeofday(struct timeval *restrict into, void *restrict zone) {
    struct timespec now;
    if (zone) memset(zone, 0, sizeof(struct timezone));
    int failed = clock_gettime(CLOCK_REALTIME, &now);
    if (!failed) *into = (struct timeval){.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return failed;
}

time_t time(time_t *into) {
    struct timespec now = {0};
    clock_gettime(CLOCK_REALTIME, &now);
    if (into) *into = now.tv_sec;
    return now.tv_sec;
}

int timespec_get(struct timespec *into, int base) {
    return base == TIME_UTC && clock_gettime(CLOCK_REALTIME, into) == 0 ? base : 0;
}

/* ---- waiting ------------------------------------------------------------------------------- */

/* How many seconds the process counts while one passes. */
static double rate_of(const struct settings *s, enum kind kind) {
    return 1 + (kind == WALL ? s->wall_drift : s->mono_drift);
}

static double rate_now(void) {
    struct settings s;
    return get_settings(&s) ? rate_of(&s, MONO) : 1;
}

/* Rounded up, or the process would see that it woke too early. */
static int64_t rounded_up(double number) {
    int64_t whole = (int64_t)number;
    return whole + (number > (double)whole);
}

static struct timespec scaled(const struct timespec *time, double by) {
    if (by == 1 || time->tv_sec < 0 || time->tv_sec > FOREVER_S) return *time;
    double ns = (double)to_ns(time) * by;
    return from_ns(ns > 9e18 ? FOREVER_S * SECOND : rounded_up(ns));
}

static int scaled_ms(int timeout_ms) {
    double rate = rate_now();
    if (timeout_ms <= 0 || rate == 1) return timeout_ms;
    double real_ms = timeout_ms / rate;
    return real_ms > INT_MAX ? INT_MAX : (int)rounded_up(real_ms);
}

/* The time by the kernel's clock when the process's clock reads `deadline`. */
static struct timespec real_deadline(clockid_t clock, const struct timespec *deadline) {
    enum kind kind = kind_of(clock);
    struct settings s;
    if (kind == OTHER || deadline->tv_sec < 0 || deadline->tv_sec > FOREVER_S ||
        !get_settings(&s))
        return *deadline;
    int64_t true_ns = labrys_true_ns(clock);
    int64_t told_ns = true_ns + offset_at(&s, kind, labrys_true_ns(CLOCK_MONOTONIC));
    double left_ns = (double)(to_ns(deadline) - told_ns) / rate_of(&s, kind);
    if (left_ns > 5e18) left_ns = 5e18;
    int64_t real_ns = true_ns + rounded_up(left_ns);
    return from_ns(real_ns < 0 ? 0 : real_ns);
}

/* A condition variable does not show its clock: the one that is nearer to the deadline is right. */
static clockid_t clock_of(const struct timespec *deadline) {
    struct timespec wall, mono;
    clock_gettime(CLOCK_REALTIME, &wall);
    clock_gettime(CLOCK_MONOTONIC, &mono);
    double midway = ((double)wall.tv_sec + (double)mono.tv_sec) / 2;
    return ((double)deadline->tv_sec > midway) == (wall.tv_sec > mono.tv_sec) ? CLOCK_REALTIME
                                                                              : CLOCK_MONOTONIC;
}

int nanosleep(const struct timespec *wanted, struct timespec *left) {
    double rate = rate_now();
    struct timespec real = scaled(wanted, 1 / rate);
    int failed = REAL(nanosleep)(&real, left);
    if (failed && errno == EINTR && left) *left = scaled(left, rate);
    return failed;
}

int clock_nanosleep(
    clockid_t clock, int flags, const struct timespec *wanted, struct timespec *left) {
    struct settings s;
    enum kind kind = kind_of(clock);
    if (kind == OTHER || !get_settings(&s)) return REAL(clock_nanosleep)(clock, flags, wanted, left);
    if (flags & TIMER_ABSTIME) {
        struct timespec real = real_deadline(clock, wanted);
        return REAL(clock_nanosleep)(clock, flags, &real, left);
    }
    struct timespec real = scaled(wanted, 1 / rate_of(&s, kind));
    int error = REAL(clock_nanosleep)(clock, flags, &real, left);
    if (error == EINTR && left) *left = scaled(left, rate_of(&s, kind));
    return error;
}

int usleep(useconds_t us) {
    struct timespec wanted = {.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000L};
    return nanosleep(&wanted, NULL);
}

unsigned sleep(unsigned seconds) {
    struct timespec left = {.tv_sec = seconds};
    if (nanosleep(&left, &left) == 0) return 0;
    return (unsigned)left.tv_sec + (left.tv_nsec > 0);
}

int poll(struct pollfd *files, nfds_t count, int timeout_ms) {
    return REAL(poll)(files, count, scaled_ms(timeout_ms));
}

int ppoll(
    struct pollfd *files, nfds_t count, const struct timespec *timeout, const sigset_t *signals) {
    if (!timeout) return REAL(ppoll)(files, count, timeout, signals);
    struct timespec real = scaled(timeout, 1 / rate_now());
    return REAL(ppoll)(files, count, &real, signals);
}

/* The same for programs that are compiled with _FORTIFY_SOURCE. */
int __poll_chk(struct pollfd *files, nfds_t count, int timeout_ms, size_t room) {
    if (room / sizeof *files < count) abort();
    return poll(files, count, timeout_ms);
}

int __ppoll_chk(
    struct pollfd *files, nfds_t count, const struct timespec *timeout, const sigset_t *signals,
    size_t room) {
    if (room / sizeof *files < count) abort();
    return ppoll(files, count, timeout, signals);
}

int epoll_wait(int epoll, struct epoll_event *events, int most, int timeout_ms) {
    return REAL(epoll_wait)(epoll, events, most, scaled_ms(timeout_ms));
}

int epoll_pwait(
    int epoll, struct epoll_event *events, int most, int timeout_ms, const sigset_t *signals) {
    return REAL(epoll_pwait)(epoll, events, most, scaled_ms(timeout_ms), signals);
}

int epoll_pwait2(
    int epoll, struct epoll_event *events, int most, const struct timespec *timeout,
    const sigset_t *signals) {
    static __typeof__(epoll_pwait2) *found; /* not in every C library */
    if (!found) found = (__typeof__(epoll_pwait2) *)dlsym(RTLD_NEXT, "epoll_pwait2");
    if (!found) return errno = ENOSYS, -1;
    if (!timeout) return found(epoll, events, most, timeout, signals);
    struct timespec real = scaled(timeout, 1 / rate_now());
    return found(epoll, events, most, &real, signals);
}

int select(
    int count, fd_set *restrict in, fd_set *restrict out, fd_set *restrict bad,
    struct timeval *restrict timeout) {
    if (!timeout) return REAL(select)(count, in, out, bad, timeout);
    double rate = rate_now();
    struct timespec wanted = {.tv_sec = timeout->tv_sec, .tv_nsec = timeout->tv_usec * 1000L};
    struct timespec real = scaled(&wanted, 1 / rate);
    /* Rounded up, as above. */
    int64_t us = (to_ns(&real) + 999) / 1000;
    struct timeval left = {.tv_sec = us / 1000000, .tv_usec = us % 1000000};
    if (rate == 1 || wanted.tv_sec < 0) left = *timeout;
    int ready = REAL(select)(count, in, out, bad, &left);
    struct timespec rest = {.tv_sec = left.tv_sec, .tv_nsec = left.tv_usec * 1000L};
    rest = scaled(&rest, rate);
    *timeout = (struct timeval){.tv_sec = rest.tv_sec, .tv_usec = rest.tv_nsec / 1000};
    return ready;
}

int pselect(
    int count, fd_set *restrict in, fd_set *restrict out, fd_set *restrict bad,
    const struct timespec *restrict timeout, const sigset_t *restrict signals) {
    if (!timeout) return REAL(pselect)(count, in, out, bad, timeout, signals);
    struct timespec real = scaled(timeout, 1 / rate_now());
    return REAL(pselect)(count, in, out, bad, &real, signals);
}

int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict deadline) {
    struct timespec real = real_deadline(CLOCK_REALTIME, deadline);
    return REAL(sem_timedwait)(semaphore, &real);
}

int pthread_mutex_timedlock(
    pthread_mutex_t *restrict mutex, const struct timespec *restrict deadline) {
    struct timespec real = real_deadline(CLOCK_REALTIME, deadline);
    return REAL(pthread_mutex_timedlock)(mutex, &real);
}

int pthread_cond_timedwait(
    pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex,
    const struct timespec *restrict deadline) {
    static __typeof__(pthread_cond_timedwait) *found;
#ifdef __GLIBC__
    /* There are two of that name on old architectures; asked without a version, dlsym may return
     * the older one, which takes another kind of condition. */
    if (!found) found = dlvsym(RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2");
#endif
    if (!found) found = dlsym(RTLD_NEXT, "pthread_cond_timedwait");
    struct timespec real = page ? real_deadline(clock_of(deadline), deadline) : *deadline;
    return found(condition, mutex, &real);
}

#if defined(__GLIBC__) && __GLIBC_PREREQ(2, 30)
int sem_clockwait(
    sem_t *restrict semaphore, clockid_t clock, const struct timespec *restrict deadline) {
    struct timespec real = real_deadline(clock, deadline);
    return REAL(sem_clockwait)(semaphore, clock, &real);
}

int pthread_cond_clockwait(
    pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex, clockid_t clock,
    const struct timespec *restrict deadline) {
    struct timespec real = real_deadline(clock, deadline);
    return REAL(pthread_cond_clockwait)(condition, mutex, clock, &real);
}

int pthread_mutex_clocklock(
    pthread_mutex_t *restrict mutex, clockid_t clock, const struct timespec *restrict deadline) {
    struct timespec real = real_deadline(clock, deadline);
    return REAL(pthread_mutex_clocklock)(mutex, clock, &real);
}
#endif

/* Rust's standard library, abseil and others build their locks on futexes, which have no function in
 * the C library but this one. Their deadlines come from the clocks above. */
long syscall(long number, ...) {
    va_list list;
    va_start(list, number);
    long a[6];
    for (int i = 0; i < 6; i++) a[i] = va_arg(list, long);
    va_end(list);
    if (number == SYS_clock_gettime) return clock_gettime((clockid_t)a[0], (struct timespec *)a[1]);
    struct timespec real;
    const struct timespec *given = (const struct timespec *)a[3];
    if (page && number == SYS_futex) {
        clockid_t clock = a[1] & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
        switch (a[1] & FUTEX_CMD_MASK) {
            case FUTEX_WAIT: /* for so long */
                if (given) real = scaled(given, 1 / rate_now()), a[3] = (long)&real;
                break;
            case FUTEX_LOCK_PI: clock = CLOCK_REALTIME; /* fall through */
            case FUTEX_LOCK_PI2:
            case FUTEX_WAIT_REQUEUE_PI:
            case FUTEX_WAIT_BITSET: /* until then */
                if (given) real = real_deadline(clock, given), a[3] = (long)&real;
        }
    }
    return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

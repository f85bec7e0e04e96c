/* A clock of its own for a process that does not ask the C library: Go programs and static binaries.
 *
 * These call the vDSO, a small library that the kernel maps into every process. Each has a copy of
 * its own as soon as something is written there. `clock_vdso.py` writes this code into the unused
 * end of that copy, and a jump to it over the first instruction of each function below.
 *
 * The code brings its settings along (`page`), laid out as for clock_shim.c and with the same
 * meaning, but for one thing: a slot holds from its base_ns on, and until then the one before it.
 * So the clock has no step where its rate changes, though nobody can write at that very moment.
 */
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>

#include "clock_settings.h"

static int fake_gettime(clockid_t clock, struct timespec *into);
static int fake_gettimeofday(struct timeval *into, struct timezone *zone);
static time_t fake_time(time_t *into);

/* The functions' addresses count from the start of this code. */
__attribute__((used, section(".data"))) static struct {
    char magic[8];
    uint64_t generation;
    struct settings slots[2];
    void *functions[3];
} volatile page = {"labrys 1", 0, {{0}}, {fake_gettime, fake_gettimeofday, fake_time}};

static inline long ask_kernel(clockid_t clock, struct timespec *into) {
    long result;
    __asm__ volatile("syscall"
                     : "=a"(result)
                     : "a"(SYS_clock_gettime), "D"((long)clock), "S"(into)
                     : "rcx", "r11", "memory");
    return result;
}

static int fake_gettime(clockid_t clock, struct timespec *into) {
    enum kind kind = kind_of(clock);
    struct timespec now;
    long failed = ask_kernel(clock, into);
    if (failed || kind == OTHER) return (int)failed;
    ask_kernel(CLOCK_MONOTONIC, &now);
    int64_t mono_ns = to_ns(&now);
    uint64_t generation = page.generation;
    const struct settings *s = (const struct settings *)&page.slots[generation & 1];
    if (mono_ns < page.slots[generation & 1].base_ns)
        s = (const struct settings *)&page.slots[~generation & 1];
    __asm__("" : "+r"(s) : : "memory"); /* Another process writes there. */
    *into = from_ns(to_ns(into) + offset_at(s, kind, mono_ns));
    return 0;
}

static int fake_gettimeofday(struct timeval *into, struct timezone *zone) {
    struct timespec now;
    fake_gettime(CLOCK_REALTIME, &now);
    if (into) into->tv_sec = now.tv_sec, into->tv_usec = now.tv_nsec / 1000;
    if (zone) *zone = (struct timezone){0};
    return 0;
}

static time_t fake_time(time_t *into) {
    struct timespec now;
    fake_gettime(CLOCK_REALTIME, &now);
    if (into) *into = now.tv_sec;
    return now.tv_sec;
}

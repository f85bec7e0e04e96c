/* What the clock of a process is made of, for clock_shim.c and clock_vdso.c. */
#include <stdint.h>
#include <time.h>

#define SECOND 1000000000LL

/* The same layout as in clock_page.py. */
struct settings {
    int64_t base_ns;
    int64_t wall_ns;
    double wall_drift;
    int64_t strobe_ns;
    int64_t strobe_half_ns;
    int64_t mono_ns;
    double mono_drift;
    int64_t unused;
};

enum kind { OTHER, WALL, MONO };

static enum kind kind_of(clockid_t clock) {
    switch (clock) {
        case CLOCK_REALTIME:
        case CLOCK_REALTIME_COARSE:
        case CLOCK_REALTIME_ALARM:
        case CLOCK_TAI: return WALL;
        case CLOCK_MONOTONIC:
        case CLOCK_MONOTONIC_RAW:
        case CLOCK_MONOTONIC_COARSE:
        case CLOCK_BOOTTIME:
        case CLOCK_BOOTTIME_ALARM: return MONO;
        default: return OTHER; /* CPU time is spent, not told */
    }
}

static int64_t to_ns(const struct timespec *time) {
    return time->tv_sec * SECOND + time->tv_nsec;
}

static struct timespec from_ns(int64_t ns) {
    int64_t seconds = ns / SECOND - (ns % SECOND < 0);
    return (struct timespec){.tv_sec = seconds, .tv_nsec = ns - seconds * SECOND};
}

static int64_t offset_at(const struct settings *s, enum kind kind, int64_t mono_ns) {
    int64_t elapsed_ns = mono_ns - s->base_ns;
    if (kind == MONO) return s->mono_ns + (int64_t)((double)elapsed_ns * s->mono_drift);
    int64_t offset = s->wall_ns + (int64_t)((double)elapsed_ns * s->wall_drift);
    if (s->strobe_half_ns > 0 && ((elapsed_ns / s->strobe_half_ns) & 1)) offset += s->strobe_ns;
    return offset;
}

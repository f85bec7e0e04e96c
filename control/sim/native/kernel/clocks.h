/* Times as programs write them, and as deadlines on the monotonic clock. */
#pragma once
#include "turns.h"
#include <sys/time.h>
#include <time.h>

/* Longer times are cut to this, so that sums do not overflow. */
#define SECONDS_MAX 4000000000L

static inline long from_timespec(const struct timespec *time) {
    return MIN(time->tv_sec, SECONDS_MAX) * SECOND + time->tv_nsec;
}

static inline long from_timeval(const struct timeval *time) {
    return MIN(time->tv_sec, SECONDS_MAX) * SECOND + time->tv_usec * US;
}

static inline struct timespec to_timespec(long ns) {
    return (struct timespec){ns / SECOND, ns % SECOND};
}

static inline struct timeval to_timeval(long ns) {
    return (struct timeval){ns / SECOND, ns % SECOND / US};
}

/* NULL is valid, and means no limit. */
static inline bool is_valid_time(const struct timespec *time) {
    return !time || (time->tv_sec >= 0 && time->tv_nsec >= 0 && time->tv_nsec < SECOND);
}

static inline long deadline_after(const struct timespec *time) {
    return time ? now_ns + from_timespec(time) : NEVER;
}

static inline long deadline_after_ms(int ms) {
    return ms < 0 ? NEVER : now_ns + ms * MS;
}

/* Sleepers wake a little late, as on Linux. */
static inline long with_slack(long until_ns) {
    return until_ns == NEVER ? NEVER : until_ns + setup.slack_ns;
}

/* A time on the monotonic clock, or a time of day. */
typedef struct {
    long ns;
    bool is_time_of_day;
} Deadline;

Deadline deadline_at(int clock, const struct timespec *time);

/* Return when it is due on the monotonic clock, unless the wall clock jumps before that. */
static inline long due_at(Deadline deadline) {
    return deadline.is_time_of_day ? deadline.ns - wall_offset_ns : deadline.ns;
}

/* Move all waits for a time of day, after the wall clock has jumped or drifted by this step. */
void follow_wall_clock(long step_ns, bool has_jumped);
/* Let alarms and files act whose time has come; return when the next one is due. */
long fire_timers(void);
/* Make sure that `fire_timers` looks at all timers at this time. */
void expect_timer(long due_ns);
/* Hold back the deadlines in this period, which skipped time has passed; release all others. */
void hold_timers(long after_ns, long until_ns);
/* Return the deadline, or NEVER while it is held back. */
long unless_held(long due_ns);
/* Add a request for each pending deadline. */
void describe_timers(void);
void map_vdso(void);

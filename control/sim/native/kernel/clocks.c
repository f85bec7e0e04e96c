/* Reading clocks, sleeping, and alarms. */
#include "clocks.h"
#include "calls.h"
#include "files.h"
#include "signals.h"
#include <sys/times.h>

#define TICK_NS (10 * MS)

static long next_timer_ns; /* no timer is due earlier */

static bool is_time_of_day(int clock) {
    return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ||
           clock == CLOCK_REALTIME_ALARM || clock == CLOCK_TAI;
}

/* Negative clocks are those of single threads and processes. */
static bool is_cpu_clock(int clock) {
    return clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
}

/* Computing takes no time, so that of the calls of all processes stands for it. */
static long cpu_time_ns(void) {
    return busy_ns;
}

static long read_clock(int clock) {
    if (is_cpu_clock(clock)) {
        return cpu_time_ns();
    }
    return is_time_of_day(clock) ? now_ns + wall_offset_ns : now_ns;
}

Deadline deadline_at(int clock, const struct timespec *time) {
    static bool hears_of_jumps;
    Deadline deadline = {time ? from_timespec(time) : NEVER, time && is_time_of_day(clock)};
    if (deadline.is_time_of_day && !hears_of_jumps) {
        hears_of_jumps = true;
        request("follows_clock", "");
    }
    return deadline;
}

void follow_wall_clock(long step_ns, bool has_jumped) {
    for (int i = 0; i < thread_count; i++) {
        if (threads[i]->futex.word && threads[i]->futex.follows_wall_clock) {
            threads[i]->until_ns -= step_ns;
        }
    }
    for (File *file = simulated_files; file; file = file->next) {
        if (file->follows_wall_clock && file->due_ns) {
            file->due_ns = file->due_ns == step_ns ? 1 : file->due_ns - step_ns; /* 0 is never */
            expect_timer(file->due_ns);
        }
        if (file->reports_jumps && has_jumped) {
            file->is_canceled = true;
            file->count++;
            note_event(file);
        }
    }
    has_news = true;
}

static long sys_clock_gettime(int clock, struct timespec *time) {
    if (clock > CLOCK_TAI) {
        return -EINVAL;
    }
    *time = to_timespec(read_clock(clock));
    return 0;
}

static long sys_clock_getres(int clock, struct timespec *resolution) {
    if (clock > CLOCK_TAI) {
        return -EINVAL;
    }
    if (resolution) {
        *resolution = to_timespec(1);
    }
    return 0;
}

static long sys_gettimeofday(struct timeval *time, struct timezone *zone) {
    if (time) {
        *time = to_timeval(read_clock(CLOCK_REALTIME));
    }
    if (zone) {
        memset(zone, 0, sizeof *zone);
    }
    return 0;
}

static long sys_time(long *to) {
    long seconds = read_clock(CLOCK_REALTIME) / SECOND;
    if (to) {
        *to = seconds;
    }
    return seconds;
}

static long sys_times(struct tms *times) {
    if (times) {
        *times = (struct tms){.tms_utime = cpu_time_ns() / TICK_NS};
    }
    return now_ns / TICK_NS;
}

static long sys_getrusage(int who, struct rusage *usage) {
    if (who < RUSAGE_CHILDREN || who > RUSAGE_THREAD) {
        return -EINVAL;
    }
    *usage = (struct rusage){.ru_utime = to_timeval(who == RUSAGE_CHILDREN ? 0 : cpu_time_ns())};
    return 0;
}

static bool has_wall_clock_moved(void *offset_ns) {
    return *(long *)offset_ns != wall_offset_ns;
}

static long sleep_until(Deadline deadline) {
    long outcome = 0;
    while (!outcome) {
        long offset_ns = wall_offset_ns;
        outcome = await(deadline.is_time_of_day ? has_wall_clock_moved : NULL, &offset_ns,
                        due_at(deadline));
    }
    return outcome;
}

static long sys_clock_nanosleep(int clock, int flags, struct timespec *time,
                                struct timespec *left) {
    if (clock > CLOCK_TAI || !is_valid_time(time)) {
        return -EINVAL;
    }
    if (is_cpu_clock(clock)) {
        return not_simulated(-EINVAL, "clock", (u32)clock);
    }
    bool is_absolute = flags & TIMER_ABSTIME;
    Deadline deadline =
        is_absolute ? deadline_at(clock, time) : (Deadline){deadline_after(time), false};
    if (sleep_until(deadline) != -EINTR) {
        return 0;
    }
    if (left && !is_absolute) {
        *left = to_timespec(deadline.ns - now_ns);
    }
    return -EINTR;
}

static long sys_nanosleep(struct timespec *time, struct timespec *left) {
    return sys_clock_nanosleep(CLOCK_MONOTONIC, 0, time, left);
}

/* ---- timers ---- */

static long held_after_ns;
static long held_until_ns;

void hold_timers(long after_ns, long until_ns) {
    held_after_ns = after_ns;
    held_until_ns = until_ns;
    next_timer_ns = 0;
}

long unless_held(long due_ns) {
    return held_after_ns < due_ns && due_ns <= held_until_ns ? NEVER : due_ns;
}

void expect_timer(long due_ns) {
    if (due_ns) {
        next_timer_ns = MIN(next_timer_ns, unless_held(due_ns));
    }
}

long fire_timers(void) {
    if (now_ns < next_timer_ns) {
        return next_timer_ns;
    }
    next_timer_ns = NEVER;
    for (Process *process = processes; process; process = process->next) {
        if (process->alarm_ns && unless_held(process->alarm_ns) <= now_ns) {
            process->alarm_ns =
                process->alarm_interval_ns ? now_ns + process->alarm_interval_ns : 0;
            post_signal(process, NULL, SIGALRM, (Cause){.code = SI_KERNEL});
        }
        expect_timer(process->alarm_ns);
    }
    for (File *file = simulated_files; file; file = file->next) {
        if (file->due_ns && unless_held(file->due_ns) <= now_ns) {
            file->kind->expire(file);
        }
        expect_timer(file->due_ns);
    }
    return next_timer_ns;
}

static void describe_timer(long due_ns) {
    if (due_ns > 0 && due_ns != NEVER) {
        request("timer", "n", due_ns);
    }
}

void describe_timers(void) {
    for (int i = 0; i < thread_count; i++) {
        describe_timer(threads[i]->waits ? threads[i]->until_ns : 0);
    }
    for (Process *process = processes; process; process = process->next) {
        describe_timer(process->alarm_ns);
    }
    for (File *file = simulated_files; file; file = file->next) {
        describe_timer(file->due_ns);
    }
}

static long alarm_left_ns(void) {
    return self->alarm_ns ? MAX(self->alarm_ns - now_ns, US) : 0;
}

static void set_alarm(long after_ns, long interval_ns) {
    self->alarm_ns = after_ns ? now_ns + after_ns : 0;
    self->alarm_interval_ns = after_ns ? interval_ns : 0;
    expect_timer(self->alarm_ns);
}

static long sys_alarm(u32 seconds) {
    long left_ns = alarm_left_ns();
    set_alarm(seconds * SECOND, 0);
    return left_ns ? MAX((left_ns + SECOND / 2) / SECOND, 1) : 0;
}

static long sys_getitimer(int which, struct itimerval *timer) {
    memset(timer, 0, sizeof *timer);
    if (which == ITIMER_REAL) {
        timer->it_interval = to_timeval(self->alarm_interval_ns);
        timer->it_value = to_timeval(alarm_left_ns());
    }
    return 0;
}

static long sys_setitimer(int which, struct itimerval *timer, struct itimerval *old) {
    long after_ns = timer ? from_timeval(&timer->it_value) : 0;
    long interval_ns = timer ? from_timeval(&timer->it_interval) : 0;
    if (which != ITIMER_REAL && after_ns) {
        return not_simulated(-EINVAL, "timer", which);
    }
    if (old) {
        sys_getitimer(which, old);
    }
    if (which == ITIMER_REAL) {
        set_alarm(after_ns, interval_ns);
    }
    return 0;
}

const Call clock_calls[] = {
    CALL(clock_gettime, sys_clock_gettime, VALUE, OUT(struct timespec)),
    CALL(clock_getres, sys_clock_getres, VALUE, OUT_OR_NULL(struct timespec)),
    CALL(gettimeofday, sys_gettimeofday, OUT_OR_NULL(struct timeval), OUT_OR_NULL(struct timezone)),
    CALL(time, sys_time, OUT_OR_NULL(long)),
    CALL(times, sys_times, OUT_OR_NULL(struct tms)),
    CALL(getrusage, sys_getrusage, VALUE, OUT(struct rusage)),
    CALL(nanosleep, sys_nanosleep, IN(struct timespec), OUT_OR_NULL(struct timespec)),
    CALL(clock_nanosleep, sys_clock_nanosleep, VALUE, VALUE, IN(struct timespec),
         OUT_OR_NULL(struct timespec)),
    CALL(alarm, sys_alarm),
    CALL(getitimer, sys_getitimer, VALUE, OUT(struct itimerval)),
    CALL(setitimer, sys_setitimer, VALUE, IN_OR_NULL(struct itimerval),
         OUT_OR_NULL(struct itimerval)),
    END_OF_CALLS,
};

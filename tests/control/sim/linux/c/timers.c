/* Clocks, sleeps and timers. */
#include "cases.h"

static struct itimerspec *once_at(long ns) {
    static struct itimerspec setting;
    setting.it_value = (struct timespec){ns / SECOND, ns % SECOND};
    return &setting;
}

CASE(clocks_agree) {
    struct timespec exact;
    struct timeval rough;
    TRY(clock_gettime, CLOCK_REALTIME, &exact);
    TRY(gettimeofday, &rough, NULL);
    SEE(labs(rough.tv_sec - exact.tv_sec) < 60);
    SEE(labs(CALL(time, NULL) - time(NULL)) < 60);
    SEE(labs(now_ns(CLOCK_REALTIME_COARSE) / SECOND - exact.tv_sec) < 60);
    CALL(clock_gettime, CLOCK_MONOTONIC, &exact);
    SEE(now_ns(CLOCK_MONOTONIC) >= exact.tv_sec * SECOND + exact.tv_nsec);
    TRY(clock_getres, CLOCK_MONOTONIC, &exact);
    SEE(exact.tv_sec == 0 && exact.tv_nsec > 0);
}

CASE(loops_that_read_a_clock_end) {
    for (long until = now_ns(CLOCK_MONOTONIC) + MS; now_ns(CLOCK_MONOTONIC) < until;) {
        continue;
    }
    for (long until = now_ns(CLOCK_THREAD_CPUTIME_ID) + MS;
         now_ns(CLOCK_THREAD_CPUTIME_ID) < until;) {
        continue;
    }
    unsigned long cycles = __builtin_ia32_rdtsc();
    settle();
    SEE(__builtin_ia32_rdtsc() > cycles);
}

CASE(use_of_the_cpu) {
    struct rusage use;
    clockid_t clock;
    long ticks = CALL(times, &(struct tms){0});
    nanosleep(&(struct timespec){0, 40 * MS}, NULL);
    SEE(CALL(times, NULL) > ticks);
    TRY(getrusage, RUSAGE_SELF, &use);
    TRY(getrusage, RUSAGE_THREAD, &use);
    TRY(getrusage, 9, &use);
    pthread_getcpuclockid(pthread_self(), &clock);
    TRY(clock_gettime, clock, &(struct timespec){0});
}

CASE(sleeps_are_never_short) {
    clockid_t clocks[] = {CLOCK_MONOTONIC, CLOCK_REALTIME, CLOCK_BOOTTIME};
    for (int i = 0; i < 3; i++) {
        long until = now_ns(clocks[i]) + 5 * MS;
        TRY(clock_nanosleep, clocks[i], TIMER_ABSTIME, &once_at(until)->it_value, NULL);
        SEE(now_ns(clocks[i]) >= until);
    }
    TRY(clock_nanosleep, CLOCK_REALTIME, TIMER_ABSTIME, &(struct timespec){0, 0}, NULL);
    TRY(nanosleep, &(struct timespec){0, 0}, NULL);
}

CASE(wrong_sleeps) {
    TRY(nanosleep, &(struct timespec){0, SECOND}, NULL);
    TRY(nanosleep, &(struct timespec){-1, 0}, NULL);
    TRY(clock_nanosleep, 99, 0, MOMENT, NULL);
}

CASE(interrupted_sleep_tells_the_rest) {
    struct timespec rest;
    keep_interrupting(SA_RESTART);
    TRY(nanosleep, &(struct timespec){100, 0}, &rest);
    SEE(rest.tv_sec > 50 && rest.tv_sec <= 100);
}

CASE(longest_waits_do_not_overflow) {
    struct timespec ever = {__LONG_MAX__, SECOND - 1};
    keep_interrupting(0);
    TRY(nanosleep, &ever, NULL);
    TRY(clock_nanosleep, CLOCK_REALTIME, TIMER_ABSTIME, &ever, NULL);
    TRY(futex, &(int){0}, FUTEX_WAIT_BITSET_PRIVATE, 0, &ever, NULL, ~0);
    TRY(poll, NULL, 0, __INT_MAX__);
    TRY(select, 0, NULL, NULL, NULL, &(struct timeval){1L << 40, 0});
}

CASE(alarm_tells_the_rest) {
    struct itimerval before;
    TRY(alarm, 100);
    SEE(CALL(alarm, 100) > 50);
    SEE(end_of(CHILD(_exit(alarm(0)))));
    TRY(setitimer, ITIMER_REAL, &(struct itimerval){{7, 0}, {100, 0}}, &before);
    SEE(before.it_value.tv_sec > 50);
    SEE(end_of(CHILD(ualarm(1000, 0), pause())));
}

CASE(interval_is_read) {
    struct itimerval now = {{7, 0}, {100, 0}};
    setitimer(ITIMER_REAL, &now, NULL);
    now.it_interval.tv_sec = 0;
    TRY(getitimer, ITIMER_REAL, &now);
    SEE(now.it_interval.tv_sec);
}

CASE(timer_file_fires_once) {
    long count;
    int timer = CALL(timerfd_create, CLOCK_REALTIME, TFD_NONBLOCK);
    TRY(read, timer, &count, 8);
    TRY(timerfd_settime, timer, TFD_TIMER_ABSTIME, once_at(now_ns(CLOCK_REALTIME) + 5 * MS), NULL);
    TRY(poll, &(struct pollfd){timer, POLLIN, 0}, 1, 3000);
    TRY(read, timer, &count, 8);
    SEE(count);
    TRY(poll, &(struct pollfd){timer, POLLIN, 0}, 1, 20);
}

CASE(timer_file_counts_intervals) {
    long count;
    struct itimerspec before;
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    TRY(timerfd_settime, timer, 0, &(struct itimerspec){{0, MS}, {0, MS}}, NULL);
    settle();
    TRY(read, timer, &count, 8);
    SEE(count >= 19);
    settle();
    TRY(timerfd_settime, timer, 0, once_at(0), &before);
    SEE(before.it_interval.tv_nsec);
    TRY(poll, &(struct pollfd){timer, POLLIN, 0}, 1, 0);
}

CASE(timer_file_is_read) {
    struct itimerspec now = {0};
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    timerfd_settime(timer, 0, once_at(100 * SECOND), NULL);
    TRY(timerfd_gettime, timer, &now);
    SEE(now.it_value.tv_sec > 50);
}

CASE(wrong_uses_of_a_timer_file) {
    int timer = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK);
    TRY(timerfd_create, 99, 0);
    TRY(timerfd_settime, new_pipe().reader, 0, once_at(MS), NULL);
    TRY(write, timer, &(long){1}, 8);
    TRY(read, timer, &(long){0}, 4);
}

CASE(timer_sends_a_signal) {
    int timer;
    CALL(rt_sigprocmask, SIG_BLOCK, SET_OF(SIGALRM), NULL, 8);
    TRY(timer_create, CLOCK_MONOTONIC, NULL, &timer);
    TRY(timer_settime, timer, 0, once_at(MS), NULL);
    TRY(rt_sigtimedwait, SET_OF(SIGALRM), NULL, LONG, 8);
    TRY(timer_delete, timer);
}

CASE(use_of_the_cpu_sends_a_signal) {
    catch_signal(SIGPROF, 0);
    TRY(setitimer, ITIMER_PROF, &(struct itimerval){{0, 0}, {0, 1000}}, NULL);
    for (long until = now_ns(CLOCK_PROCESS_CPUTIME_ID) + 100 * MS; !caught;) {
        if (now_ns(CLOCK_PROCESS_CPUTIME_ID) > until) {
            break;
        }
    }
    SEE(caught);
}

CASE(timer_counts_what_its_thread_has_missed) {
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGRTMIN};
    struct itimerspec time = {{0, MS}, {0, MS}};
    siginfo_t info;
    int timer;
    event.sigev_value.sival_ptr = &event;
    event._sigev_un._tid = gettid();
    CALL(rt_sigprocmask, SIG_BLOCK, SET_OF(SIGRTMIN), NULL, 8);
    TRY(timer_create, CLOCK_MONOTONIC, &event, &timer);
    TRY(timer_settime, timer, 0, &time, NULL);
    nanosleep(MOMENT, NULL);
    TRY(rt_sigtimedwait, SET_OF(SIGRTMIN), &info, LONG, 8);
    SEE(info.si_code == SI_TIMER && info.si_ptr == &event && info.si_overrun > 9);
    SEE(CALL(timer_getoverrun, timer) >= 0);
    TRY(timer_gettime, timer, &time);
    SEE(time.it_interval.tv_nsec);
    SEE(end_of(CHILD(_exit(-CALL(timer_delete, timer)))));
    TRY(timer_delete, timer);
    TRY(timer_delete, timer);
}

CASE(timerfd_that_reports_jumps_expires_without_one) {
    int timer = timerfd_create(CLOCK_REALTIME, 0),
        flags = TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET;
    long due_ns = now_ns(CLOCK_REALTIME) + 20 * MS, count = 0;
    struct itimerspec time = {.it_value = {due_ns / SECOND, due_ns % SECOND}};
    TRY(timerfd_settime, timer, flags, &time, NULL);
    TRY(read, timer, &count, sizeof count);
    SEE(count);
    TRY(timerfd_settime, timer, 4, &time, NULL);
}

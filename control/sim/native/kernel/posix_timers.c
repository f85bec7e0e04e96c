/* The timers of POSIX, which send signals. Each has a file without a descriptor, which is due. */
#include "calls.h"
#include "clocks.h"
#include "files.h"
#include "signals.h"

typedef struct Timer {
    struct Timer *next;
    Process *process;
    File *file;
    int id;
    int overrun; /* of its last signal */
    struct sigevent event;
} Timer;

static Timer *timers;

static Timer **find_timer(int id) {
    Timer **at = &timers;
    while (*at && ((*at)->process != self || (*at)->id != id)) {
        at = &(*at)->next;
    }
    return at;
}

/* A timer has at most one signal waiting, which counts the further times. */
static void signal_times(Timer *timer, long times) {
    siginfo_t *waiting = signal_of_timer(timer->process, timer->id);
    timer->overrun = MIN(waiting ? waiting->si_overrun + times : times - 1, INT32_MAX);
    if (waiting) {
        waiting->si_overrun = timer->overrun;
        return;
    }
    siginfo_t info;
    memset(&info, 0, sizeof info);
    info.si_signo = timer->event.sigev_signo;
    info.si_code = SI_TIMER;
    info.si_timerid = timer->id;
    info.si_overrun = timer->overrun;
    info.si_value = timer->event.sigev_value;
    bool has_thread = timer->event.sigev_notify == SIGEV_THREAD_ID;
    Thread *thread = has_thread ? find_thread(timer->event._sigev_un._tid) : NULL;
    if (thread || !has_thread) {
        queue_signal(timer->process, thread, &info);
    }
}

static void expire_posix_timer(File *file) {
    Timer *timer = timers;
    while (timer->file != file) {
        timer = timer->next;
    }
    long times = advance_timer(file);
    if (timer->event.sigev_notify != SIGEV_NONE) {
        signal_times(timer, times);
    }
}

static const FileKind posix_timer = {.expire = expire_posix_timer};

static bool is_valid_event(const struct sigevent *event) {
    if (event->sigev_notify == SIGEV_THREAD_ID) {
        Thread *thread = find_thread(event->_sigev_un._tid);
        if (!thread || thread->process != self) {
            return false;
        }
    } else if ((u32)event->sigev_notify > SIGEV_THREAD) {
        return false;
    }
    return event->sigev_notify == SIGEV_NONE ||
           (event->sigev_signo > 0 && event->sigev_signo <= SIGNAL_MAX);
}

static long sys_timer_create(int clock, const struct sigevent *event, int *id) {
    if (clock > CLOCK_TAI || (event && !is_valid_event(event))) {
        return -EINVAL;
    }
    if (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME) {
        return not_simulated(-EINVAL, "clock", (u32)clock);
    }
    Timer timer = {.next = timers, .process = self, .file = new_file(&posix_timer, 0)};
    while (*find_timer(timer.id) || signal_of_timer(self, timer.id)) {
        timer.id++;
    }
    timer.file->clock = clock;
    timer.event = event ? *event
                        : (struct sigevent){.sigev_notify = SIGEV_SIGNAL,
                                            .sigev_signo = SIGALRM,
                                            .sigev_value.sival_int = timer.id};
    timers = copy_of(&timer, sizeof timer);
    *id = timer.id;
    return 0;
}

static long sys_timer_settime(int id, int flags, const struct itimerspec *time,
                              struct itimerspec *old) {
    Timer *timer = *find_timer(id);
    return timer ? set_timer(timer->file, flags & TIMER_ABSTIME, *time, old) : -EINVAL;
}

static long sys_timer_gettime(int id, struct itimerspec *time) {
    Timer *timer = *find_timer(id);
    return timer ? read_timer(timer->file, time) : -EINVAL;
}

static long sys_timer_getoverrun(int id) {
    Timer *timer = *find_timer(id);
    return timer ? timer->overrun : -EINVAL;
}

static long sys_timer_delete(int id) {
    Timer **at = find_timer(id);
    Timer *timer = *at;
    if (!timer) {
        return -EINVAL;
    }
    *at = timer->next;
    drop_file(timer->file);
    release(timer);
    return 0;
}

void delete_timers(void) {
    for (Timer *timer = timers, *next; timer; timer = next) {
        next = timer->next;
        if (timer->process == self) {
            sys_timer_delete(timer->id);
        }
    }
}

const Call timer_calls[] = {
    CALL(timer_create, sys_timer_create, VALUE, IN_OR_NULL(struct sigevent), OUT(int)),
    CALL(timer_settime, sys_timer_settime, VALUE, VALUE, IN(struct itimerspec),
         OUT_OR_NULL(struct itimerspec)),
    CALL(timer_gettime, sys_timer_gettime, VALUE, OUT(struct itimerspec)),
    CALL(timer_getoverrun, sys_timer_getoverrun),
    CALL(timer_delete, sys_timer_delete),
    END_OF_CALLS,
};

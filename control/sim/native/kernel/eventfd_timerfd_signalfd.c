/* Files that tell of events: eventfd, timerfd and signalfd. */
#include "calls.h"
#include "clocks.h"
#include "files.h"
#include "signals.h"
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>

#define USUAL_FLAGS (O_CLOEXEC | O_NONBLOCK)
#define COUNT_MAX (UINT64_MAX - 1)

static File *new_counter(const FileKind *kind, int flags) {
    return new_file(kind, O_RDWR | (flags & O_NONBLOCK));
}

static long read_count(File *file, Transfer *transfer) {
    if (transfer->size < (long)sizeof file->count) {
        return -EINVAL;
    }
    long error = await_file(file, POLLIN, 0, 0);
    if (error) {
        return error;
    }
    u64 taken = file->is_semaphore ? 1 : file->count;
    file->count -= taken;
    has_news = true; /* a writer may wait */
    return scatter(transfer, 0, &taken, sizeof taken) ? (long)sizeof taken : -EFAULT;
}

/* ---- eventfd ---- */

static u32 event_readiness(File *file) {
    return (file->count ? POLLIN : 0) | (file->count < COUNT_MAX ? POLLOUT : 0);
}

typedef struct {
    File *file;
    u64 value;
} Addition;

static bool has_room_to_add(void *argument) {
    Addition *addition = argument;
    return addition->value <= COUNT_MAX - addition->file->count;
}

static long add_count(File *file, Transfer *transfer) {
    Addition addition = {file, 0};
    if (transfer->size < (long)sizeof addition.value) {
        return -EINVAL;
    }
    if (!gather(&addition.value, transfer, 0, sizeof addition.value)) {
        return -EFAULT;
    }
    if (addition.value > COUNT_MAX) {
        return -EINVAL;
    }
    long error = await(has_room_to_add, &addition, file->flags & O_NONBLOCK ? 0 : NEVER);
    if (error) {
        return error == -ETIMEDOUT ? -EAGAIN : RESTART;
    }
    file->count += addition.value;
    note_event(file);
    return sizeof addition.value;
}

static const FileKind event_file = {
    .readiness = event_readiness, .read = read_count, .write = add_count};

static long sys_eventfd2(u32 count, int flags) {
    if (flags & ~(USUAL_FLAGS | EFD_SEMAPHORE)) {
        return -EINVAL;
    }
    File *file = new_counter(&event_file, flags);
    file->count = count;
    file->is_semaphore = flags & EFD_SEMAPHORE;
    return install_file(file, flags);
}

static long sys_eventfd(u32 count) {
    return sys_eventfd2(count, 0);
}

/* ---- timerfd ---- */

static u32 timer_readiness(File *file) {
    return file->count ? POLLIN : 0;
}

long advance_timer(File *file) {
    long times = file->interval_ns ? (now_ns - file->due_ns) / file->interval_ns + 1 : 1;
    file->due_ns = file->interval_ns ? file->due_ns + times * file->interval_ns : 0;
    return times;
}

long read_timer(File *file, struct itimerspec *time) {
    fire_timers();
    *time = (struct itimerspec){to_timespec(file->interval_ns),
                                to_timespec(MAX(file->due_ns - now_ns, 0))};
    return 0;
}

long set_timer(File *file, bool is_absolute, struct itimerspec time, struct itimerspec *old) {
    if (!is_valid_time(&time.it_value) || !is_valid_time(&time.it_interval)) {
        return -EINVAL;
    }
    if (old) {
        read_timer(file, old);
    }
    Deadline deadline = is_absolute ? deadline_at(file->clock, &time.it_value)
                                    : (Deadline){deadline_after(&time.it_value), false};
    file->count = 0;
    file->follows_wall_clock = deadline.is_time_of_day;
    file->interval_ns = from_timespec(&time.it_interval);
    file->due_ns = from_timespec(&time.it_value) ? MAX(due_at(deadline), 1) : 0;
    expect_timer(file->due_ns);
    fire_timers();
    return 0;
}

static void expire_timer(File *file) {
    file->count += advance_timer(file);
    note_event(file);
}

static long read_expirations(File *file, Transfer *transfer) {
    long outcome = read_count(file, transfer);
    if (outcome > 0 && file->is_canceled) {
        file->is_canceled = false;
        return -ECANCELED;
    }
    return outcome;
}

static const FileKind timer_file = {
    .readiness = timer_readiness, .read = read_expirations, .expire = expire_timer};

static long sys_timerfd_create(int clock, int flags) {
    if (flags & ~USUAL_FLAGS ||
        (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME)) {
        return -EINVAL;
    }
    File *file = new_counter(&timer_file, flags);
    file->clock = clock;
    return install_file(file, flags);
}

static long sys_timerfd_gettime(File *file, struct itimerspec *time) {
    return file->kind == &timer_file ? read_timer(file, time) : -EINVAL;
}

static long sys_timerfd_settime(File *file, int flags, const struct itimerspec *time,
                                struct itimerspec *old) {
    if (flags & ~(TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET) || file->kind != &timer_file) {
        return -EINVAL;
    }
    bool is_armed = time->it_value.tv_sec || time->it_value.tv_nsec;
    long error = set_timer(file, flags & TFD_TIMER_ABSTIME, *time, old);
    if (error) {
        return error;
    }
    /* Linux reports a jump that no read has reported, but sets the timer all the same. */
    bool was_canceled = file->is_canceled;
    file->is_canceled = false;
    file->reports_jumps = file->follows_wall_clock && flags & TFD_TIMER_CANCEL_ON_SET;
    return was_canceled && file->reports_jumps && is_armed ? -ECANCELED : 0;
}

/* ---- signalfd: it has the signals of whoever reads it ---- */

static u32 signal_readiness(File *file) {
    return pending_signals(polling_thread) & file->signals ? POLLIN : 0;
}

static long read_signals(File *file, Transfer *transfer) {
    const long entry_size = sizeof(struct signalfd_siginfo);
    long done = transfer->size < entry_size ? -EINVAL : await_file(file, POLLIN, 0, 0);
    while (done >= 0 && done + entry_size <= transfer->size &&
           pending_signals(current) & file->signals) {
        siginfo_t info;
        take_signal(pending_signals(current) & file->signals, &info);
        struct signalfd_siginfo entry = {.ssi_signo = info.si_signo,
                                         .ssi_code = info.si_code,
                                         .ssi_pid = info.si_pid,
                                         .ssi_uid = info.si_uid,
                                         .ssi_status = info.si_status,
                                         .ssi_int = info.si_int,
                                         .ssi_ptr = (u64)info.si_ptr};
        done = scatter(transfer, done, &entry, entry_size) ? done + entry_size : -EFAULT;
    }
    return done;
}

static const FileKind signal_file = {.readiness = signal_readiness, .read = read_signals};

void note_signal(int signal) {
    for (File *file = simulated_files; file; file = file->next) {
        if (file->signals & SIGNAL_BIT(signal)) {
            note_event(file);
        }
    }
}

static long sys_signalfd4(int fd, const u64 *signals, UNUSED long size, int flags) {
    if (flags & ~USUAL_FLAGS) {
        return -EINVAL;
    }
    File *file = fd == -1 ? new_counter(&signal_file, flags) : file_at(fd);
    if (!file || file->kind != &signal_file) {
        return file ? -EINVAL : -EBADF;
    }
    file->signals = *signals & ~SIGNAL_BIT(SIGKILL);
    note_event(file);
    return fd == -1 ? install_file(file, flags) : fd;
}

const Call counter_calls[] = {
    CALL(eventfd, sys_eventfd),
    CALL(eventfd2, sys_eventfd2),
    CALL(timerfd_create, sys_timerfd_create),
    CALL(timerfd_gettime, sys_timerfd_gettime, OPEN_FILE, OUT(struct itimerspec)),
    CALL(timerfd_settime, sys_timerfd_settime, OPEN_FILE, VALUE, IN(struct itimerspec),
         OUT_OR_NULL(struct itimerspec)),
    CALL(signalfd4, sys_signalfd4, VALUE, IN(u64)),
    END_OF_CALLS,
};

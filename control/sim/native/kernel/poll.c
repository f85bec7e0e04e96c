/* poll and select. */
#include "calls.h"
#include "clocks.h"
#include "files.h"
#include "signals.h"

#define WORD_BITS 64
#define SET_COUNT 3

Thread *polling_thread;

u32 readiness_of(File *file, Thread *thread) {
    polling_thread = thread;
    u32 events = file->kind->readiness ? file->kind->readiness(file) : POLLIN | POLLOUT;
    return events | (events & POLLIN ? POLLRDNORM : 0) | (events & POLLOUT ? POLLWRNORM : 0);
}

/* The entries are in the kernel's memory. */
typedef struct {
    Thread *thread;
    struct pollfd *entries;
    long count;
    bool is_select;
    long ready_count;
} PollWait;

static bool has_ready_entry(void *argument) {
    PollWait *wait = argument;
    wait->ready_count = 0;
    for (struct pollfd *entry = wait->entries; entry < wait->entries + wait->count; entry++) {
        File *file = (u32)entry->fd < FILES_MAX ? wait->thread->process->files[entry->fd] : NULL;
        u32 wanted = entry->events | (wait->is_select ? 0 : POLLERR | POLLHUP);
        entry->revents = file            ? readiness_of(file, wait->thread) & wanted
                         : entry->fd < 0 ? 0
                                         : POLLNVAL;
        wait->ready_count += entry->revents != 0;
    }
    return wait->ready_count;
}

static long await_entries(PollWait *wait, long until_ns, const u64 *mask) {
    u64 usual_mask = current->mask;
    mask_during_call(mask);
    if (await(has_ready_entry, wait, until_ns) == -EINTR ||
        (!wait->ready_count && deliverable_signals(current))) {
        return -EINTR;
    }
    current->mask = usual_mask;
    return wait->ready_count;
}

static long poll_until(struct pollfd *entries, u64 count, long until_ns, const u64 *mask) {
    if (count > self->limits[RLIMIT_NOFILE].rlim_cur) {
        return -EINVAL;
    }
    long size = count * sizeof *entries;
    if (!can_write(entries, size)) {
        return -EFAULT;
    }
    PollWait wait = {.thread = current, .entries = copy_of(entries, size), .count = count};
    long outcome = await_entries(&wait, until_ns, mask);
    memcpy(entries, wait.entries, size);
    release(wait.entries);
    return outcome;
}

static long time_left_ns(long until_ns) {
    return MAX(until_ns - now_ns, 0);
}

static long sys_poll(struct pollfd *entries, u32 count, int timeout_ms) {
    return poll_until(entries, count, deadline_after_ms(timeout_ms), NULL);
}

static long sys_ppoll(struct pollfd *entries, u32 count, struct timespec *limit, const u64 *mask) {
    if (!is_valid_time(limit)) {
        return -EINVAL;
    }
    long until_ns = deadline_after(limit);
    long outcome = poll_until(entries, count, until_ns, mask);
    if (limit && can_write(limit, sizeof *limit)) {
        *limit = to_timespec(time_left_ns(until_ns));
    }
    return outcome;
}

/* ---- select ---- */

static const short events_of_set[SET_COUNT] = {POLLIN | POLLHUP | POLLERR, POLLOUT | POLLERR,
                                               POLLPRI};

static bool is_in_set(const u64 *set, int fd) {
    return set && set[fd / WORD_BITS] >> fd % WORD_BITS & 1;
}

/* Leave in the sets only what is ready, and count it. */
static long reduce_sets(const PollWait *wait, u64 *sets[SET_COUNT]) {
    for (long i = 0; i < wait->count; i++) {
        if (wait->entries[i].revents & POLLNVAL) {
            return -EBADF;
        }
    }
    long count = 0;
    for (const struct pollfd *entry = wait->entries; entry < wait->entries + wait->count; entry++) {
        for (int set = 0; set < SET_COUNT; set++) {
            if (!is_in_set(sets[set], entry->fd)) {
                continue;
            }
            if (entry->revents & events_of_set[set]) {
                count++;
            } else {
                sets[set][entry->fd / WORD_BITS] &= ~(1UL << entry->fd % WORD_BITS);
            }
        }
    }
    return count;
}

static long select_until(int limit, u64 *sets[SET_COUNT], long until_ns, const u64 *mask) {
    if (limit < 0) {
        return -EINVAL;
    }
    limit = MIN(limit, FILES_MAX);
    for (int set = 0; set < SET_COUNT; set++) {
        if (sets[set] && !can_write(sets[set], (limit + 7) / 8)) {
            return -EFAULT;
        }
    }
    PollWait wait = {
        .thread = current, .entries = allocate(limit * sizeof(struct pollfd)), .is_select = true};
    for (int fd = 0; fd < limit; fd++) {
        short events = 0;
        for (int set = 0; set < SET_COUNT; set++) {
            events |= is_in_set(sets[set], fd) ? events_of_set[set] : 0;
        }
        if (events) {
            wait.entries[wait.count++] = (struct pollfd){.fd = fd, .events = events};
        }
    }
    long outcome = await_entries(&wait, until_ns, mask);
    if (outcome >= 0) {
        outcome = reduce_sets(&wait, sets);
    }
    release(wait.entries);
    return outcome;
}

static long sys_select(int limit, u64 *reading, u64 *writing, u64 *urgent, struct timeval *time) {
    if (time && (time->tv_sec < 0 || time->tv_usec < 0)) {
        return -EINVAL;
    }
    u64 *sets[] = {reading, writing, urgent};
    long until_ns = time ? now_ns + from_timeval(time) : NEVER;
    long outcome = select_until(limit, sets, until_ns, NULL);
    if (time && can_write(time, sizeof *time)) {
        *time = to_timeval(time_left_ns(until_ns));
    }
    return outcome;
}

static long sys_pselect(int limit, u64 *reading, u64 *writing, u64 *urgent, struct timespec *time,
                        const u64 **mask) {
    if (!is_valid_time(time)) {
        return -EINVAL;
    }
    u64 *sets[] = {reading, writing, urgent};
    long until_ns = deadline_after(time);
    long outcome = select_until(limit, sets, until_ns, mask ? *mask : NULL);
    if (time && can_write(time, sizeof *time)) {
        *time = to_timespec(time_left_ns(until_ns));
    }
    return outcome;
}

const Call poll_calls[] = {
    CALL(poll, sys_poll),
    CALL(ppoll, sys_ppoll, VALUE, VALUE, IN_OR_NULL(struct timespec), IN_OR_NULL(u64)),
    CALL(select, sys_select, VALUE, VALUE, VALUE, VALUE, IN_OR_NULL(struct timeval)),
    CALL(pselect6, sys_pselect, VALUE, VALUE, VALUE, VALUE, IN_OR_NULL(struct timespec),
         IN_OR_NULL(u64 *)),
    END_OF_CALLS,
};

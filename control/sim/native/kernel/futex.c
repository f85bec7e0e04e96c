/* Futexes. There are no queues: a thread that waits notes the word and its place in the order. */
#include "calls.h"
#include "clocks.h"
#include "memory.h"
#include "signals.h"
#include <linux/futex.h>

#ifndef FUTEX_LOCK_PI2 /* the headers are older than Linux 5.14 */
#define FUTEX_LOCK_PI2 13
#endif

static u64 wait_count;
/* As on real nodes, a power failure stops the disk with the data, and then kills the processes. */
static bool has_lost_power;

static SharedByte shared_word(const u32 *word, bool is_shared) {
    return is_shared ? shared_byte_at(word) : (SharedByte){0, 0};
}

static bool awaits_word(const Thread *thread, const u32 *word, SharedByte shared) {
    if (thread->process == self && thread->futex.word == word) {
        return true;
    }
    return shared.object && thread->futex.shared.object == shared.object &&
           thread->futex.shared.offset == shared.offset;
}

static Thread *longest_waiter(const u32 *word, SharedByte shared, u32 bits) {
    Thread *found = NULL;
    for (int i = 0; i < thread_count; i++) {
        Thread *thread = threads[i];
        if (!thread->futex.word || !awaits_word(thread, word, shared) ||
            !(thread->futex.bits & bits)) {
            continue;
        }
        if (!found || thread->futex.order < found->futex.order) {
            found = thread;
        }
    }
    return found;
}

static long wake_futex(u32 *word, long most, u32 bits, bool is_shared) {
    SharedByte shared = shared_word(word, is_shared);
    long woken = 0;
    for (; woken < most; woken++) {
        Thread *thread = longest_waiter(word, shared, bits);
        if (!thread) {
            break;
        }
        wake(thread, 0);
    }
    return woken;
}

static long requeue_futex(u32 *word, int most_woken, int most_moved, u32 *target, bool is_shared) {
    /* Where a thread of another process has the target is not known. */
    static u32 elsewhere;
    long count = wake_futex(word, most_woken, FUTEX_BITSET_MATCH_ANY, is_shared);
    SharedByte from = shared_word(word, is_shared);
    SharedByte to = shared_word(target, is_shared);
    bool is_same = target == word || (to.object && same_bytes(&from, &to, sizeof to));
    for (int moved = 0; moved < most_moved && !is_same; moved++) {
        Thread *thread = longest_waiter(word, from, FUTEX_BITSET_MATCH_ANY);
        if (!thread) {
            break;
        }
        thread->futex.word = thread->process == self ? target : &elsewhere;
        thread->futex.shared = to;
        if (thread->process != self && !to.object) {
            wake(thread, 0);
        }
        count++;
    }
    return count;
}

static long await_futex(u32 *word, u32 expected, u32 bits, bool is_shared, Deadline deadline) {
    long until_ns = due_at(deadline);
    if (!can_read(word, sizeof *word)) {
        return -EFAULT;
    }
    if (*word != expected) {
        return -EAGAIN;
    }
    if (until_ns <= now_ns) {
        return -ETIMEDOUT;
    }
    if (!deliverable_signals(current)) {
        current->futex.word = word;
        current->futex.bits = bits;
        current->futex.shared = shared_word(word, is_shared);
        current->futex.order = wait_count++;
        current->futex.follows_wall_clock = deadline.is_time_of_day;
        current->yields = 0;
        long outcome = suspend(NULL, NULL, with_slack(until_ns), true);
        if (outcome != -EINTR) {
            return outcome;
        }
        /* Another thread took the signal. A wake may have been missed meanwhile. */
        if (!deliverable_signals(current)) {
            return 0;
        }
    }
    return until_ns == NEVER ? RESTART : -EINTR;
}

/* Return whether the word was as the operation asks, after changing it; or an error. */
static long change_word(u32 *word, u32 encoded) {
    int operand = (int)(encoded << 8) >> 20;
    int other = (int)(encoded << 20) >> 20;
    u32 change = encoded >> 28 & ~FUTEX_OP_OPARG_SHIFT;
    u32 test = encoded >> 24 & 0xf;
    if (!can_write(word, sizeof *word)) {
        return -EFAULT;
    }
    if (encoded >> 28 & FUTEX_OP_OPARG_SHIFT) {
        operand = 1U << (operand & 31);
    }
    int old = *word;
    /* In the order of FUTEX_OP_SET and of FUTEX_OP_CMP_EQ. */
    const u32 values[] = {operand, (u32)old + operand, old | operand, old & ~operand,
                          old ^ operand};
    const bool tests[] = {old == other, old != other,  (old < other),
                          old <= other, (old > other), old >= other};
    if (change >= COUNT(values) || test >= COUNT(tests)) {
        return -ENOSYS;
    }
    *word = values[change];
    return tests[test];
}

static long wake_two(u32 *word, int most, u32 *second, int second_most, u32 encoded,
                     bool is_shared) {
    long holds = change_word(second, encoded);
    if (holds < 0) {
        return holds;
    }
    long woken = wake_futex(word, MAX(most, 1), FUTEX_BITSET_MATCH_ANY, is_shared);
    return woken +
           (holds ? wake_futex(second, MAX(second_most, 1), FUTEX_BITSET_MATCH_ANY, is_shared) : 0);
}

/* ---- locks whose word is the id of their owner; priorities have no effect, so none is inherited
 * ---- */

static long lock_futex(u32 *word, bool is_shared, bool may_wait, Deadline deadline) {
    if (!can_write(word, sizeof *word)) {
        return -EFAULT;
    }
    while (*word & FUTEX_TID_MASK) {
        int owner = *word & FUTEX_TID_MASK;
        if (owner == current->tid || !find_thread(owner)) {
            return owner == current->tid ? -EDEADLK : -ESRCH;
        }
        if (!may_wait) {
            return -EAGAIN;
        }
        *word |= FUTEX_WAITERS;
        long error = await_futex(word, *word, FUTEX_BITSET_MATCH_ANY, is_shared, deadline);
        if (error) {
            return error == -ETIMEDOUT ? error : RESTART_ALWAYS;
        }
    }
    *word |= current->tid;
    return 0;
}

/* All who wait try again, and those who fail say anew that they wait. */
static long unlock_futex(u32 *word, bool is_shared) {
    if (!can_write(word, sizeof *word)) {
        return -EFAULT;
    }
    if ((*word & FUTEX_TID_MASK) != (u32)current->tid) {
        return -EPERM;
    }
    *word = 0;
    wake_futex(word, THREADS_MAX, FUTEX_BITSET_MATCH_ANY, is_shared);
    return 0;
}

/* ---- the call ---- */

static long check_limit(const struct timespec *limit) {
    return limit && !can_read(limit, sizeof *limit) ? -EFAULT : is_valid_time(limit) ? 0 : -EINVAL;
}

static long sys_futex(u32 *word, int operation, u32 value, struct timespec *limit, u32 *target,
                      u32 third) {
    int command = operation & FUTEX_CMD_MASK;
    bool is_shared = !(operation & FUTEX_PRIVATE_FLAG);
    bool has_bits = command == FUTEX_WAIT_BITSET || command == FUTEX_WAKE_BITSET;
    u32 bits = has_bits ? third : FUTEX_BITSET_MATCH_ANY;
    int clock = operation & FUTEX_CLOCK_REALTIME || command == FUTEX_LOCK_PI ? CLOCK_REALTIME
                                                                             : CLOCK_MONOTONIC;
    if ((u64)word % sizeof *word || !bits) {
        return -EINVAL;
    }
    switch (command) {
    case FUTEX_WAKE:
    case FUTEX_WAKE_BITSET:
        return wake_futex(word, MAX((int)value, 1), bits, is_shared);
    case FUTEX_WAIT:
    case FUTEX_WAIT_BITSET: {
        if (check_limit(limit)) {
            return check_limit(limit);
        }
        Deadline deadline =
            has_bits ? deadline_at(clock, limit) : (Deadline){deadline_after(limit), false};
        return await_futex(word, value, bits, is_shared, deadline);
    }
    case FUTEX_CMP_REQUEUE:
    case FUTEX_REQUEUE:
        if (command == FUTEX_CMP_REQUEUE && *word != third) {
            return -EAGAIN;
        }
        return requeue_futex(word, value, (long)limit, target, is_shared);
    case FUTEX_WAKE_OP:
        return wake_two(word, value, target, (long)limit, third, is_shared);
    case FUTEX_LOCK_PI:
    case FUTEX_LOCK_PI2:
        if (check_limit(limit)) {
            return check_limit(limit);
        }
        return lock_futex(word, is_shared, true, deadline_at(clock, limit));
    case FUTEX_TRYLOCK_PI:
        return lock_futex(word, is_shared, false, deadline_at(clock, NULL));
    case FUTEX_UNLOCK_PI:
        return unlock_futex(word, is_shared);
    default:
        return not_simulated(-ENOSYS, "operation", command);
    }
}

/* The lowest bit marks a mutex that inherits priority. */
static struct robust_list *without_mark(struct robust_list *entry) {
    return (struct robust_list *)((u64)entry & ~1UL);
}

static void release_robust_mutex(const Thread *thread, struct robust_list *entry, long offset) {
    u32 *word = (u32 *)((char *)without_mark(entry) + offset);
    if ((u64)word % sizeof *word || !can_read(word, sizeof *word) ||
        (has_lost_power && is_in_data_file(word))) {
        return;
    }
    u32 owner = *word & FUTEX_TID_MASK;
    if (owner == (u32)thread->tid && can_write(word, sizeof *word)) {
        *word = (*word & FUTEX_WAITERS) | FUTEX_OWNER_DIED;
    } else if (owner) {
        return;
    }
    /* If there was no owner, the thread was about to wake a waiter, or was itself the woken one. */
    wake_futex(word, 1, FUTEX_BITSET_MATCH_ANY, true);
}

static void release_robust_mutexes(Thread *thread) {
    struct robust_list_head *head = thread->robust_list;
    if (!head || !can_read(head, sizeof *head)) {
        return;
    }
    struct robust_list *pending = head->list_op_pending; /* it is being locked or unlocked */
    struct robust_list *entry = without_mark(head->list.next);
    for (int i = 0; i < ROBUST_LIST_LIMIT && entry != &head->list; i++) {
        if (!can_read(entry, sizeof *entry)) {
            break;
        }
        if (entry != without_mark(pending)) {
            release_robust_mutex(thread, entry, head->futex_offset);
        }
        entry = without_mark(entry->next);
    }
    if (pending) {
        release_robust_mutex(thread, pending, head->futex_offset);
    }
}

static void release_robust_mutexes_of_process(void) {
    for (int i = 0; i < thread_count; i++) {
        if (threads[i]->process == self) {
            release_robust_mutexes(threads[i]);
        }
    }
}

void abandon_robust_mutexes(bool has_power) {
    has_lost_power = !has_power;
    in_each_process(release_robust_mutexes_of_process);
}

void release_futexes(Thread *thread) {
    release_robust_mutexes(thread);
    if (thread->tid_to_clear && can_write(thread->tid_to_clear, sizeof(u32))) {
        *thread->tid_to_clear = 0;
        wake_futex(thread->tid_to_clear, 1, FUTEX_BITSET_MATCH_ANY, false);
    }
    thread->robust_list = NULL;
    thread->tid_to_clear = NULL;
}

static long sys_set_robust_list(struct robust_list_head *head) {
    current->robust_list = head;
    return 0;
}

static long sys_get_robust_list(int tid, struct robust_list_head **head, u64 *size) {
    Thread *thread = tid ? find_thread(tid) : current;
    if (!thread) {
        return -ESRCH;
    }
    *head = thread->robust_list;
    *size = sizeof **head;
    return 0;
}

static long sys_set_tid_address(u32 *word) {
    current->tid_to_clear = word;
    return current->tid;
}

const Call futex_calls[] = {
    CALL(futex, sys_futex),
    CALL(set_robust_list, sys_set_robust_list),
    CALL(get_robust_list, sys_get_robust_list, VALUE, OUT(void *), OUT(u64)),
    CALL(set_tid_address, sys_set_tid_address),
    END_OF_CALLS,
};

/* Futexes. There are no queues: a thread that waits notes the word and its place in the order. */
#include "calls.h"
#include "clocks.h"
#include "signals.h"
#include <linux/futex.h>

static u64 wait_count;

static Thread *longest_waiter(u32 *word, u32 bits) {
    Thread *found = NULL;
    for (int i = 0; i < thread_count; i++) {
        Thread *thread = threads[i];
        if (thread->futex.word != word || thread->process != self || !(thread->futex.bits & bits)) {
            continue;
        }
        if (!found || thread->futex.order < found->futex.order) {
            found = thread;
        }
    }
    return found;
}

/* Another process may have the word at another address, but at the same place in its page. All
 * that may be meant are woken: a futex is allowed to wake for no reason. */
static long wake_other_processes(u32 *word) {
    long woken = 0;
    for (int i = 0; i < thread_count; i++) {
        Thread *thread = threads[i];
        if (thread->process != self && thread->futex.word && thread->futex.is_shared &&
            ((u64)thread->futex.word - (u64)word) % PAGE_BYTES == 0) {
            wake(thread, 0);
            woken++;
        }
    }
    return woken;
}

static long wake_futex(u32 *word, long most, u32 bits, bool is_shared) {
    long woken = 0;
    for (; woken < most; woken++) {
        Thread *thread = longest_waiter(word, bits);
        if (!thread) {
            break;
        }
        wake(thread, 0);
    }
    if (is_shared) {
        woken += wake_other_processes(word);
    }
    return MIN(woken, most);
}

static long requeue_futex(u32 *word, int most_woken, int most_moved, u32 *target, bool is_shared) {
    long count = wake_futex(word, most_woken, FUTEX_BITSET_MATCH_ANY, is_shared);
    for (int moved = 0; moved < most_moved && target != word; moved++) {
        Thread *thread = longest_waiter(word, FUTEX_BITSET_MATCH_ANY);
        if (!thread) {
            break;
        }
        thread->futex.word = target;
        count++;
    }
    return count;
}

static long await_futex(u32 *word, u32 expected, u32 bits, bool is_shared, long until_ns) {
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
        current->futex.is_shared = is_shared;
        current->futex.order = wait_count++;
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

static long lock_futex(u32 *word, bool is_shared, bool may_wait, long until_ns) {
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
        long error = await_futex(word, *word, FUTEX_BITSET_MATCH_ANY, is_shared, until_ns);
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
        int clock = operation & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
        long until_ns = has_bits && limit ? deadline_at(clock, limit) : deadline_after(limit);
        return await_futex(word, value, bits, is_shared, until_ns);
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
        if (check_limit(limit)) {
            return check_limit(limit);
        }
        return lock_futex(word, is_shared, true,
                          limit ? deadline_at(CLOCK_REALTIME, limit) : NEVER);
    case FUTEX_TRYLOCK_PI:
        return lock_futex(word, is_shared, false, NEVER);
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

static void release_robust_mutexes(Thread *thread) {
    struct robust_list_head *head = thread->robust_list;
    if (!head || !can_read(head, sizeof *head)) {
        return;
    }
    struct robust_list *entry = without_mark(head->list.next);
    for (int i = 0; i < ROBUST_LIST_LIMIT && entry != &head->list; i++) {
        u32 *word = (u32 *)((char *)entry + head->futex_offset);
        if (!can_read(entry, sizeof *entry) || !can_write(word, sizeof *word)) {
            return;
        }
        if ((*word & FUTEX_TID_MASK) == (u32)thread->tid) {
            *word = (*word & FUTEX_WAITERS) | FUTEX_OWNER_DIED;
            wake_futex(word, 1, FUTEX_BITSET_MATCH_ANY, true);
        }
        entry = without_mark(entry->next);
    }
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

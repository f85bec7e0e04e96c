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
        if (limit && !can_read(limit, sizeof *limit)) {
            return -EFAULT;
        }
        if (!is_valid_time(limit)) {
            return -EINVAL;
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
    default:
        return not_simulated(-ENOSYS, "operation", command);
    }
}

static void release_robust_mutexes(Thread *thread) {
    struct robust_list_head *head = thread->robust_list;
    if (!head || !can_read(head, sizeof *head)) {
        return;
    }
    struct robust_list *entry = head->list.next;
    for (int i = 0; i < ROBUST_LIST_LIMIT && entry != &head->list; i++) {
        u32 *word = (u32 *)((char *)entry + head->futex_offset);
        if (!can_read(entry, sizeof *entry) || !can_write(word, sizeof *word)) {
            return;
        }
        if ((*word & FUTEX_TID_MASK) == (u32)thread->tid) {
            *word = (*word & FUTEX_WAITERS) | FUTEX_OWNER_DIED;
            wake_futex(word, 1, FUTEX_BITSET_MATCH_ANY, true);
        }
        entry = entry->next;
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

static long sys_set_tid_address(u32 *word) {
    current->tid_to_clear = word;
    return current->tid;
}

const Call futex_calls[] = {
    CALL(futex, sys_futex),
    CALL(set_robust_list, sys_set_robust_list),
    CALL(set_tid_address, sys_set_tid_address),
    END_OF_CALLS,
};

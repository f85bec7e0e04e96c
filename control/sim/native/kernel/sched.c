/* Cores and priorities. Only the seed schedules, so they have no effect. */
#include "sched.h"
#include "calls.h"
#include <sched.h>

#define REAL_TIME_PRIORITY_MAX 99

/* Of the threads whose nice value is not 0. The place of one that has ended is used again. */
static struct {
    int tid;
    int value;
} nices[THREADS_MAX];
static int nice_count;

static long sys_sched_getaffinity(UNUSED int tid, u32 size, u64 *cores) {
    if (!size || size % sizeof *cores) {
        return -EINVAL;
    }
    *cores = setup.cores < 64 ? (1UL << setup.cores) - 1 : UINT64_MAX;
    return sizeof *cores;
}

static long sys_getcpu(u32 *core, u32 *memory_node) {
    if (core) {
        *core = 0;
    }
    if (memory_node) {
        *memory_node = 0;
    }
    return 0;
}

static long sys_sched_getparam(UNUSED int tid, struct sched_param *parameters) {
    parameters->sched_priority = 0;
    return 0;
}

static bool is_real_time(int policy) {
    return policy == SCHED_FIFO || policy == SCHED_RR;
}

static long sys_sched_setscheduler(UNUSED int tid, int policy) {
    return is_real_time(policy) ? -EPERM : 0;
}

static long sys_sched_get_priority_max(int policy) {
    return is_real_time(policy) ? REAL_TIME_PRIORITY_MAX : 0;
}

static long sys_sched_get_priority_min(int policy) {
    return is_real_time(policy);
}

/* ---- nice values ---- */

long nice_of(int tid) {
    for (int i = 0; i < nice_count; i++) {
        if (nices[i].tid == tid) {
            return nices[i].value;
        }
    }
    return 0;
}

static void set_nice(int tid, int value) {
    if (value == nice_of(tid)) {
        return;
    }
    bool is_known = nice_of(tid);
    int at = 0;
    while (at < nice_count &&
           (is_known ? nices[at].tid != tid : find_thread(nices[at].tid) != NULL)) {
        at++;
    }
    nice_count = MAX(nice_count, at + 1);
    nices[at].tid = tid;
    nices[at].value = value;
}

void inherit_nice(int tid) {
    set_nice(tid, nice_of(current->tid));
}

static bool is_meant(const Thread *thread, int which, int who) {
    if (which == PRIO_PROCESS) {
        return thread->tid == (who ? who : current->tid);
    }
    return which == PRIO_PGRP ? is_selected(thread->process, -who, self)
                              : !who || (u32)who == thread->process->ids.user[REAL];
}

static long sys_getpriority(u32 which, int who) {
    long highest = which > PRIO_USER ? -EINVAL : -ESRCH;
    for (int i = 0; i < thread_count && which <= PRIO_USER; i++) {
        if (is_meant(threads[i], which, who)) {
            highest = MAX(highest, NICE_OFFSET - nice_of(threads[i]->tid));
        }
    }
    return highest;
}

/* Without privileges a priority can only fall. */
static long sys_setpriority(u32 which, int who, int value) {
    long highest = sys_getpriority(which, who);
    long error = MIN(highest, 0);
    value = MIN(value, NICE_OFFSET - 1);
    for (int i = 0; i < thread_count && highest > 0; i++) {
        if (!is_meant(threads[i], which, who)) {
            continue;
        }
        if (value < nice_of(threads[i]->tid)) {
            error = -EACCES;
        } else {
            set_nice(threads[i]->tid, value);
        }
    }
    return error;
}

const Call priority_calls[] = {
    CALL(sched_getaffinity, sys_sched_getaffinity, VALUE, VALUE, OUT(u64)),
    CALL(sched_setaffinity, succeed),
    CALL(getcpu, sys_getcpu, OUT_OR_NULL(u32), OUT_OR_NULL(u32)),
    CALL(sched_getparam, sys_sched_getparam, VALUE, OUT(struct sched_param)),
    CALL(sched_getscheduler, succeed), /* 0 is SCHED_OTHER */
    CALL(sched_setscheduler, sys_sched_setscheduler),
    CALL(sched_get_priority_max, sys_sched_get_priority_max),
    CALL(sched_get_priority_min, sys_sched_get_priority_min),
    CALL(ioprio_set, succeed),
    CALL(getpriority, sys_getpriority),
    CALL(setpriority, sys_setpriority),
    END_OF_CALLS,
};

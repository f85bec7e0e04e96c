/* The scheduler.
 *
 * Threads are coroutines on the one real thread of their process, each with a kernel stack, so a
 * call that waits is plain C. The seed picks the next one. If that belongs to another process, this
 * one passes the baton and sleeps on a real futex.
 *
 * Invariants: exactly one real process holds the baton, and only it touches shared memory. A thread
 * loses its core only inside the kernel, at a point that the program and the seed determine. Time
 * moves only by calls, by labrys, or by skipping a wait that is too short to be worth a turn. */
#include "calls.h"
#include "clocks.h"
#include "files.h"
#include "memory.h"
#include "races.h"
#include "signals.h"
#include "watch.h"
#include <linux/futex.h>

#define SLICE_CALLS 400
/* A node that never waits ends its turn when it is so much further ahead than it may sleep. */
#define BUSY_TURN_NS MS
/* A stall is the longest one, halved fewer times than this. */
#define STALL_HALVINGS 6
/* Stalls then take at most a quarter of the time, so that they do not crowd out the delays. */
#define STALL_SPACING_WITH_RACES 4
/* Where Linux continues when it has given out the highest id. */
#define PID_AFTER_WRAP 300
#define YIELD_DOUBLINGS_MAX 10
/* The allowance of polls in vain; ../../own/guest/threads.py explains it. Short sleeps need none
 * here, since several of them share a turn. */
#define POLLS_AT_FIRST 10000
#define POLLS_FOR_NEWS 20
#define POLLS_AFTER_DOZE 8
#define DOZE_NS (4 * MS) /* labrys wakes a node one more late */

_Static_assert(offsetof(Thread, stack_top) == 144, "entry.S has this offset");

Thread *current;
PRIVATE Process *self;
Thread *threads[THREADS_MAX];
int thread_count;
bool has_news;

static PRIVATE u64 scheduler_sp;
static int last_tid;
static Thread *ended_thread; /* its stack is in use until the scheduler runs */
static void (*errand)(void); /* if set, a process that gets the baton calls this and returns it */
static Process *errand_sender;
static long next_stall_ns;
static long polls_left = POLLS_AT_FIRST;

static int new_tid(void) {
    int tid = last_tid ? last_tid + 1 : setup.first_pid;
    while (tid >= PID_MAX || find_thread(tid) || find_process(tid)) {
        tid = tid >= PID_MAX ? PID_AFTER_WRAP : tid + 1;
    }
    return last_tid = tid;
}

Thread *new_thread(Process *process, void (*start)(void)) {
    if (thread_count == THREADS_MAX) {
        give_up("starts more than %d threads", (long)THREADS_MAX);
    }
    Thread *thread = memset(allocate(sizeof *thread), 0, offsetof(Thread, stack));
    thread->tid = new_tid();
    thread->process = process;
    threads[thread_count++] = thread;
    thread->signal_stack.ss_flags = SS_DISABLE;
    thread->stack_top = (u64)(thread->stack + KERNEL_STACK_BYTES) & -VECTOR_ALIGNMENT;
    /* As if it had called `switch_stacks`, which then returns to `start`. */
    u64 *return_address = (u64 *)thread->stack_top - 2;
    *return_address = (u64)start;
    thread->kernel_sp = (u64)(return_address - SWITCH_SAVES);
    save_vectors(thread->vectors);
    return thread;
}

Thread *find_thread(int tid) {
    for (int i = 0; i < thread_count; i++) {
        if (threads[i]->tid == tid) {
            return threads[i];
        }
    }
    return NULL;
}

void remove_thread(Thread *thread) {
    for (int i = 0; i < thread_count; i++) {
        if (threads[i] == thread) {
            threads[i] = threads[--thread_count];
        }
    }
    release_futexes(thread);
    drop_held_file(thread);
    if (thread == current) {
        ended_thread = thread;
    } else {
        release(thread);
    }
}

void wake(Thread *thread, long outcome) {
    thread->waits = false;
    thread->futex.word = NULL;
    thread->outcome = outcome;
}

static void wake_if_due(Thread *thread) {
    if (has_news && thread->condition && thread->condition(thread->argument)) {
        wake(thread, 0);
    } else if (has_news && thread->is_interruptible && deliverable_signals(thread)) {
        wake(thread, -EINTR);
    } else if (unless_held(thread->until_ns) <= now_ns) {
        wake(thread, -ETIMEDOUT);
    }
}

static Thread *pick_thread(void) {
    static Thread *ready[THREADS_MAX];
    for (;;) {
        while (now_ns - told_ns > setup.ahead_ns + BUSY_TURN_NS) {
            end_turn(now_ns);
        }
        long until_ns = fire_timers();
        int ready_count = 0;
        for (int i = 0; i < thread_count; i++) {
            Thread *thread = threads[i];
            if (thread->waits) {
                wake_if_due(thread);
            }
            if (thread->waits) {
                until_ns = MIN(until_ns, unless_held(thread->until_ns));
            } else {
                ready[ready_count++] = thread;
            }
        }
        has_news = false;
        if (ready_count) {
            return ready[ready_count > 1 ? draw(FOR_SCHEDULE) % ready_count : 0];
        }
        if (setup.races && begin_next_step()) {
            continue;
        }
        /* Go's monitor thread sleeps 20 microseconds at a time; each would be a turn. */
        if (until_ns - told_ns <= setup.ahead_ns) {
            now_ns = until_ns;
        } else {
            end_turn(until_ns);
        }
    }
}

static void take_baton(void) {
    /* The holder may be killed together with labrys, and then ends no other process. */
    static const struct timespec patience = {.tv_sec = 1};
    while (!__atomic_exchange_n(&self->baton, 0, __ATOMIC_ACQUIRE)) {
        if (HOST(futex, &self->baton, FUTEX_WAIT, 0, &patience) == -ETIMEDOUT) {
            end_node_if_abandoned();
        }
    }
    catch_up_with_flushes();
}

void give_baton(Process *next) {
    __atomic_store_n(&next->baton, 1, __ATOMIC_RELEASE);
    HOST(futex, &next->baton, FUTEX_WAKE, 1);
}

void await_baton(void) {
    for (take_baton(); errand; take_baton()) {
        errand();
        give_baton(errand_sender);
    }
}

void in_each_process(void (*function)(void)) {
    errand = function;
    errand_sender = self;
    for (Process *process = processes; process; process = process->next) {
        if (process == self) {
            function();
        } else if (!process->is_zombie && process->real_pid > 0) {
            give_baton(process);
            take_baton();
        }
    }
    errand = NULL;
}

static void pass_baton(Process *next) {
    bool has_ended = self->is_zombie;
    give_baton(next);
    if (has_ended) {
        HOST(exit_group, 0);
    }
    await_baton();
}

void run_threads(void) {
    for (;;) {
        set_thread_pointer(current->thread_pointer);
        load_vectors(current->vectors);
        current->slice_left = SLICE_CALLS;
        switch_stacks(&scheduler_sp, current->kernel_sp);
        Thread *ended = ended_thread;
        ended_thread = NULL;
        current = pick_thread();
        if (ended) {
            release(ended);
        }
        if (current->process != self) {
            pass_baton(current->process);
        }
    }
}

void reschedule(void) {
    save_vectors(current->vectors);
    switch_stacks(&current->kernel_sp, scheduler_sp);
}

long suspend(Condition *condition, void *argument, long until_ns, bool is_interruptible) {
    current->waits = true;
    current->condition = condition;
    current->argument = argument;
    current->until_ns = until_ns;
    current->is_interruptible = is_interruptible;
    reschedule();
    return current->outcome;
}

void note_work(void) {
    polls_left += POLLS_FOR_NEWS;
}

void note_event_loop_waits(void) {
    polls_left = MAX(polls_left, POLLS_AT_FIRST);
}

/* A condition is asked only if there are news. */
static bool is_any_news(UNUSED void *argument) {
    return true;
}

static void count_poll_in_vain(void) {
    if (--polls_left < 0 && !deliverable_signals(current)) {
        bool has_woken_early = suspend(is_any_news, NULL, now_ns + DOZE_NS, true) != -ETIMEDOUT;
        polls_left = MAX(polls_left, has_woken_early ? POLLS_FOR_NEWS : POLLS_AFTER_DOZE);
    }
}

long await(Condition *condition, void *argument, long until_ns) {
    for (bool has_waited = false;; has_waited = true) {
        if (condition && condition(argument)) {
            return 0;
        }
        if (unless_held(until_ns) <= now_ns) {
            if (!has_waited) {
                count_poll_in_vain();
            }
            return -ETIMEDOUT;
        }
        if (deliverable_signals(current)) {
            return -EINTR;
        }
        current->yields = 0;
        note_work();
        /* With its slack, a deadline that is held back may be due, and end each wait at once. */
        bool is_held = unless_held(until_ns) != until_ns;
        suspend(condition, argument, is_held ? until_ns : with_slack(until_ns), true);
    }
}

long count_threads(const Process *process) {
    long count = 0;
    for (int i = 0; i < thread_count; i++) {
        count += threads[i]->process == process;
    }
    return count;
}

/* Before each call: maybe another thread runs first, or this one loses its core for a while. */
void maybe_preempt(void) {
    watch_call();
    if (setup.races) {
        maybe_delay_call();
    }
    u64 chance = draw(FOR_SCHEDULE);
    u32 for_stall = chance;
    u32 for_rest = chance >> 32;
    current->slice_left--;
    if (setup.stall && for_stall % setup.stall == 0 && now_ns >= next_stall_ns) {
        long stall_ns = setup.stall_ns >> for_rest % STALL_HALVINGS;
        next_stall_ns = now_ns + stall_ns * (setup.races ? STALL_SPACING_WITH_RACES : 1);
        suspend(NULL, NULL, now_ns + stall_ns, false);
    } else if (current->slice_left < 0 || (setup.preempt && for_rest % setup.preempt == 0)) {
        reschedule();
    }
}

/* Whoever yields in a loop waits for a thread that may sleep: each round takes longer. */
static long sys_sched_yield(void) {
    suspend(NULL, NULL, now_ns + (US << MIN(current->yields / 2, YIELD_DOUBLINGS_MAX)), false);
    current->yields++;
    return 0;
}

const Call thread_calls[] = {
    CALL(sched_yield, sys_sched_yield),
    END_OF_CALLS,
};

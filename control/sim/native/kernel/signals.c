/* The program's signals are simulated. One arrives only when a call returns, or at an instruction
 * that faults, so the place does not depend on the host. */
#include "signals.h"
#include "calls.h"
#include "clocks.h"
#include "container.h"

#define IGNORED_BY_DEFAULT \
    (SIGNAL_BIT(SIGCHLD) | SIGNAL_BIT(SIGURG) | SIGNAL_BIT(SIGWINCH) | SIGNAL_BIT(SIGCONT))
#define STOP_SIGNALS \
    (SIGNAL_BIT(SIGSTOP) | SIGNAL_BIT(SIGTSTP) | SIGNAL_BIT(SIGTTIN) | SIGNAL_BIT(SIGTTOU))
#define UNBLOCKABLE (SIGNAL_BIT(SIGKILL) | SIGNAL_BIT(SIGSTOP))
#define FIRST_QUEUED_SIGNAL 32
#define SIGNAL_STACK_BYTES_MIN 2048
#define STACK_ALIGNMENT 16

u64 pending_signals(const Thread *thread) {
    return thread->pending | thread->process->pending;
}

/* As in Linux, a signal for the process is left to its first thread, unless that blocks it. */
u64 deliverable_signals(const Thread *thread) {
    u64 signals = pending_signals(thread) & ~(thread->mask & ~UNBLOCKABLE);
    const Thread *first = signals ? find_thread(thread->process->pid) : NULL;
    return first && first != thread ? signals & (thread->pending | first->mask | UNBLOCKABLE)
                                    : signals;
}

static int lowest_signal(u64 set) {
    return __builtin_ctzl(set) + 1;
}

/* Process 1 gets only the signals that it handles. */
static bool is_ignored(const Process *process, int signal) {
    u64 handler = process->actions[signal].handler;
    return handler == HANDLER_IGNORE ||
           (handler == HANDLER_DEFAULT &&
            (SIGNAL_BIT(signal) & IGNORED_BY_DEFAULT || process->pid == INIT_PID));
}

/* ---- what is pending ---- */

/* One for each bit of `pending` in a thread or a process, and more for signals that queue. */
typedef struct Pending {
    struct Pending *next;
    int pid;
    int tid; /* 0: for any thread */
    siginfo_t info;
} Pending;

static Pending *first_pending;

/* Return where the oldest such signal is linked; the end of the list if there is none. */
static Pending **find_pending(int pid, int tid, int signal) {
    Pending **at = &first_pending;
    while (*at && ((*at)->pid != pid || (*at)->tid != tid || (*at)->info.si_signo != signal)) {
        at = &(*at)->next;
    }
    return at;
}

static void remove_pending(Pending **at) {
    Pending *pending = *at;
    *at = pending->next;
    release(pending);
}

static void forget_signals_of_ended(void) {
    for (Pending **at = &first_pending; *at;) {
        if ((*at)->tid ? !find_thread((*at)->tid) : !find_process((*at)->pid)) {
            remove_pending(at);
        } else {
            at = &(*at)->next;
        }
    }
}

void queue_signal(Process *process, Thread *thread, const siginfo_t *info) {
    int signal = info->si_signo;
    Thread *taker = thread ? thread : find_thread(process->pid);
    bool is_blocked = taker && taker->mask & SIGNAL_BIT(signal);
    if (process->is_zombie || (is_ignored(process, signal) && !is_blocked)) {
        return;
    }
    u64 *set = thread ? &thread->pending : &process->pending;
    if (!(*set & SIGNAL_BIT(signal)) || signal >= FIRST_QUEUED_SIGNAL ||
        info->si_code == SI_TIMER) {
        forget_signals_of_ended();
        Pending pending = {NULL, process->pid, thread ? thread->tid : 0, *info};
        *find_pending(0, 0, 0) = copy_of(&pending, sizeof pending);
    }
    *set |= SIGNAL_BIT(signal);
    note_signal(signal);
    has_news = true;
}

void post_signal(Process *process, Thread *thread, int signal, Cause cause) {
    siginfo_t info;
    memset(&info, 0, sizeof info);
    info.si_signo = signal;
    info.si_code = cause.code;
    info.si_pid = cause.pid;
    info.si_uid = cause.pid ? user_of(cause.pid) : 0;
    info.si_status = cause.status;
    queue_signal(process, thread, &info);
}

siginfo_t *signal_of_timer(const Process *process, int timer) {
    for (Pending *each = first_pending; each; each = each->next) {
        if (each->pid == process->pid && each->info.si_code == SI_TIMER &&
            each->info.si_timerid == timer) {
            return &each->info;
        }
    }
    return NULL;
}

int take_signal(u64 among, siginfo_t *info) {
    int signal = lowest_signal(among);
    int tid = current->pending & SIGNAL_BIT(signal) ? current->tid : 0;
    Pending **at = find_pending(self->pid, tid, signal);
    memset(info, 0, sizeof *info);
    info->si_signo = signal;
    if (*at) { /* not if exec has given the thread another id */
        *info = (*at)->info;
        remove_pending(at);
    }
    if (!*find_pending(self->pid, tid, signal)) {
        *(tid ? &current->pending : &self->pending) &= ~SIGNAL_BIT(signal);
    }
    return signal;
}

/* ---- delivery ---- */

static bool is_on_signal_stack(void) {
    return current->registers.rsp - (u64)current->signal_stack.ss_sp <
           current->signal_stack.ss_size;
}

static SignalFrame *push_frame(const Action *action, const siginfo_t *info) {
    u64 top = current->registers.rsp - RED_ZONE_BYTES;
    if (action->flags & SA_ONSTACK && current->signal_stack.ss_size && !is_on_signal_stack()) {
        top = (u64)current->signal_stack.ss_sp + current->signal_stack.ss_size;
    }
    u8 *vectors = (u8 *)((top - VECTOR_BYTES) & -VECTOR_ALIGNMENT);
    /* Aligned as after a `call`: the restorer is the return address. */
    u64 start = (((u64)vectors - sizeof(SignalFrame)) & -STACK_ALIGNMENT) - sizeof(u64);
    if (!can_write((void *)start, top - start)) {
        end_process(SIGSEGV);
    }
    save_vectors(memset(vectors, 0, VECTOR_BYTES));
    SignalFrame *frame = (SignalFrame *)start;
    *frame = (SignalFrame){
        .restorer = action->restorer,
        .stack = current->signal_stack,
        .registers = current->registers,
        .segments = CODE_SEGMENT,
        .vectors = vectors,
        .mask = current->has_mask_after_call ? current->mask_after_call : current->mask,
        .info = *info,
    };
    current->has_mask_after_call = false;
    return frame;
}

SignalFrame *enter_handler(const siginfo_t *info) {
    int signal = info->si_signo;
    Action *action = &self->actions[signal];
    if (action->handler == HANDLER_DEFAULT && SIGNAL_BIT(signal) & STOP_SIGNALS) {
        give_up("stops a process with signal %d", (long)signal);
    }
    if (action->handler == HANDLER_DEFAULT || action->handler == HANDLER_IGNORE) {
        end_process(signal);
    }
    SignalFrame *frame = push_frame(action, info);
    reset_vectors();
    current->mask |= action->mask | (action->flags & SA_NODEFER ? 0 : SIGNAL_BIT(signal));
    Registers *registers = &current->registers;
    registers->rsp = (u64)frame;
    registers->rip = action->handler;
    registers->rdi = signal;
    registers->rsi = (u64)&frame->info;
    registers->rdx = (u64)&frame->context_flags;
    registers->rax = 0;
    registers->flags = FIXED_FLAGS;
    if (action->flags & SA_RESETHAND) {
        action->handler = HANDLER_DEFAULT;
    }
    return frame;
}

bool next_signal_restarts(void) {
    u64 signals = deliverable_signals(current);
    if (!signals) {
        return true;
    }
    int signal = lowest_signal(signals);
    return is_ignored(self, signal) || self->actions[signal].flags & SA_RESTART;
}

void return_to_program(void) {
    for (;;) {
        u64 signals = deliverable_signals(current);
        if (signals) {
            siginfo_t info;
            if (!is_ignored(self, take_signal(signals, &info))) {
                enter_handler(&info);
            }
        } else if (current->has_mask_after_call) {
            current->mask = current->mask_after_call;
            current->has_mask_after_call = false;
        } else {
            leave_kernel(&current->registers);
        }
    }
}

static long sys_rt_sigreturn(void) {
    SignalFrame *frame = (SignalFrame *)(current->registers.rsp - sizeof(u64));
    current->registers = frame->registers;
    clean_flags(&current->registers);
    current->mask = frame->mask;
    load_vectors(frame->vectors);
    return_to_program();
}

/* ---- actions and masks ---- */

static void discard_signal(int signal) {
    for (Pending **at = &first_pending; *at;) {
        if ((*at)->pid == self->pid && (*at)->info.si_signo == signal) {
            remove_pending(at);
        } else {
            at = &(*at)->next;
        }
    }
    self->pending &= ~SIGNAL_BIT(signal);
    for (int i = 0; i < thread_count; i++) {
        if (threads[i]->process == self) {
            threads[i]->pending &= ~SIGNAL_BIT(signal);
        }
    }
}

static long sys_rt_sigaction(int signal, const Action *action, Action *old) {
    if (signal < 1 || signal > SIGNAL_MAX || (action && SIGNAL_BIT(signal) & UNBLOCKABLE)) {
        return -EINVAL;
    }
    Action before = self->actions[signal];
    if (action) {
        self->actions[signal] = *action;
        if (is_ignored(self, signal)) {
            discard_signal(signal);
        }
    }
    if (old) {
        *old = before;
    }
    return 0;
}

static long sys_rt_sigprocmask(int how, const u64 *set, u64 *old) {
    u64 before = current->mask;
    if (set) {
        if (how == SIG_BLOCK) {
            current->mask |= *set;
        } else if (how == SIG_UNBLOCK) {
            current->mask &= ~*set;
        } else if (how == SIG_SETMASK) {
            current->mask = *set;
        } else {
            return -EINVAL;
        }
        current->mask &= ~UNBLOCKABLE;
    }
    if (old) {
        *old = before;
    }
    return 0;
}

static long sys_sigaltstack(const stack_t *stack, stack_t *old) {
    stack_t before = current->signal_stack;
    before.ss_flags |= is_on_signal_stack() ? SS_ONSTACK : 0;
    if (stack) {
        if (is_on_signal_stack()) {
            return -EPERM;
        }
        if (stack->ss_flags & ~(SS_DISABLE | SS_ONSTACK)) {
            return not_simulated(-EINVAL, "flags", (u32)stack->ss_flags);
        }
        if (stack->ss_flags & SS_DISABLE) {
            current->signal_stack = (stack_t){.ss_flags = SS_DISABLE};
        } else if (stack->ss_size < SIGNAL_STACK_BYTES_MIN) {
            return -ENOMEM;
        } else {
            current->signal_stack = (stack_t){.ss_sp = stack->ss_sp, .ss_size = stack->ss_size};
        }
    }
    if (old) {
        *old = before;
    }
    return 0;
}

void mask_during_call(const u64 *mask) {
    if (!mask) {
        return;
    }
    current->mask_after_call = current->mask;
    current->has_mask_after_call = true;
    current->mask = *mask;
}

/* ---- waiting ---- */

static long sys_rt_sigpending(u64 *set) {
    *set = pending_signals(current) & current->mask;
    return 0;
}

static long sys_pause(void) {
    return await(NULL, NULL, NEVER);
}

static long sys_rt_sigsuspend(const u64 *mask) {
    mask_during_call(mask);
    return sys_pause();
}

typedef struct {
    Thread *thread;
    u64 set;
} SignalWait;

static bool has_awaited_signal(void *argument) {
    SignalWait *wait = argument;
    return pending_signals(wait->thread) & wait->set;
}

static long sys_rt_sigtimedwait(const u64 *set, siginfo_t *info, const struct timespec *limit) {
    if (!is_valid_time(limit)) {
        return -EINVAL;
    }
    SignalWait wait = {current, *set & ~UNBLOCKABLE};
    long outcome = await(has_awaited_signal, &wait, deadline_after(limit));
    if (outcome) {
        return outcome == -ETIMEDOUT ? -EAGAIN : outcome;
    }
    siginfo_t unwanted;
    return take_signal(pending_signals(current) & wait.set, info ? info : &unwanted);
}

/* ---- sending ---- */

static long send_signal(Process *process, Thread *thread, int signal) {
    if (signal < 0 || signal > SIGNAL_MAX) {
        return -EINVAL;
    }
    if (!signal) {
        return 0;
    }
    if (signal == SIGABRT && thread == current && is_ignored(self, signal)) {
        self->has_raised_abort = true;
    }
    if (process != self && (signal == SIGKILL || signal == SIGABRT)) {
        request("killed_process", "");
    }
    post_signal(process, thread, signal,
                (Cause){.code = thread ? SI_TKILL : SI_USER, .pid = self->pid});
    return 0;
}

static long sys_kill(int pid, int signal) {
    long outcome = -ESRCH;
    for (Process *process = processes; process; process = process->next) {
        if (is_selected(process, pid, self) &&
            !(pid == -1 && (process == self || process->pid == INIT_PID))) {
            outcome = send_signal(process, NULL, signal);
        }
    }
    return outcome;
}

static long sys_tkill(int tid, int signal) {
    Thread *thread = find_thread(tid);
    return thread ? send_signal(thread->process, thread, signal) : -ESRCH;
}

static long sys_tgkill(int pid, int tid, int signal) {
    Thread *thread = find_thread(tid);
    return thread && thread->process->pid == pid ? sys_tkill(tid, signal) : -ESRCH;
}

static long send_with_info(Process *process, Thread *thread, u32 signal, siginfo_t info) {
    if (signal > SIGNAL_MAX) {
        return -EINVAL;
    }
    if (process != self && (info.si_code >= 0 || info.si_code == SI_TKILL)) {
        return -EPERM; /* nobody may pose as the kernel */
    }
    info.si_signo = signal;
    if (signal) {
        queue_signal(process, thread, &info);
    }
    return 0;
}

static long sys_rt_sigqueueinfo(int pid, int signal, const siginfo_t *info) {
    Process *process = pid > 0 ? find_process(pid) : NULL;
    return process ? send_with_info(process, NULL, signal, *info) : -ESRCH;
}

static long sys_rt_tgsigqueueinfo(int pid, int tid, int signal, const siginfo_t *info) {
    Thread *thread = find_thread(tid);
    return thread && thread->process->pid == pid
               ? send_with_info(thread->process, thread, signal, *info)
               : -ESRCH;
}

const Call signal_calls[] = {
    CALL(rt_sigaction, sys_rt_sigaction, VALUE, IN_OR_NULL(Action), OUT_OR_NULL(Action)),
    CALL(rt_sigprocmask, sys_rt_sigprocmask, VALUE, IN_OR_NULL(u64), OUT_OR_NULL(u64)),
    CALL(sigaltstack, sys_sigaltstack, IN_OR_NULL(stack_t), OUT_OR_NULL(stack_t)),
    CALL(rt_sigreturn, sys_rt_sigreturn),
    CALL(rt_sigpending, sys_rt_sigpending, OUT(u64)),
    CALL(rt_sigsuspend, sys_rt_sigsuspend, IN(u64)),
    CALL(rt_sigtimedwait, sys_rt_sigtimedwait, IN(u64), OUT_OR_NULL(siginfo_t),
         IN_OR_NULL(struct timespec)),
    CALL(pause, sys_pause),
    CALL(kill, sys_kill),
    CALL(tkill, sys_tkill),
    CALL(tgkill, sys_tgkill),
    CALL(rt_sigqueueinfo, sys_rt_sigqueueinfo, VALUE, VALUE, IN(siginfo_t)),
    CALL(rt_tgsigqueueinfo, sys_rt_tgsigqueueinfo, VALUE, VALUE, VALUE, IN(siginfo_t)),
    END_OF_CALLS,
};

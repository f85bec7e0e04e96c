/* Ending threads and processes, and waiting for that. The node ends with its first process. */
#include "calls.h"
#include "container.h"
#include "memory.h"
#include "path_resolution.h"
#include "signals.h"
#include <sys/wait.h>

void remove_other_threads(void) {
    for (int i = thread_count - 1; i >= 0; i--) {
        if (threads[i]->process == self && threads[i] != current) {
            remove_thread(threads[i]);
        }
    }
}

static NORETURN void end_thread(void) {
    remove_thread(current);
    for (;;) {
        reschedule();
    }
}

static Cause cause_of_end(const Process *process) {
    if (WIFEXITED(process->status)) {
        return (Cause){CLD_EXITED, process->pid, WEXITSTATUS(process->status)};
    }
    return (Cause){CLD_KILLED, process->pid, WTERMSIG(process->status)};
}

/* Forget the ended processes for which no parent will wait. This one is still in use. */
static void reap_orphans(void) {
    for (Process **at = &processes; *at;) {
        Process *process = *at;
        if (process->is_zombie && !process->parent) {
            *at = process->next;
            forget_start(process);
            if (process != self) {
                release(process);
            }
        } else {
            at = &process->next;
        }
    }
}

static void tell_relatives(void) {
    for (Process *child = processes; child; child = child->next) {
        if (child->parent != self) {
            continue;
        }
        child->parent = find_process(INIT_PID);
        if (child->parent && child->is_zombie) {
            post_signal(child->parent, NULL, SIGCHLD, cause_of_end(child));
        }
        if (child->parent_death_signal) {
            post_signal(child, NULL, child->parent_death_signal, (Cause){SI_USER, self->pid, 0});
        }
    }
    if (self->parent) {
        post_signal(self->parent, NULL, SIGCHLD, cause_of_end(self));
        const Action *action = &self->parent->actions[SIGCHLD];
        if (action->handler == HANDLER_IGNORE || action->flags & SA_NOCLDWAIT) {
            self->parent = NULL;
        }
    }
    reap_orphans();
}

void end_process(int status) {
    /* Process 1 ignores its own SIGABRT, so abort() goes on to an instruction that faults. That is
     * not a memory error. */
    if (status == SIGSEGV && self->pid == INIT_PID && self->has_raised_abort) {
        status = SIGABRT;
    }
    if (self->pid == setup.first_pid) {
        report_exit(WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status));
    }
    release_parent();
    remove_other_threads();
    release_futexes(current);
    for (int fd = 0; fd < FILES_MAX; fd++) {
        close_descriptor(fd);
    }
    forget_mappings(0, VDSO);
    delete_timers();
    self->is_zombie = true;
    self->status = status;
    self->alarm_ns = 0;

    has_news = true;
    tell_relatives();
    end_thread();
}

static long sys_exit_group(int code) {
    end_process(W_EXITCODE((u8)code, 0));
}

static long sys_exit(int code) {
    for (int i = 0; i < thread_count; i++) {
        if (threads[i]->process == self && threads[i] != current) {
            end_thread();
        }
    }
    return sys_exit_group(code);
}

/* ---- waiting for children ---- */

typedef struct {
    Process *parent;
    int pid;
    Process *ended;
} ChildWait;

static bool is_child_wait_over(void *argument) {
    ChildWait *wait = argument;
    bool has_child = false;
    wait->ended = NULL;
    for (Process *process = processes; process; process = process->next) {
        if (process->parent != wait->parent || !is_selected(process, wait->pid, wait->parent)) {
            continue;
        }
        has_child = true;
        if (process->is_zombie) {
            wait->ended = process; /* the last is the oldest */
        }
    }
    return wait->ended || !has_child;
}

/* Return the pid of a child that has ended, or 0 if there is none yet. */
static long await_child(int pid, int options, int *status, Cause *cause, struct rusage *usage) {
    ChildWait wait = {self, pid, NULL};
    long outcome = await(is_child_wait_over, &wait, options & WNOHANG ? 0 : NEVER);
    if (outcome) {
        return outcome == -EINTR ? RESTART : 0;
    }
    if (!wait.ended) {
        return -ECHILD;
    }
    *cause = cause_of_end(wait.ended);
    if (status) {
        *status = wait.ended->status;
    }
    if (usage) {
        memset(usage, 0, sizeof *usage);
    }
    if (!(options & WNOWAIT)) {
        wait.ended->parent = NULL;
        reap_orphans();
    }
    return cause->pid;
}

static long sys_wait4(int pid, int *status, int options, struct rusage *usage) {
    Cause cause;
    return options & (WNOWAIT | WEXITED) ? -EINVAL
                                         : await_child(pid, options, status, &cause, usage);
}

static long sys_waitid(int kind, int id, siginfo_t *info, int options, struct rusage *usage) {
    if (kind != P_ALL && kind != P_PID && kind != P_PGID) {
        return -EINVAL;
    }
    if (!(options & WEXITED)) {
        return not_simulated(-EINVAL, "options", options);
    }
    Cause cause = {0, 0, 0};
    long outcome = await_child(kind == P_ALL   ? -1
                               : kind == P_PID ? id
                                               : -id,
                               options, NULL, &cause, usage);
    if (outcome >= 0 && info) {
        info->si_signo = outcome ? SIGCHLD : 0;
        info->si_errno = 0;
        info->si_code = cause.code;
        info->si_pid = cause.pid;
        info->si_uid = outcome ? self->ids.user[REAL] : 0;
        info->si_status = cause.status;
    }
    return MIN(outcome, 0);
}

const Call exit_calls[] = {
    CALL(exit, sys_exit),
    CALL(exit_group, sys_exit_group),
    CALL(wait4, sys_wait4, VALUE, OUT_OR_NULL(int), VALUE, OUT_OR_NULL(struct rusage)),
    CALL(waitid, sys_waitid, VALUE, VALUE, OUT_OR_NULL(siginfo_t), VALUE,
         OUT_OR_NULL(struct rusage)),
    END_OF_CALLS,
};

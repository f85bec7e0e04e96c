/* Starting threads and processes, and their ids.
 *
 * A fork is a real one, so the host copies the program's memory. The real table of files stays
 * shared; each process has its own table of simulated ones.
 */
#include "calls.h"
#include "container.h"
#include "memory.h"
#include "path_resolution.h"
#include "sched.h"
#include "signals.h"
#include "traps.h"
#include <asm/prctl.h>
#include <linux/prctl.h>
#include <sched.h>

#define THREAD_FLAGS (CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD)
#define COMMON_FLAGS                                                                  \
    (CLONE_SETTLS | CLONE_PARENT_SETTID | CLONE_CHILD_SETTID | CLONE_CHILD_CLEARTID | \
     CLONE_SYSVSEM | CLONE_DETACHED)
#define CONTAINER_FILES_MAX (1 << 20)
#define LOAN_BYTES PAGE_BYTES

Process *processes;
/* Where a new process writes its id, in its own copy of the memory. */
static PRIVATE u32 *child_tid_word;

void create_first_process(void (*start)(void)) {
    self = NEW(Process);
    processes = self;
    current = new_thread(self, start);
    self->pid = current->tid;
    self->group = self->pid;
    self->session = self->pid;
    self->real_pid = HOST(getpid, 0);
    for (int i = 0; i < RLIM_NLIMITS; i++) {
        self->limits[i] = (struct rlimit){RLIM_INFINITY, RLIM_INFINITY};
    }
    /* Servers raise this limit as far as Docker lets them, but hardly open so many files. */
    self->limits[RLIMIT_NOFILE] =
        (struct rlimit){FILES_MAX, container.is_one ? CONTAINER_FILES_MAX : FILES_MAX};
    self->limits[RLIMIT_STACK] = (struct rlimit){STACK_BYTES, STACK_BYTES};
    self->limits[RLIMIT_CORE].rlim_cur = 0;
    take_first_identity();
}

long parent_of(const Process *process) {
    /* If there is a process 1, it adopts orphans, and only Docker's processes have no parent. */
    return process->parent ? process->parent->pid : find_process(INIT_PID) ? 0 : INIT_PID;
}

Process *find_process(int pid) {
    Process *process = pid ? processes : self;
    while (pid && process && process->pid != pid) {
        process = process->next;
    }
    return process;
}

bool is_selected(const Process *process, int pid, const Process *caller) {
    if (pid > 0) {
        return process->pid == pid;
    }
    return pid == -1 || process->group == (pid ? -pid : caller->group);
}

/* ---- starting ---- */

static NORETURN void run_child(void *process) {
    self = process;
    if (child_tid_word) {
        *child_tid_word = self->pid;
    }
    arm_traps();
    await_baton();
    run_threads();
}

/* After vfork the child has a copy of the memory, too. But posix_spawn tells its error through the
 * parent's stack, so what the child changes at the end of that stack is copied back. */
typedef struct StackLoan {
    u8 *start;
    long size;
    bool is_returned;
    u8 before[LOAN_BYTES];
    u8 after[LOAN_BYTES];
} StackLoan;

static StackLoan *lend_stack(void) {
    StackLoan *loan = NEW(StackLoan);
    loan->start = (u8 *)current->registers.rsp;
    loan->size =
        can_write(loan->start, LOAN_BYTES) ? LOAN_BYTES : PAGE_UP(loan->start) - (u64)loan->start;
    memcpy(loan->before, loan->start, loan->size);
    return loan;
}

void release_parent(void) {
    StackLoan *loan = self->loan;
    if (loan) {
        memcpy(loan->after, loan->start, loan->size);
        loan->is_returned = true;
        self->loan = NULL;
        has_news = true;
    }
}

static bool is_loan_returned(void *loan) {
    return ((StackLoan *)loan)->is_returned;
}

static void await_loan(StackLoan *loan) {
    suspend(is_loan_returned, loan, NEVER, false);
    for (long i = 0; i < loan->size; i++) {
        if (loan->after[i] != loan->before[i]) {
            loan->start[i] = loan->after[i];
        }
    }
    release(loan);
}

static void fork_process(Thread *thread, StackLoan *loan) {
    Process *child = copy_of(self, sizeof *self);
    thread->process = child;
    thread->signal_stack = current->signal_stack;
    child->next = processes;
    processes = child;
    child->parent = self;
    child->pid = thread->tid;
    child->real_pid = 0;
    child->pending = 0;
    child->alarm_ns = 0;
    child->parent_death_signal = 0;
    child->loan = loan;
    inherit_mappings(child);
    note_fork(child);
    for (int fd = 0; fd < FILES_MAX; fd++) {
        if (child->files[fd]) {
            child->files[fd]->uses++;
        }
    }
    child->real_pid =
        host_fork(CLONE_FILES | SIGCHLD, SCHEDULER_STACK + OWN_STACK_BYTES, run_child, child);
    if (child->real_pid < 0) {
        give_up("cannot fork on this machine (errno %d)", (long)-child->real_pid);
    }
    if (loan) {
        await_loan(loan);
    }
}

Process *start_process(void (*start)(void)) {
    Thread *thread = new_thread(self, start);
    child_tid_word = NULL;
    fork_process(thread, NULL);
    return thread->process;
}

static long sys_clone(u64 flags, u64 stack, u32 *parent_tid, u32 *child_tid, u64 thread_pointer) {
    u64 kind = flags & ~COMMON_FLAGS;
    bool is_thread = (kind & ~CSIGNAL) == THREAD_FLAGS;

    bool is_vfork = (kind & ~CLONE_VM) == (CLONE_VFORK | SIGCHLD);
    if (!is_thread && !is_vfork && kind != SIGCHLD) {
        return not_simulated(-EINVAL, "flags", flags);
    }
    Thread *thread = new_thread(self, return_to_program);
    int tid = thread->tid;
    thread->registers = current->registers;
    thread->registers.rax = 0;
    if (stack) {
        thread->registers.rsp = stack;
    }
    thread->mask = current->mask;
    thread->thread_pointer = flags & CLONE_SETTLS ? thread_pointer : current->thread_pointer;
    thread->tid_to_clear = flags & CLONE_CHILD_CLEARTID ? child_tid : NULL;
    inherit_nice(tid);
    memcpy(thread->name, current->name, sizeof thread->name);
    if (flags & CLONE_PARENT_SETTID) {
        *parent_tid = tid;
    }
    child_tid_word = flags & CLONE_CHILD_SETTID ? child_tid : NULL;
    if (!is_thread) {
        fork_process(thread, is_vfork ? lend_stack() : NULL);
    } else if (child_tid_word) {
        *child_tid_word = tid;
    }
    return tid;
}

static long sys_fork(void) {
    return sys_clone(SIGCHLD, 0, NULL, NULL, 0);
}

static long sys_vfork(void) {
    return sys_clone(CLONE_VFORK | SIGCHLD, 0, NULL, NULL, 0);
}

/* ---- ids and properties ---- */

static long sys_gettid(void) {
    return current->tid;
}

static long sys_getpid(void) {
    return self->pid;
}

static long sys_getppid(void) {
    return parent_of(self);
}

static long sys_getpgrp(void) {
    return self->group;
}

static long sys_getpgid(int pid) {
    return find_process(pid) ? find_process(pid)->group : -ESRCH;
}

static long sys_getsid(int pid) {
    return find_process(pid) ? find_process(pid)->session : -ESRCH;
}

static long sys_setpgid(int pid, int group) {
    Process *process = find_process(pid);
    if (!process) {
        return -ESRCH;
    }
    process->group = group ? group : process->pid;
    return 0;
}

static long sys_setsid(void) {
    if (self->group == self->pid) {
        return -EPERM;
    }
    self->group = self->pid;
    self->session = self->pid;
    return self->pid;
}

static long sys_arch_prctl(int option, u64 value) {
    if (option == ARCH_SET_FS) {
        current->thread_pointer = value;
        set_thread_pointer(value);
    } else if (option == ARCH_GET_FS) {
        *(u64 *)value = current->thread_pointer;
    } else if (option == ARCH_SET_GS) {
        return not_simulated(-EINVAL, "option", option);
    } else {
        return -EINVAL; /* the others ask for features that a CPU need not have */
    }
    return 0;
}

static long sys_prctl(int option, u64 value) {
    enum { SET_VMA_NAME = 0x53564d41 };
    switch (option) {
    case PR_SET_NAME:
        format(current->name, sizeof current->name, "%s", value);
        return 0;
    case PR_GET_NAME:
        memcpy((void *)value, current->name, sizeof current->name);
        return 0;
    case PR_SET_PDEATHSIG:
        if (value > SIGNAL_MAX) {
            return -EINVAL;
        }
        self->parent_death_signal = value;
        return 0;
    case PR_GET_PDEATHSIG:
        *(int *)value = self->parent_death_signal;
        return 0;
    case PR_GET_DUMPABLE:
    case PR_GET_THP_DISABLE:
        return 1;
    case PR_CAP_AMBIENT: /* no program gains privileges */
    case PR_GET_NO_NEW_PRIVS:
    case PR_GET_SECUREBITS:
    case PR_SET_DUMPABLE:
    case PR_SET_NO_NEW_PRIVS:
    case PR_SET_PTRACER:
    case PR_SET_THP_DISABLE:
    case PR_SET_TIMERSLACK:
        return 0;
    case PR_CAPBSET_DROP:
    case PR_CAPBSET_READ:
    case PR_GET_KEEPCAPS:
    case PR_SET_KEEPCAPS:
        return control_capabilities(option, value);
    case SET_VMA_NAME:
        return -EINVAL; /* as on a Linux that was built without it */
    default:
        return not_simulated(-EINVAL, "option", option);
    }
}

const Call process_calls[] = {
    CALL(clone, sys_clone),     CALL(fork, sys_fork),
    CALL(vfork, sys_vfork),     CALL(gettid, sys_gettid),
    CALL(getpid, sys_getpid),   CALL(getppid, sys_getppid),
    CALL(getpgrp, sys_getpgrp), CALL(getpgid, sys_getpgid),
    CALL(getsid, sys_getsid),   CALL(setpgid, sys_setpgid),
    CALL(setsid, sys_setsid),   CALL(arch_prctl, sys_arch_prctl),
    CALL(prctl, sys_prctl),     END_OF_CALLS,
};

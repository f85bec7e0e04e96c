/* Real signals, by which the host hands the program to this kernel.
 *
 * With syscall user dispatch, each system call outside of the kernel's code raises SIGSYS. The
 * handler mostly does not return: it copies the registers to the thread, continues on that thread's
 * kernel stack, and `leave_kernel` restores them. That saves rt_sigreturn, and is sound because the
 * host blocks no signal during the handler and keeps no state about it. */
#include "traps.h"
#include "calls.h"
#include "clocks.h"
#include "memory.h"
#include "races.h"
#include "signals.h"

#define SET_SYSCALL_USER_DISPATCH 59
#define DISPATCH_ON 1
#define HAS_RESTORER 0x4000000
#define HALT_OPCODE 0xf4
/* Bits in the error code of a page fault. */
#define PAGE_WAS_PRESENT 1
#define FAULT_WAS_WRITE 2
/* labrys sends it to a node that does not end its turn, to learn where it computes. */
#define SIGNAL_WHERE SIGUSR1

extern char etext[];

static struct {
    siginfo_t info;
    u64 error;
    u64 trap;
} last_fault;

/* Whether the thread is at the instruction with which abort() gives up, in glibc and in musl. */
static bool is_at_halt(void) {
    u8 *instruction = (u8 *)current->registers.rip;
    return probe_read(instruction) && *instruction == HALT_OPCODE;
}

static NORETURN void serve_fault(void) {
    siginfo_t info = last_fault.info;
    clean_flags(&current->registers);
    if (pass_atomic(&info)) {
        return_to_program();
    }
    witness(current->registers.rip);
    if (!emulate_instruction(&info)) {
        self->has_raised_abort = self->has_raised_abort && is_at_halt();
        if (current->mask & SIGNAL_BIT(info.si_signo)) {
            end_process(info.si_signo);
        }
        SignalFrame *frame = enter_handler(&info);
        frame->error = last_fault.error & ~PAGE_WAS_PRESENT; /* that is up to the host */
        frame->trap = last_fault.trap;
        frame->address = (u64)info.si_addr;
    }
    return_to_program();
}

static bool is_in_kernel(u64 address) {
    return address >= KERNEL_BASE && address < (u64)etext;
}

static void tell_where(const SignalFrame *frame) {
    if (current && current->process == self) {
        give_up("computes without a system call, at %x in %s", frame->registers.rip, self->program);
    }
}

static void on_kernel_fault(const siginfo_t *info, Registers *registers) {
    if (registers->rip < (u64)probe_read || registers->rip >= (u64)probe_failed) {
        give_up("gives the bad address %x to %s (noticed at %x)", info->si_addr, call_name(),
                registers->rip);
    }
    registers->rip = (u64)probe_failed;
}

static NORETURN void take_over(const SignalFrame *frame, void (*serve)(void)) {
    stop_watching();
    current->registers = frame->registers;
    load_vectors(frame->vectors);
    call_on_stack(current->stack_top, serve);
}

static void on_host_signal(int signal, siginfo_t *info, void *context) {
    SignalFrame *frame = (SignalFrame *)((char *)context - offsetof(SignalFrame, context_flags));
    if (signal == SIGSYS) {
        take_over(frame, serve_call);
    } else if (signal == SIGVTALRM) {
        end_node_if_abandoned();
        if (on_watch_tick(frame)) {
            take_over(frame, interrupt_thread);
        }
    } else if (signal == SIGNAL_WHERE) {
        tell_where(frame);
    } else if (signal == SIGTRAP && info->si_code == TRAP_TRACE && is_stepping()) {
        if (on_step(frame)) {
            take_over(frame, yield_spinning_thread);
        }
    } else if (signal == SIGSEGV && info->si_code == SEGV_ACCERR &&
               frame->error & FAULT_WAS_WRITE && admit_write((u64)info->si_addr)) {
        /* The instruction is repeated. */
    } else if (is_in_kernel(frame->registers.rip)) {
        on_kernel_fault(info, &frame->registers);
    } else {
        last_fault.info = *info;
        last_fault.error = frame->error;
        last_fault.trap = frame->trap;
        take_over(frame, serve_fault);
    }
}

void install_trap_handler(void) {
    static const int caught[] = {SIGSYS, SIGSEGV, SIGBUS,    SIGFPE,
                                 SIGILL, SIGTRAP, SIGVTALRM, SIGNAL_WHERE};
    const stack_t stack = {.ss_sp = (void *)TRAP_STACK, .ss_size = OWN_STACK_BYTES};
    const Action action = {
        .handler = (u64)on_host_signal,
        .flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER | SA_RESTART | HAS_RESTORER,
        .restorer = (u64)host_sigreturn,
    };
    const Action ignore = {.handler = HANDLER_IGNORE};
    const u64 nothing = 0;
    HOST(sigaltstack, &stack);
    for (int i = 0; i < COUNT(caught); i++) {
        HOST(rt_sigaction, caught[i], &action, NULL, sizeof action.mask);
    }
    HOST(rt_sigaction, SIGCHLD, &ignore, NULL, sizeof ignore.mask); /* no real zombies */
    HOST(rt_sigprocmask, SIG_SETMASK, &nothing, NULL, sizeof nothing);
}

void arm_traps(void) {
    const struct itimerval ticks = {to_timeval(WATCH_TICK_NS), to_timeval(WATCH_TICK_NS)};
    HOST(setitimer, ITIMER_VIRTUAL, &ticks);
    if (HOST(prctl, SET_SYSCALL_USER_DISPATCH, DISPATCH_ON, KERNEL_BASE,
             (u64)etext - KERNEL_BASE)) {
        give_up("needs syscall user dispatch (Linux 5.11), which this machine lacks or forbids");
    }
}

/* The registers of x86-64, and what entry.S does with them.
 *
 * The kernel itself uses no vector register, so those of the program are saved only when another
 * thread runs. */
#pragma once
#include "base.h"
#include <signal.h>

/* In the order of ucontext. entry.S knows the offsets. */
typedef struct {
    u64 r8, r9, r10, r11, r12, r13, r14, r15;
    u64 rdi, rsi, rbp, rbx, rdx, rax, rcx, rsp, rip, flags;
} Registers;

/* What Linux puts on the stack for a signal handler: the host for this kernel, and this kernel for
 * the program. */
typedef struct {
    u64 restorer;
    u64 context_flags; /* here begins the ucontext */
    u64 link;
    stack_t stack;
    Registers registers;
    u64 segments;
    u64 error;
    u64 trap;
    u64 old_mask;
    u64 address;
    u8 *vectors;
    u64 reserved[8];
    u64 mask;
    siginfo_t info;
} SignalFrame;

#define CARRY_FLAG 0x1
#define TRAP_FLAG 0x100
#define ARITHMETIC_FLAGS 0x8d5
#define DIRECTION_FLAG 0x400
#define PROGRAM_FLAGS (ARITHMETIC_FLAGS | DIRECTION_FLAG)
#define FIXED_FLAGS 0x202
#define CODE_SEGMENT 0x33
#define SYSCALL_BYTES 2
#define RED_ZONE_BYTES 128

/* The parts of `xsave`, from x87 up to AVX-512, and their size. */
#define VECTOR_PARTS 0xe7
#define VECTOR_BYTES 2752
#define VECTOR_ALIGNMENT 64

/* Does what a system call does, without a trap; returns to the address in rcx. */
void enter_kernel(void);
/* Calls `serve_delay` from the program's stack. */
void enter_delay(void);
void enter_evaluation(void); /* see cpython.c */
NORETURN void leave_kernel(Registers *registers);
/* Continue where `switch_stacks` left the other stack. It has saved so many registers there. */
void switch_stacks(u64 *saved_sp, u64 other_sp);
#define SWITCH_SAVES 6
NORETURN void call_on_stack(u64 top, void (*function)(void));
void host_sigreturn(void);
/* The child calls `function(argument)` on the given stack. */
long host_fork(long flags, u64 stack_top, void (*function)(void *), void *argument);
/* Whether a byte can be read, or written. After a fault between `probe_read` and `probe_failed`,
 * traps.c continues at the latter. */
bool probe_read(const void *at);
bool probe_write(void *at);
void probe_failed(void);

static inline void save_vectors(void *to) {
    __asm__ volatile("xsave64 (%0)" : : "r"(to), "a"(VECTOR_PARTS), "d"(0) : "memory");
}

static inline void load_vectors(const void *from) {
    __asm__ volatile("xrstor64 (%0)" : : "r"(from), "a"(VECTOR_PARTS), "d"(0) : "memory");
}

static inline void reset_vectors(void) {
    enum { MXCSR_AT = 24, MXCSR_DEFAULT = 0x1f80 };
    static const u32 initial[VECTOR_BYTES / sizeof(u32)]
        __attribute__((aligned(VECTOR_ALIGNMENT))) = {[MXCSR_AT / sizeof(u32)] = MXCSR_DEFAULT};
    load_vectors(initial);
}

static inline void set_thread_pointer(u64 base) {
    __asm__ volatile("wrfsbase %0" : : "r"(base));
}

/* Drop the flags that tell how the kernel was entered. */
static inline void clean_flags(Registers *registers) {
    registers->flags = (registers->flags & PROGRAM_FLAGS) | FIXED_FLAGS;
}

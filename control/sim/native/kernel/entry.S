/* What C cannot say: entering and leaving the kernel, and changing stacks. cpu.h declares it. */
#include <asm/unistd.h>

/* Offsets in Registers, with which a Thread begins; threads.c asserts the last. */
#define R8 0
#define R9 8
#define R10 16
#define R11 24
#define R12 32
#define R13 40
#define R14 48
#define R15 56
#define RDI 64
#define RSI 72
#define RBP 80
#define RBX 88
#define RDX 96
#define RAX 104
#define RCX 112
#define RSP 120
#define RIP 128
#define FLAGS 136
#define KERNEL_STACK_TOP 144

#define CODE_SEGMENT 0x33
#define STACK_SEGMENT 0x2b

.macro function name
    .globl \name
    .hidden \name
    .type \name, @function
\name:
.endm

/* All general registers but rsp, and r11, which points to where they are kept. */
.macro each_register action
    \action r8, R8
    \action r9, R9
    \action r10, R10
    \action r12, R12
    \action r13, R13
    \action r14, R14
    \action r15, R15
    \action rdi, RDI
    \action rsi, RSI
    \action rbp, RBP
    \action rbx, RBX
    \action rdx, RDX
    \action rax, RAX
    \action rcx, RCX
.endm

.macro store register, offset
    mov %\register, \offset(%r11)
.endm

.macro load register, offset
    mov \offset(%r11), %\register
.endm

    .text

function _start
    call boot

/* Like `syscall`, it may destroy rcx and r11, and it does not touch the program's stack. */
.macro enter service
    mov current(%rip), %r11
    each_register store
    mov %rsp, RSP(%r11)
    mov %rcx, RIP(%r11)
    mov KERNEL_STACK_TOP(%r11), %rsp
    pushfq
    popq FLAGS(%r11)
    cld
    call \service
.endm

function enter_kernel
    enter serve_call

function enter_delay
    pop %rcx
    enter serve_entered_delay

/* Stands before CPython's evaluation loop, which has three arguments. */
function enter_evaluation
    push %rdi
    push %rsi
    push %rdx
    call before_evaluation
    pop %rdx
    pop %rsi
    pop %rdi
    jmp *%rax

function leave_kernel
    mov %rdi, %r11
    each_register load
    cmp RIP(%r11), %rcx
    jne 1f
    /* After a call rcx has the address to return to, so a jump is enough. */
    pushq FLAGS(%r11)
    popfq
    mov RSP(%r11), %rsp
    mov R11(%r11), %r11
    jmp *%rcx
1:  /* Elsewhere no register is free. Only iretq sets rip, rsp and the flags at once. */
    pushq $STACK_SEGMENT
    pushq RSP(%r11)
    pushq FLAGS(%r11)
    pushq $CODE_SEGMENT
    pushq RIP(%r11)
    mov R11(%r11), %r11
    iretq

/* Saves the registers that a C function must keep. */
function switch_stacks
    push %rbx
    push %rbp
    push %r12
    push %r13
    push %r14
    push %r15
    mov %rsp, (%rdi)
    mov %rsi, %rsp
    pop %r15
    pop %r14
    pop %r13
    pop %r12
    pop %rbp
    pop %rbx
    ret

function call_on_stack
    mov %rdi, %rsp
    call *%rsi

function host_sigreturn
    mov $__NR_rt_sigreturn, %eax
    syscall

/* The child must leave the stack at once: that of a thread lies in memory shared with the parent. */
function host_fork
    mov %rcx, %r9 /* `syscall` destroys rcx */
    mov $__NR_clone, %eax
    syscall
    test %eax, %eax
    jz 1f
    ret
1:  mov %r9, %rdi
    call *%rdx

function probe_read
    movb (%rdi), %al
    mov $1, %eax
    ret

function probe_write
    orb $0, (%rdi)
    mov $1, %eax
    ret

function probe_failed
    xor %eax, %eax
    ret

/* The variables get pages of their own, which boot.c replaces by shared ones. */
    .bss
    .balign 4096
    .zero 1

    .section .note.GNU-stack, "", @progbits

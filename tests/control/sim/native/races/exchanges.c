/* Prints a hash of what `xchg` does with each form of operand, and whether it can fault. */
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

unsigned long words[64];
static unsigned long hash;

#define TRY(instruction)                                                  \
    do {                                                                  \
        unsigned long low = hash ^ 0x1122334455667788;                    \
        register unsigned long high __asm__("r9") = ~hash;                \
        register unsigned long *base __asm__("r13") = words + 8;          \
        register long index __asm__("r12") = 3;                           \
        __asm__ volatile(instruction                                      \
                         : "+a"(low), "+r"(high)                          \
                         : "b"(words + 1), "c"(2L), "r"(base), "r"(index) \
                         : "memory");                                     \
        hash = hash * 31 + low * 7 + high;                                \
        for (int i = 0; i < 64; i++) {                                    \
            hash = hash * 31 + words[i];                                  \
        }                                                                 \
    } while (0)

static void on_fault(int signal, siginfo_t *info, void *context) {
    printf("%lx, then a fault at %p\n", hash, info->si_addr);
    fflush(stdout);
    _exit(0);
}

int main(void) {
    TRY("xchg %%rax, (%%rbx)");
    TRY("xchg %%eax, -4(%%rbx)");
    TRY("xchg %%al, 300(%%rbx)");
    TRY("xchg %%ah, 1(%%rbx,%%rcx,4)");
    TRY("xchg %%r9b, (%%r13)");
    TRY("xchg %%r9d, 8(%%r13,%%r12,8)");
    TRY("xchg %%r9, words+16(%%rip)");
    TRY("xchg %%rax, 16(,%%rbx,1)");
    TRY("xchg %%ax, (%%rbx)");
    TRY("lock xadd %%rax, (%%rbx)");
    sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO}, NULL);
    TRY("xchg %%rax, (%%rcx)");
}

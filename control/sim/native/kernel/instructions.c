/* Instructions whose result comes from the host: rdtsc, cpuid, rdrand, rdseed and rdpid.
 *
 * Linux can make rdtsc fault, and on many CPUs cpuid; then this kernel answers. For the other three
 * there is no switch, so one byte of each is changed when code is mapped from a file, which makes
 * it an undefined instruction of the same size.
 *
 * Their three bytes may also stand inside of other instructions, or in a table among the code, and
 * changing those would break the program. But decoding x86 from a wrong place falls into step
 * within a few instructions, and data soon decodes to something that no compiler emits. So bytes
 * are changed only if decoding from well before them gets there, and from no such place passes
 * them. */
#include "memory.h"
#include "traps.h"
#include <asm/prctl.h>
#include <cpuid.h>
#include <linux/prctl.h>

#define TWO_BYTE_OPCODE 0x0f
#define RANDOM_OPCODE 0xc7
#define UNDEFINED_OPCODE 0xb9 /* ud1 */
#define RANDOM_BYTES_COUNT 3
/* The third byte is at least this: a register, and 6 or 7 as the extension of the opcode. */
#define RANDOM_OPERAND_MIN 0xf0
#define RUN_UP_BYTES 128
#define TICK_COUNTER_NS 100

/* ---- finding them ---- */

typedef enum { NOT_CODE, REACHED, PASSED } Decoding;

static Decoding decode_until(const u8 *at, const u8 *target) {
    while (at <= target) {
        const u8 *opcode;
        int size = decode_instruction(at, &opcode);
        if (!size) {
            return NOT_CODE;
        }
        if (opcode == target) {
            return REACHED;
        }
        at += size;
    }
    return PASSED;
}

/* Code that uses rdrand or rdseed asks next whether it has succeeded: jc, jnc, setc or cmovc. */
static bool tests_carry(const u8 *at) {
    if (at[0] == TWO_BYTE_OPCODE) {
        return (at[1] & ~1) == 0x82 || (at[1] & ~1) == 0x92 || (at[1] & ~1) == 0x42;
    }
    return (at[0] & ~1) == 0x72;
}

static void disarm_if_instruction(u8 *found, const u8 *code, int protection) {
    static bool has_reported;
    const u8 *first = found - MIN(RUN_UP_BYTES, found - code);
    bool is_reached = false;
    bool is_passed = false;
    for (const u8 *from = first; from < first + INSTRUCTION_BYTES_MAX && from <= found; from++) {
        Decoding decoding = decode_until(from, found);
        is_reached |= decoding == REACHED;
        is_passed |= decoding == PASSED;
    }
    if (is_reached && !is_passed) {
        HOST(mprotect, PAGE_DOWN(found + 1), PAGE_BYTES, READ_WRITE);
        found[1] = UNDEFINED_OPCODE;
        HOST(mprotect, PAGE_DOWN(found + 1), PAGE_BYTES, protection);
    } else if ((is_reached || (!is_passed && tests_carry(found + RANDOM_BYTES_COUNT))) &&
               !has_reported) {
        has_reported = true;
        report_inexact(
            "its code seems to have rdrand, rdseed or rdpid at a place where it cannot be replaced");
    }
}

/* Whether the two bytes of the opcode begin at one of the next eight addresses. */
static bool has_opcode_nearby(const u8 *at) {
    const u64 each_byte = 0x0101010101010101;
    u64 differences = (*(const u64 *)at ^ each_byte * TWO_BYTE_OPCODE) |
                      (*(const u64 *)(at + 1) ^ each_byte * RANDOM_OPCODE);
    return (differences - each_byte) & ~differences & each_byte << 7;
}

void disarm_random_instructions(u64 start, u64 size, int protection) {
    if (!(protection & PROT_READ)) {
        return;
    }
    /* The rest of the last page can be read, and the decoder may need some of it. */
    u8 *end =
        (u8 *)MIN(start + size, PAGE_UP(start + size) - 2 * INSTRUCTION_BYTES_MAX - sizeof(u64));
    for (u8 *word = (u8 *)start; word < end; word += sizeof(u64)) {
        if (!has_opcode_nearby(word)) {
            continue;
        }
        for (u8 *at = word; at < word + sizeof(u64); at++) {
            if (at[0] == TWO_BYTE_OPCODE && at[1] == RANDOM_OPCODE && at[2] >= RANDOM_OPERAND_MIN) {
                disarm_if_instruction(at, (u8 *)start, protection);
            }
        }
    }
}

/* ---- carrying them out ---- */

u64 *register_numbered(Registers *all, int number) {
    u64 *first_eight[] = {&all->rax, &all->rcx, &all->rdx, &all->rbx,
                          &all->rsp, &all->rbp, &all->rsi, &all->rdi};
    return number < 8 ? first_eight[number] : (u64 *)all + (number - 8);
}

static bool emulate_random(Registers *registers) {
    enum { SHORT_PREFIX = 0x66, RDPID_PREFIX = 0xf3, REX = 0x40, REX_WIDE = 8, REX_HIGH = 1 };
    const u8 *at = (const u8 *)registers->rip;
    u8 prefix = *at == SHORT_PREFIX || *at == RDPID_PREFIX ? *at++ : 0;
    u8 rex = (*at & 0xf0) == REX ? *at++ : 0;
    if (at[0] != TWO_BYTE_OPCODE || at[1] != UNDEFINED_OPCODE || at[2] < RANDOM_OPERAND_MIN) {
        return false;
    }
    u64 *target = register_numbered(registers, at[2] % 8 + (rex & REX_HIGH ? 8 : 0));
    registers->rip = (u64)at + RANDOM_BYTES_COUNT;
    if (prefix == RDPID_PREFIX) {
        *target = 0;
        return true;
    }
    u64 value = draw(FOR_PROGRAM);
    if (rex & REX_WIDE) {
        *target = value;
    } else if (prefix == SHORT_PREFIX) {
        *(u16 *)target = value;
    } else {
        *target = (u32)value;
    }
    registers->flags = (registers->flags & ~ARITHMETIC_FLAGS) | CARRY_FLAG;
    return true;
}

/* One tick in a nanosecond. */
static void emulate_rdtsc(Registers *registers) {
    maybe_preempt();
    now_ns += TICK_COUNTER_NS;
    registers->rax = (u32)now_ns;
    registers->rdx = now_ns >> 32;
}

/* The host's answer, without the number of the core, and without features that the seed cannot
 * decide or whose registers are not saved. */
static void emulate_cpuid(Registers *registers) {
    enum { BASIC = 1, EXTENDED = 7, TOPOLOGY = 0xb, NEW_TOPOLOGY = 0x1f };
    const u32 amd_topology = 0x8000001e;
    const u32 core_bits = 0xff000000;
    const u32 transaction_bits = 1 << 4 | 1 << 11;
    const u32 tile_bits = 1 << 22 | 1 << 24 | 1 << 25;
    u32 leaf = registers->rax;
    u32 subleaf = registers->rcx;
    u32 eax, ebx, ecx, edx;
    HOST(arch_prctl, ARCH_SET_CPUID, true);
    __cpuid_count(leaf, subleaf, eax, ebx, ecx, edx);
    HOST(arch_prctl, ARCH_SET_CPUID, false);
    if (leaf == BASIC) {
        ebx &= ~core_bits;
        ecx &= ~bit_RDRND;
    } else if (leaf == EXTENDED && subleaf == 0) {
        ebx &= ~(bit_RDSEED | transaction_bits);
        ecx &= ~bit_RDPID;
        edx &= ~tile_bits;
    } else if (leaf == TOPOLOGY || leaf == NEW_TOPOLOGY) {
        edx = 0;
    } else if (leaf == amd_topology) {
        eax = 0;
        ebx &= ~UINT8_MAX;
        ecx &= ~UINT8_MAX;
    }
    registers->rax = eax;
    registers->rbx = ebx;
    registers->rcx = ecx;
    registers->rdx = edx;
}

/* Move past the instruction if it has these bytes. */
static bool skip_instruction(Registers *registers, const char *bytes) {
    bool matches =
        probe_read((void *)registers->rip) && starts_with((const char *)registers->rip, bytes);
    registers->rip += matches ? text_length(bytes) : 0;
    return matches;
}

bool emulate_instruction(const siginfo_t *fault) {
    static const char rdtsc[] = "\x0f\x31";
    static const char rdtscp[] = "\x0f\x01\xf9";
    static const char cpuid[] = "\x0f\xa2";
    Registers *registers = &current->registers;
    if (fault->si_signo == SIGILL) {
        return emulate_random(registers);
    }
    if (fault->si_signo != SIGSEGV || fault->si_code != SI_KERNEL) {
        return false;
    }
    if (skip_instruction(registers, rdtsc)) {
        emulate_rdtsc(registers);
    } else if (skip_instruction(registers, rdtscp)) {
        emulate_rdtsc(registers);
        registers->rcx = 0;
    } else if (skip_instruction(registers, cpuid)) {
        emulate_cpuid(registers);
    } else {
        return false;
    }
    return true;
}

void trap_host_instructions(void) {
    if (HOST(prctl, PR_SET_TSC, PR_TSC_SIGSEGV)) {
        give_up("could read the real time: this machine cannot make rdtsc fault");
    }
    HOST(arch_prctl, ARCH_SET_CPUID, false); /* not every CPU can */
}

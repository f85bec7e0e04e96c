/* Makes the atomic instructions of compiled code trap, since that is where threads synchronize.
 *
 * One byte of each becomes a privileged opcode. Only one thread runs at a time, so an instruction
 * with a LOCK prefix is still atomic when it continues behind that prefix. An `xchg` with memory
 * has no prefix to spare, and is emulated.
 *
 * A trap costs microseconds, and Python would cause hundreds in the C library for each request,
 * just by passing the GIL. In a Python process, that library is therefore changed only once a
 * thread appears that does not run Python. And while no thread can be delayed, as during the set-up
 * of a run, each instruction traps only once. */
#include "calls.h"
#include "memory.h"
#include "races.h"
#include "traps.h"

#define LOCK_PREFIX 0xf0
#define TRAPPED_LOCK 0xfa     /* cli */
#define EXCHANGE 0x86         /* of bytes; the next opcode exchanges words */
#define TRAPPED_EXCHANGE 0xec /* in; the next opcode too */
#define ATOMICS_PER_FUNCTION_MAX 1024
#define DEFERRED_ATOMICS_MAX 4096
#define RESTING_ATOMICS_MAX 1024
#define ATOMIC_DEPTH_BYTES 2048
#define ATOMICS_PER_REST 400
#define SITES_MAX 65536
#define USELESS_VISITS 500

enum { REX_BASE = 1, REX_INDEX = 2, REX_REGISTER = 4, REX_64_BITS = 8 };

static PRIVATE struct {
    u64 start;
    u64 end;                            /* both are 0 unless this process runs Python */
    u32 deferred[DEFERRED_ATOMICS_MAX]; /* offsets from its start */
    int deferred_count;
} c_library;

/* The instructions that were restored because no thread could be delayed. */
static PRIVATE u8 *resting[RESTING_ATOMICS_MAX];
static PRIVATE int resting_count;

static bool is_in_deferred_library(u64 address) {
    return address >= c_library.start && address < c_library.end;
}

static void trap_atomic(u8 *at) {
    if (*at == LOCK_PREFIX) {
        *at = TRAPPED_LOCK;
    } else if ((*at & ~1) == EXCHANGE) {
        *at = TRAPPED_EXCHANGE | (*at & 1);
    }
}

void defer_atomics(u64 start, u64 end) {
    c_library.start = start;
    c_library.end = end;
    c_library.deferred_count = 0;
}

void trap_deferred_atomics(void) {
    if (c_library.deferred_count) {
        HOST(mprotect, c_library.start, c_library.end - c_library.start, READ_WRITE);
        while (c_library.deferred_count) {
            trap_atomic((u8 *)c_library.start + c_library.deferred[--c_library.deferred_count]);
        }
        HOST(mprotect, c_library.start, c_library.end - c_library.start, PROT_READ | PROT_EXEC);
    }
}

void trap_resting_atomics(void) {
    while (resting_count) {
        u8 *at = resting[--resting_count];
        HOST(mprotect, PAGE_DOWN(at), PAGE_BYTES, READ_WRITE);
        trap_atomic(at);
        HOST(mprotect, PAGE_DOWN(at), PAGE_BYTES, PROT_READ | PROT_EXEC);
    }
}

void forget_resting_atomics(u64 start, u64 size) {
    for (int i = resting_count - 1; i >= 0; i--) {
        if ((u64)resting[i] - start < PAGE_UP(size)) {
            resting[i] = resting[--resting_count];
        }
    }
}

static bool is_rex(u8 byte) {
    return (byte & 0xf0) == 0x40;
}

/* A function is changed only if all of it can be decoded. Otherwise it may contain data. */
u8 *trap_atomics(u8 *at, const u8 *end) {
    static u8 *found[ATOMICS_PER_FUNCTION_MAX];
    int count = 0;
    while (at < end) {
        const u8 *opcode;
        int size = decode_instruction(at, &opcode);
        if (!size || count == COUNT(found)) {
            return at;
        }
        if (*at == LOCK_PREFIX) {
            found[count++] = at;
        } else if ((*opcode & ~1) == EXCHANGE && opcode[1] < 0xc0 && opcode == at + is_rex(*at)) {
            found[count++] = (u8 *)opcode;
        }
        at += size;
    }
    for (int i = 0; i < count && at == end; i++) {
        if (!is_in_deferred_library((u64)found[i])) {
            trap_atomic(found[i]);
        } else if (c_library.deferred_count < DEFERRED_ATOMICS_MAX) {
            c_library.deferred[c_library.deferred_count++] = (u64)found[i] - c_library.start;
        }
    }
    return at;
}

/* ---- xchg ---- */

typedef struct {
    void *memory;
    void *value; /* in a register */
    int size;
    const u8 *end;
} Exchange;

static u64 *operand_register(int number, bool is_extended) {
    return register_numbered(&current->registers, number % 8 + 8 * is_extended);
}

static Exchange decode_exchange(const u8 *at) {
    enum { HAS_SIB = 4, NO_INDEX = 4, NO_BASE = 5, FIRST_HIGH_BYTE = 4 };
    u8 rex = is_rex(*at) ? *at++ : 0;
    int size = !(*at++ & 1) ? 1 : rex & REX_64_BITS ? 8 : 4;
    int mode = *at >> 6, number = (*at >> 3) % 8, base = *at++ % 8;
    bool has_sib = base == HAS_SIB;
    u64 address = 0;
    if (has_sib) {
        int scale = *at >> 6, index = (*at >> 3) % 8;
        base = *at++ % 8;
        if (index != NO_INDEX || rex & REX_INDEX) {
            address = *operand_register(index, rex & REX_INDEX) << scale;
        }
    }
    bool has_base = mode || base != NO_BASE;
    if (mode == 1) {
        address += *(const int8_t *)at++;
    } else if (mode == 2 || !has_base) {
        address += *(const int *)at;
        at += sizeof(int);
    }
    address += has_base ? *operand_register(base, rex & REX_BASE) : has_sib ? 0 : (u64)at;
    bool is_high_byte = size == 1 && !rex && number >= FIRST_HIGH_BYTE;
    u64 *whole = operand_register(number - FIRST_HIGH_BYTE * is_high_byte, rex & REX_REGISTER);
    return (Exchange){(void *)address, (u8 *)whole + is_high_byte, size, at};
}

/* Return whether the memory can be written. */
static bool emulate_exchange(void) {
    Exchange exchange = decode_exchange((const u8 *)current->registers.rip);
    if (!can_write(exchange.memory, exchange.size)) {
        return false;
    }
    u64 old = 0;
    memcpy(&old, exchange.memory, exchange.size);
    memcpy(exchange.memory, exchange.value, exchange.size);
    /* A result of 32 bits clears the upper half of its register. */
    memcpy(exchange.value, &old, exchange.size == 1 ? 1 : sizeof old);
    current->registers.rip = (u64)exchange.end;
    return true;
}

/* ---- a trap ---- */

static void restore_atomic(u8 *changed) {
    HOST(mprotect, PAGE_DOWN(changed), PAGE_BYTES, READ_WRITE);
    if (*changed == TRAPPED_LOCK) {
        *changed = LOCK_PREFIX;
    } else if ((*changed & ~1) == TRAPPED_EXCHANGE) {
        *changed = EXCHANGE | (*changed & 1);
    }
    HOST(mprotect, PAGE_DOWN(changed), PAGE_BYTES, PROT_READ | PROT_EXEC);
}

/* Most traps of a Go program would come from instructions that no goroutine uses. */
static bool is_useless(const u8 *changed) {
    enum { IS_USED = -1 };
    static short visits_in_runtime[SITES_MAX];
    short *visits = &visits_in_runtime[mix((u64)changed, self->pid) % SITES_MAX];
    if (*visits != IS_USED) {
        *visits = is_in_go_runtime() ? MIN(*visits + 1, USELESS_VISITS) : IS_USED;
    }
    return *visits == USELESS_VISITS;
}

/* A Python thread has better points than those in the C library. But there too it has to rest,
 * since an extension may be polling under a lock for a thread that is delayed. */
static void reach_atomic(void) {
    const Registers *registers = &current->registers;
    bool is_for_python = current->race.python_state && is_in_deferred_library(registers->rip);
    if (thread_count == 1 || (is_for_python && current->race.planned)) {
        return;
    }
    if (++current->race.busy_points > ATOMICS_PER_REST) {
        plan_rest();
        serve_delay();
    } else if (!is_for_python) {
        maybe_delay(mix(registers->rip % PAGE_BYTES, registers->rsp % ATOMIC_DEPTH_BYTES),
                    is_in_go_runtime() ? MINOR_POINT : USUAL_POINT);
    }
}

bool pass_atomic(const siginfo_t *fault) {
    u8 *at = (u8 *)current->registers.rip;
    if (!setup.races || fault->si_signo != SIGSEGV || fault->si_code != SI_KERNEL ||
        !can_read(at, 2)) {
        return false;
    }
    u8 *changed = at + is_rex(*at);
    if (*at != TRAPPED_LOCK && (*changed & ~1) != TRAPPED_EXCHANGE) {
        return false;
    }
    if (!setup.stall && resting_count < RESTING_ATOMICS_MAX) {
        restore_atomic(changed);
        resting[resting_count++] = changed;
    } else if (runs_go && is_useless(changed)) {
        restore_atomic(changed);
    } else if (*at == TRAPPED_LOCK) {
        reach_atomic();
        current->registers.rip++;
    } else {
        reach_atomic();
        if (emulate_exchange()) {
            reach_atomic(); /* it may have released a lock */
        } else {
            restore_atomic(changed); /* so that it raises the fault that the program expects */
        }
    }
    return true;
}

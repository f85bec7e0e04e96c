/* A thread that waits for another one in a loop without calls, as the runtime of Go does.
 *
 * Threads switch only in the kernel, so such a loop would never end. A real timer notices it, at a
 * moment that differs between runs. But if a round of the loop leaves registers and memory as they
 * were, the number of rounds cannot matter. So the thread is single-stepped until that is shown,
 * and then to the one step of the round whose registers have the least hash. There it yields.
 *
 * Invariant: watching changes nothing that the program can see, so a loop that makes progress runs
 * as if it had not been watched. Each yield costs at least one tick of CPU time.
 *
 * Some loops wait and still change something, as a `select` of Go does with its random numbers.
 * They cannot be told from work. So after seconds the thread is interrupted wherever it is, and the
 * run goes on, but is no longer decided by its seed. */
#include "calls.h"
#include "memory.h"
#include "signals.h"
#include "traps.h"
#include <fcntl.h>

#define STEPS_MAX 3000
#define CHANGING_ROUNDS_MAX 3
#define FIRST_PAUSE_NS (100 * US)
#define PAUSE_DOUBLINGS_MAX 10
#define PATIENT_TICKS (2000 * MS / WATCH_TICK_NS)
#define SLICE_TICKS 2 /* after the first interruption, when there is no exactness left to lose */
#define EQUAL_FLAG 0x40
#define PUSHF 0x9c
#define XMM_AT 160
#define XMM_BYTES 256
#define PAGES_PER_QUERY 4096

typedef enum { UNWATCHED, SEEKING_ROUND, COMPARING, STOPPING } Phase;

static PRIVATE struct {
    Phase phase;
    long quiet_ticks;     /* since the thread was last in the kernel */
    long seen_ns;         /* the simulated time at the last tick; each call moves it */
    long seen_free_calls; /* except for these */
    long steps;
    long changing_rounds;
    u64 first_registers; /* these three are hashes */
    u64 least_registers;
    u64 memory;
    bool is_least_tied;
    Storing storing; /* of the instruction that is stepped */
    bool may_store;  /* otherwise the memory, which can be gigabytes, need not be compared */
    bool has_interrupted;
} watch;

static u64 hash_words(u64 hash, const void *start, long size) {
    for (const u64 *word = start; size; size -= sizeof *word) {
        hash = mix(hash, *word++);
    }
    return hash;
}

static u64 hash_registers(const SignalFrame *frame) {
    u64 hash = hash_words(frame->registers.flags & PROGRAM_FLAGS, &frame->registers,
                          offsetof(Registers, flags));
    return hash_words(hash, frame->vectors + XMM_AT, XMM_BYTES);
}

static u64 hash_resident_pages(u64 hash, u64 start, u64 end) {
    u8 is_resident[PAGES_PER_QUERY];
    for (; start < end; start += PAGES_PER_QUERY * PAGE_BYTES) {
        long count = MIN((end - start) / PAGE_BYTES, PAGES_PER_QUERY);
        HOST(mincore, start, count * PAGE_BYTES, is_resident);
        for (long i = 0; i < count; i++) {
            if (is_resident[i] & 1) {
                hash = hash_words(hash, (void *)(start + i * PAGE_BYTES), PAGE_BYTES);
            }
        }
    }
    return hash;
}

static u64 hash_writable_memory(void) {
    const char *lines = list_host_mappings();
    if (!lines) {
        give_up("spins, and its memory cannot be listed");
    }
    u64 hash = 0;
    while (*lines) {
        HostMapping mapping = take_host_mapping(&lines);
        if ((mapping.protection & READ_WRITE) == READ_WRITE) {
            hash = hash_resident_pages(hash, mapping.start, MIN(mapping.end, VDSO));
        }
    }
    return hash;
}

/* `pushf` would show the trap flag to the program. */
static bool can_step(const Registers *registers) {
    return registers->rip < VDSO && probe_read((void *)registers->rip) &&
           *(u8 *)registers->rip != PUSHF;
}

static Storing storing_at(const Registers *registers) {
    const u8 *next = (const u8 *)registers->rip;
    return can_read(next, 2 * INSTRUCTION_BYTES_MAX) ? storing_of(next) : MAY_STORE;
}

bool is_stepping(void) {
    return watch.phase != UNWATCHED;
}

void stop_watching(void) {
    watch.phase = UNWATCHED;
}

static bool is_overdue(void) {
    long ticks_max = watch.has_interrupted ? SLICE_TICKS : PATIENT_TICKS;
    return watch.quiet_ticks >= ticks_max && count_threads(self) > 1;
}

bool on_watch_tick(SignalFrame *frame) {
    if (is_stepping() || frame->registers.rip >= VDSO) {
        return false;
    }
    bool is_quiet = now_ns == watch.seen_ns && current->free_calls == watch.seen_free_calls;
    watch.quiet_ticks = is_quiet ? watch.quiet_ticks + 1 : 0;
    watch.seen_ns = now_ns;
    watch.seen_free_calls = current->free_calls;
    if (is_overdue()) {
        return true;
    }
    /* Only at powers of two, so that a long computation is seldom stepped. */
    bool is_due = watch.quiet_ticks && !(watch.quiet_ticks & (watch.quiet_ticks - 1));
    if (!is_due || !can_step(&frame->registers)) {
        return false;
    }
    watch.phase = SEEKING_ROUND;
    watch.steps = 0;
    watch.changing_rounds = 0;
    watch.may_store = false;
    watch.storing = storing_at(&frame->registers);
    watch.first_registers = hash_registers(frame);
    frame->registers.flags |= TRAP_FLAG;
    return false;
}

static void end_round(void) {
    u64 memory = watch.may_store ? hash_writable_memory() : 0;
    if (watch.phase == SEEKING_ROUND) {
        watch.phase = COMPARING;
        watch.memory = memory;
        watch.least_registers = UINT64_MAX;
    } else if (memory == watch.memory && !watch.is_least_tied) {
        watch.phase = STOPPING;
    } else {
        watch.changing_rounds++;
    }
}

bool on_step(SignalFrame *frame) {
    u64 hash = hash_registers(frame);
    watch.may_store |= watch.storing == MAY_STORE ||
                       (watch.storing == STORES_IF_EQUAL && frame->registers.flags & EQUAL_FLAG);
    watch.storing = storing_at(&frame->registers);
    if (watch.phase == STOPPING && hash == watch.least_registers) {
        return true;
    }
    if (watch.phase == COMPARING && hash <= watch.least_registers) {
        watch.is_least_tied = hash == watch.least_registers;
        watch.least_registers = hash;
    }
    if (watch.phase != STOPPING && hash == watch.first_registers) {
        end_round();
    }
    watch.steps++;
    if (watch.steps > STEPS_MAX || watch.changing_rounds > CHANGING_ROUNDS_MAX ||
        !can_step(&frame->registers)) {
        stop_watching();
        frame->registers.flags &= ~TRAP_FLAG;
    }
    return false;
}

static NORETURN void yield_for(long pause_ns) {
    clean_flags(&current->registers);
    witness(current->registers.rip);
    watch.quiet_ticks = 0;
    if (!deliverable_signals(current)) {
        suspend(NULL, NULL, now_ns + pause_ns, true);
    }
    current->yields++;
    return_to_program();
}

void yield_spinning_thread(void) {
    yield_for(FIRST_PAUSE_NS << MIN(2 * current->yields, PAUSE_DOUBLINGS_MAX));
}

void interrupt_thread(void) {
    if (!watch.has_interrupted) {
        watch.has_interrupted = true;
        char line[PATH_BYTES + 100];
        long length = format(line, sizeof line, "labrys: interrupts a thread at %x in %s\n",
                             current->registers.rip, self->program);
        request("output", "b", line, length);
        report_inexact("a thread made no system call for seconds, and was interrupted");
    }
    yield_for((SLICE_TICKS + 1) * WATCH_TICK_NS); /* as long as a slice really takes */
}

/* How the host stops the program, and what happens then. */
#pragma once
#include "threads.h"

/* ---- traps.c ---- */

void install_trap_handler(void);
/* For each real process: a fork inherits neither the dispatch of calls nor the timer. */
void arm_traps(void);

/* ---- spins.c ---- */

#define WATCH_TICK_NS (20 * MS)
/* Return whether the thread has to be interrupted now. */
bool on_watch_tick(SignalFrame *frame);
bool is_stepping(void);
/* Return whether the thread has to yield at this step. */
bool on_step(SignalFrame *frame);
/* The thread has entered the kernel, so it does not spin. */
void stop_watching(void);
NORETURN void yield_spinning_thread(void);
NORETURN void interrupt_thread(void);

/* ---- instructions.c and decoder.c ---- */

void trap_host_instructions(void);
/* Make rdrand, rdseed and rdpid in this private mapping of code fault. */
void disarm_random_instructions(u64 start, u64 size, int protection);
/* Carry out the instruction that faulted, if it is one whose result would come from the host. */
bool emulate_instruction(const siginfo_t *fault);
/* By the number that instructions use for it. */
u64 *register_numbered(Registers *all, int number);

#define INSTRUCTION_BYTES_MAX 15
/* Return the size of an instruction, and where its opcode is; or 0 for bytes that no compiler
 * emits. It may read twice INSTRUCTION_BYTES_MAX. */
int decode_instruction(const u8 *start, const u8 **opcode);
typedef enum { MAY_STORE, STORES_IF_EQUAL, STORES_NOTHING } Storing;
/* It knows only the instructions of simple loops that wait, and reads as much. */
Storing storing_of(const u8 *start);

/* Delays that provoke races. None of this acts unless `setup.races` is set. */
#pragma once
#include "threads.h"

/* ---- races.c ---- */

typedef enum {
    USUAL_POINT,
    LOCK_POINT,  /* where Python has taken or released a lock */
    MINOR_POINT, /* in code that is unlikely to be at fault, such as Python's standard library */
    EXCLUSIVE_POINT, /* where a delayed thread keeps the other threads of its process from running
                      */
} PointKind;

/* Decide whether the thread is delayed at this point. If so, the caller must call `serve_delay`.
 * This function does not wait, so it can also run on the program's stack. */
bool plan_delay(u64 point, PointKind kind);
/* The same for a thread that has computed for so long that time should pass. */
void plan_rest(void);
void serve_delay(void);
void maybe_delay(u64 point, PointKind kind);
void maybe_delay_call(void);
/* Whether the thread runs Go's scheduler or garbage collector, instead of a goroutine. */
bool is_in_go_runtime(void);
/* No thread is ready: let those in lockstep take their next step. Return whether there are any. */
bool begin_next_step(void);

/* ---- elf.c ---- */

/* The program has mapped this part of a real file as private code. */
void instrument_code(int real, long offset, u64 start, u64 size, int protection);
void forget_instrumentation(void); /* at an exec */

extern bool runs_go; /* whether this process does */

typedef struct ElfFile ElfFile;
/* Return the address of a function that the file exports in the mapped part, or NULL. */
void *exported_function(const ElfFile *file, const char *name);

/* ---- atomics.c ---- */

/* Make the atomic instructions of one function trap. It must be writable. Return where its
 * decoding has ended. */
u8 *trap_atomics(u8 *start, const u8 *end);
/* Handle the fault if it comes from such an instruction; return whether it does. */
bool pass_atomic(const siginfo_t *fault);
/* Let the atomic instructions in this range trap only after `trap_deferred_atomics`. */
void defer_atomics(u64 start, u64 end);
void trap_deferred_atomics(void);
/* Let the instructions trap again that this process has passed while it could not be delayed. */
void trap_resting_atomics(void);
void forget_resting_atomics(u64 start, u64 size); /* since that memory is unmapped */

/* ---- cpython.c ---- */

/* Return whether this writable code is a Python interpreter, which is then hooked. */
bool hook_interpreter(const ElfFile *file);
bool has_interpreter(void);
void forget_interpreter(void);

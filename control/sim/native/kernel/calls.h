/* The table of system calls. Each file ends with the rows of the calls that it serves. */
#pragma once
#include "threads.h"

#define ARGUMENT_COUNT 6

typedef enum { IS_VALUE, IS_FILE, IS_SOCKET, IS_PATH, IS_INPUT, IS_OUTPUT } ArgumentKind;

/* What is checked before the handler runs; arguments that a row leaves out are values. */
typedef struct {
    u8 kind;
    bool may_be_null;
    u16 size;
} Argument;

// clang-format off
#define VALUE           {IS_VALUE, false, 0}
#define OPEN_FILE       {IS_FILE, false, 0}   /* the handler gets a File *; or EBADF */
#define SOCKET          {IS_SOCKET, false, 0} /* the same; or ENOTSOCK */
#define PATH            {IS_PATH, false, 0}   /* this and the others: or EFAULT */
#define PATH_OR_NULL    {IS_PATH, true, 0}
#define IN(type)        {IS_INPUT, false, sizeof(type)}
#define IN_OR_NULL(type)  {IS_INPUT, true, sizeof(type)}
#define OUT(type)       {IS_OUTPUT, false, sizeof(type)}
#define OUT_OR_NULL(type) {IS_OUTPUT, true, sizeof(type)}

/* A handler declares the arguments that it needs, with their types. On x86-64 each comes in a
 * register of its own, so all handlers can be called alike. */
#define CALL(call, handler, ...) {SYS_##call, #call, (void (*)(void))(handler), {__VA_ARGS__}}
#define END_OF_CALLS {.name = NULL}
// clang-format on

typedef struct {
    int number;
    const char *name;
    void (*handler)(void);
    Argument arguments[ARGUMENT_COUNT];
} Call;

/* The outcome of a call that a signal has interrupted: EINTR, unless the handler has SA_RESTART. */
#define RESTART (-512)
/* The same for a call that is always made again. */
#define RESTART_ALWAYS (-513)

static inline long restartable(long outcome) {
    return outcome == -EINTR ? RESTART : outcome;
}

void index_calls(void);
NORETURN void serve_call(void);
/* The name of the call that this thread is in. */
const char *call_name(void);
const char *name_of_call(const Thread *thread);
/* The handler of calls that have nothing to do. */
long succeed(void);
/* Tell labrys that this call was asked for what is not simulated, such as a "flag"; return `error`.
 */
long not_simulated(long error, const char *what, long value);

/* Return 0 if the program's text can be read and is short enough, or the error. */
long check_path(const char *path);
bool can_read(const void *start, u64 size);
bool can_write(void *start, u64 size);

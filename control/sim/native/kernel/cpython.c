/* Reports the points at which CPython can switch threads.
 *
 * The interpreter may belong to any virtual environment or image, and may ignore PYTHONPATH. So no
 * Python code is injected. Instead, the start of its evaluation loop is redirected to this file,
 * which gives each thread a trace function through the C API. These functions run as a part of the
 * program, on its stack.
 *
 * Invariant: the GIL is released only where CPython could release it, which is at the start of a
 * function and after a built-in function has returned. At the start of a line the thread sleeps
 * with the GIL instead. A waiting thread then demands the GIL, and the interpreter itself hands it
 * over at its next opportunity, such as the end of a loop's body. */
#include "memory.h"
#include "races.h"
#include "traps.h"

#define CODES_MAX 4096
#define CALL_SITES_MAX 262144
#define EVENTS_PER_REST 10000

enum { CALL_EVENT = 0, LINE_EVENT = 2, BUILTIN_RETURN_EVENT = 6 };

typedef void PyObject;
typedef int Tracer(PyObject *argument, PyObject *frame, int event, PyObject *value);

// clang-format off
#define EACH_PYTHON_FUNCTION(DO) \
    DO(void, PyErr_Clear, (void)) \
    DO(void, PyEval_RestoreThread, (void *state)) \
    DO(void *, PyEval_SaveThread, (void)) \
    DO(void, PyEval_SetProfile, (Tracer *tracer, PyObject *argument)) \
    DO(void, PyEval_SetTrace, (Tracer *tracer, PyObject *argument)) \
    DO(PyObject *, PyFrame_GetCode, (PyObject *frame)) \
    DO(int, PyFrame_GetLineNumber, (PyObject *frame)) \
    DO(long, PyLong_AsLong, (PyObject *number)) \
    DO(PyObject *, PyObject_CallNoArgs, (PyObject *function)) \
    DO(PyObject *, PyObject_GetAttrString, (PyObject *object, const char *name)) \
    DO(int, PyObject_IsTrue, (PyObject *object)) \
    DO(PyObject *, PySys_GetObject, (const char *name)) \
    DO(u64, PyThreadState_GetID, (void *state)) \
    DO(const char *, PyUnicode_AsUTF8, (PyObject *text)) \
    DO(void, Py_DecRef, (PyObject *object))
#define DECLARE_FUNCTION(result, name, arguments) result (*name) arguments;
#define FIND_FUNCTION(result, name, arguments) && (python.name = exported_function(file, #name))
// clang-format on

typedef enum { OWN_CODE, STANDARD_LIBRARY, IMPORT_SYSTEM } Origin;

typedef struct {
    PyObject *object; /* a reference is held, so that no other object gets its address */
    u32 number;       /* unlike the address, it is the same in every installation */
    Origin origin;
} Code;

typedef struct __attribute__((packed)) {
    u8 load_rax[2];
    u64 target;
    u8 jump[2];
} Jump;

typedef struct __attribute__((packed)) {
    u8 jump[6];
    u64 target;
} JumpBack;

/* Each process has its own. */
typedef struct {
    /* The first instructions of the evaluation loop, and a jump to the rest. They have a page of
     * their own, because a CPU is slow to write next to code. */
    u8 moved_start[PAGE_BYTES];
    Code codes[CODES_MAX];
} Hook;

static Hook *const hook = (Hook *)PYTHON_HOOK;

static PRIVATE struct {
    bool is_hooked;
    int (*position)(PyObject *frame);
    EACH_PYTHON_FUNCTION(DECLARE_FUNCTION)
} python;

/* ---- events ---- */

static bool has_part(const char *text, const char *part) {
    while (*text && !starts_with(text, part)) {
        text++;
    }
    return *text;
}

static Origin origin_of(const char *file) {
    if (starts_with(file, "<frozen importlib")) {
        return IMPORT_SYSTEM;
    }
    bool is_standard = starts_with(file, "<frozen ") || has_part(file, "/lib/python3") ||
                       has_part(file, "/lib64/python3");
    return is_standard && !has_part(file, "-packages/") ? STANDARD_LIBRARY : OWN_CODE;
}

static Code describe_code(PyObject *object) {
    PyObject *file = python.PyObject_GetAttrString(object, "co_filename");
    PyObject *line = python.PyObject_GetAttrString(object, "co_firstlineno");
    const char *path = python.PyUnicode_AsUTF8(file);
    if (!path) {
        python.PyErr_Clear();
        path = "";
    }
    u64 name = 0; /* a hash of the last part of the path */
    for (const char *at = path; *at; at++) {
        name = *at == '/' ? 0 : mix(name, *at);
    }
    Code code = {object, mix(name, python.PyLong_AsLong(line)), origin_of(path)};
    python.Py_DecRef(file);
    python.Py_DecRef(line);
    return code;
}

static Code code_of(PyObject *frame) {
    PyObject *object = python.PyFrame_GetCode(frame);
    Code *cached = &hook->codes[mix(0, (u64)object) % CODES_MAX];
    if (cached->object != object) {
        Code code = describe_code(object);
        object = cached->object;
        *cached = code;
    }
    Code code = *cached;
    python.Py_DecRef(object);
    return code;
}

/* Whether this built-in function takes or releases a lock. The result is kept for each call site.
 */
static bool is_for_lock(u64 site, PyObject *function) {
    static enum __attribute__((packed)) { UNSEEN, FOR_LOCK, FOR_OTHER } purposes[CALL_SITES_MAX];
    if (purposes[site % CALL_SITES_MAX] == UNSEEN) {
        PyObject *name = python.PyObject_GetAttrString(function, "__name__");
        const char *text = name ? python.PyUnicode_AsUTF8(name) : NULL;
        bool is_known = text && (same_text(text, "acquire") || same_text(text, "release") ||
                                 same_text(text, "__enter__") || same_text(text, "__exit__"));
        purposes[site % CALL_SITES_MAX] = is_known ? FOR_LOCK : FOR_OTHER;
        python.Py_DecRef(name);
        python.PyErr_Clear();
    }
    return purposes[site % CALL_SITES_MAX] == FOR_LOCK;
}

/* A point is an event together with the last one outside the standard library, which tells the
 * callers of a function apart. Imports are left out, because their steps depend on which modules
 * are compiled already. */
static bool plan_delay_at(PyObject *frame, int event, PyObject *value) {
    Code code = code_of(frame);
    if (code.origin == IMPORT_SYSTEM) {
        return false;
    }
    u64 site = mix(0, (u64)code.number << 32 | (u32)(python.position(frame) * 8 + event));
    u64 point = mix(mix(0, site), current->race.python_event);
    bool is_own = code.origin == OWN_CODE;
    bool is_near_own = is_own || current->race.was_in_own_code;
    current->race.python_event = is_own ? site : current->race.python_event;
    current->race.was_in_own_code = is_own;
    if (++current->race.busy_points > EVENTS_PER_REST) {
        plan_rest();
        return true;
    }
    if (event == LINE_EVENT) {
        return is_own && plan_delay(point, EXCLUSIVE_POINT);
    }
    if (event == BUILTIN_RETURN_EVENT && is_for_lock(site, value)) {
        return plan_delay(point, LOCK_POINT);
    }
    return plan_delay(point, is_near_own ? USUAL_POINT : MINOR_POINT);
}

static int on_profile_event(UNUSED PyObject *argument, PyObject *frame, int event,
                            PyObject *value) {
    bool can_switch = event == CALL_EVENT || event == BUILTIN_RETURN_EVENT;
    if (can_switch && plan_delay_at(frame, event, value)) {
        void *state = python.PyEval_SaveThread();
        enter_delay();
        python.PyEval_RestoreThread(state);
    }
    return 0;
}

static int on_trace_event(UNUSED PyObject *argument, PyObject *frame, int event, PyObject *value) {
    if (event == LINE_EVENT && plan_delay_at(frame, event, value)) {
        enter_delay();
    }
    return 0;
}

/* ---- threads ---- */

/* Whether the program has its own function, as a debugger or a coverage tool does. */
static bool is_taken(const char *getter_name) {
    PyObject *getter = python.PySys_GetObject(getter_name);
    PyObject *function = getter ? python.PyObject_CallNoArgs(getter) : NULL;
    bool is_set = !function || python.PyObject_IsTrue(function);
    python.Py_DecRef(function);
    python.PyErr_Clear();
    return is_set;
}

/* `enter_evaluation` calls this first, and continues at the result. Tracing is slow, so it begins
 * only when the process has a second thread. By then most modules are imported. */
void *before_evaluation(void *state, UNUSED void *frame, int is_throwing) {
    u64 id = python.PyThreadState_GetID(state);
    if (!is_throwing && id != current->race.python_state && count_threads(self) > 1) {
        current->race.python_state = id;
        if (!is_taken("getprofile")) {
            python.PyEval_SetProfile(on_profile_event, NULL);
        }
        if (!is_taken("gettrace")) {
            python.PyEval_SetTrace(on_trace_event, NULL);
        }
    }
    return hook->moved_start;
}

/* ---- the hook ---- */

/* Return the size of an instruction that works at any address, as most in a prologue do; or 0. */
static int movable_size(const u8 *at) {
    const u8 *opcode;
    int size = decode_instruction(at, &opcode);
    switch (size ? opcode[0] : 0) {
    case 0x0f: /* endbr64, nop */
        return (opcode[1] & ~1) == 0x1e ? size : 0;
    case 0x50 ... 0x57: /* push */
    case 0x90:          /* nop */
    case 0xb8 ... 0xbf: /* mov */
        return size;
    case 0x31:                                        /* xor */
    case 0x81 ... 0x8d:                               /* arithmetic, test, mov, lea */
        return (opcode[1] & 0xc7) == 0x05 ? 0 : size; /* unless it is relative to rip */
    default:
        return 0;
    }
}

static bool redirect_evaluation(u8 *start) {
    int size = 0;
    while (size < (int)sizeof(Jump)) {
        if (!movable_size(start + size)) {
            return false;
        }
        size += movable_size(start + size);
    }
    map_zeros(PYTHON_HOOK, sizeof *hook, READ_WRITE | PROT_EXEC);
    memcpy(hook->moved_start, start, size);
    *(JumpBack *)(hook->moved_start + size) = (JumpBack){{0xff, 0x25}, (u64)start + size};
    *(Jump *)start = (Jump){{0x48, 0xb8}, (u64)enter_evaluation, {0xff, 0xe0}};
    return true;
}

bool hook_interpreter(const ElfFile *file) {
    static const char warning[] = "labrys: this Python cannot be traced, so its threads are "
                                  "delayed only at system calls\n";
    u8 *evaluation = exported_function(file, "_PyEval_EvalFrameDefault");
    if (!evaluation || python.is_hooked) {
        return evaluation;
    }
    python.is_hooked = true EACH_PYTHON_FUNCTION(FIND_FUNCTION) && redirect_evaluation(evaluation);
    python.position = exported_function(file, "PyFrame_GetLasti"); /* since 3.11 */
    python.position = python.position ? python.position : python.PyFrame_GetLineNumber;
    if (!python.is_hooked) {
        request("output", "b", warning, sizeof warning - 1);
    }
    return true;
}

bool has_interpreter(void) {
    return python.is_hooked;
}

void forget_interpreter(void) {
    python.is_hooked = false;
}

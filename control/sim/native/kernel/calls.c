/* Serving a system call. No call of the program reaches the host as it is. */
#include "calls.h"
#include "container.h"
#include "files.h"
#include "installation.h"
#include "signals.h"

#define NUMBER_LIMIT 1024
#define CALL_NS 1000
#define READING_NS 100
/* Whoever only reads the clock waits for a time to come. After so many readings in a row each takes
 * longer than the last, up to a limit. */
#define PATIENT_READINGS 500
#define READINGS_MAX 1000
#define REFUSALS_MAX 256
#define STANDARD_ERROR 2
#ifndef SYS_landlock_create_ruleset /* the headers are older than Linux 5.13 */
#define SYS_landlock_create_ruleset 444
#endif

typedef long Handler(long, long, long, long, long, long);

extern const Call aio_calls[], clock_calls[], copy_calls[], counter_calls[], descriptor_calls[],
    disk_calls[], epoll_calls[], exec_calls[], exit_calls[], futex_calls[], lock_calls[],
    machine_calls[], memory_calls[], message_calls[], notice_calls[], option_calls[], path_calls[],
    poll_calls[], priority_calls[], process_calls[], segment_calls[], signal_calls[],
    credential_calls[], listing_calls[], owner_calls[], socket_calls[], status_calls[],
    stream_calls[], thread_calls[], timer_calls[], transfer_calls[];

static long be_absent(void) {
    return -ENOSYS;
}

/* Libraries try these and then use other calls, since many a Linux lacks or forbids them. */
static const Call optional_calls[] = {
    CALL(clone3, be_absent),
    CALL(rseq, be_absent),
    CALL(membarrier, be_absent),
    CALL(pidfd_open, be_absent),
    CALL(get_mempolicy, be_absent),
    CALL(landlock_create_ruleset, be_absent),
    END_OF_CALLS,
};

static const Call *const tables[] = {
    aio_calls,        clock_calls,    copy_calls,    counter_calls, descriptor_calls, disk_calls,
    epoll_calls,      exec_calls,     exit_calls,    futex_calls,   lock_calls,       machine_calls,
    memory_calls,     message_calls,  notice_calls,  option_calls,  optional_calls,   path_calls,
    poll_calls,       priority_calls, process_calls, segment_calls, signal_calls,     socket_calls,
    credential_calls, listing_calls,  owner_calls,   status_calls,  stream_calls,     thread_calls,
    timer_calls,      transfer_calls,
};

static const Call *by_number[NUMBER_LIMIT];

void index_calls(void) {
    for (int i = 0; i < COUNT(tables); i++) {
        for (const Call *call = tables[i]; call->name; call++) {
            by_number[call->number] = call;
        }
    }
}

static const Call *call_of(const Thread *thread) {
    u32 number = thread->registers.rax;
    return number < NUMBER_LIMIT ? by_number[number] : NULL;
}

static const Call *current_call(void) {
    return call_of(current);
}

const char *name_of_call(const Thread *thread) {
    return call_of(thread) ? call_of(thread)->name : "an unknown call";
}

const char *call_name(void) {
    return name_of_call(current);
}

long succeed(void) {
    return 0;
}

/* ---- what is not simulated ---- */

static bool is_new_refusal(u64 hash) {
    static u64 known[REFUSALS_MAX];
    static int count;
    for (int i = 0; i < count; i++) {
        if (known[i] == hash) {
            return false;
        }
    }
    if (count == REFUSALS_MAX) {
        give_up("uses more than %d calls and flags that are not simulated", (long)REFUSALS_MAX);
    }
    known[count++] = hash;
    return true;
}

static void report_missing(void) {
    long number = (u32)current->registers.rax;
    if (is_new_refusal(number)) {
        request("missing", "n", number);
    }
}

long not_simulated(long error, const char *what, long value) {
    char line[200];
    long length = format(line, sizeof line, "labrys: %s with %s 0x%x is not simulated\n",
                         call_name(), what, value);
    u64 hash = 0;
    for (long i = 0; i < length; i++) {
        hash = mix(hash, line[i]);
    }
    if (is_new_refusal(hash)) {
        request("output", "b", line, length);
    }
    report_missing();
    return error;
}

/* ---- arguments ---- */

static bool can_access(u64 start, u64 size, bool writes) {
    if (size && (start >= KERNEL_BASE || size > KERNEL_BASE - start)) {
        return false;
    }
    for (u64 at = start; at < start + size; at = PAGE_DOWN(at) + PAGE_BYTES) {
        if (!(writes ? probe_write((void *)at) : probe_read((void *)at))) {
            return false;
        }
    }
    return true;
}

bool can_read(const void *start, u64 size) {
    return can_access((u64)start, size, false);
}

bool can_write(void *start, u64 size) {
    return can_access((u64)start, size, true);
}

long check_path(const char *path) {
    for (int i = 0; i < PATH_BYTES; i++) {
        if (!probe_read(path + i)) {
            return -EFAULT;
        }
        if (!path[i]) {
            return 0;
        }
    }
    return -ENAMETOOLONG;
}

static long hold_file(long *value, bool must_be_socket) {
    File *file = file_at(*value);
    if (!file) {
        return -EBADF;
    }
    if (must_be_socket && !file->socket.family) {
        return -ENOTSOCK;
    }
    hold(file);
    *value = (long)file;
    return 0;
}

static long prepare_argument(Argument argument, long *value) {
    if (argument.kind == IS_VALUE || (argument.may_be_null && !*value)) {
        return 0;
    }
    if (argument.kind == IS_FILE || argument.kind == IS_SOCKET) {
        return hold_file(value, argument.kind == IS_SOCKET);
    }
    if (argument.kind == IS_PATH) {
        return check_path((const char *)*value);
    }
    return can_access(*value, argument.size, argument.kind == IS_OUTPUT) ? 0 : -EFAULT;
}

/* ---- a call ---- */

/* Docker has forbidden io_uring since version 25, so a simulated container lacks nothing there. */
static long refuse_unknown_call(u32 number) {
    if (container.is_one && number == SYS_io_uring_setup) {
        return -EPERM;
    }
    report_missing();
    return -ENOSYS;
}

static long carry_out(const Registers *registers) {
    const Call *call = current_call();
    if (!call) {
        return refuse_unknown_call(registers->rax);
    }
    long values[ARGUMENT_COUNT] = {registers->rdi, registers->rsi, registers->rdx,
                                   registers->r10, registers->r8,  registers->r9};
    for (int i = 0; i < ARGUMENT_COUNT; i++) {
        long error = prepare_argument(call->arguments[i], &values[i]);
        if (error) {
            return error;
        }
    }
    return ((Handler *)call->handler)(values[0], values[1], values[2], values[3], values[4],
                                      values[5]);
}

static void trace_call(const Registers *registers, long outcome) {
    const u64 values[] = {registers->rdi, registers->rsi};
    const char *path = "";
    for (int i = 0; i < COUNT(values) && current_call(); i++) {
        if (current_call()->arguments[i].kind == IS_PATH && !check_path((const char *)values[i])) {
            path = (const char *)values[i];
        }
    }
    char line[PATH_BYTES];
    long length = format(line, sizeof line, "%d %d @%x %s(%x %x %x %s) = %d\n", now_ns,
                         (long)current->tid, registers->rip, call_name(), registers->rdi,
                         registers->rsi, registers->rdx, path, outcome);
    HOST(write, STANDARD_ERROR, line, length);
}

static void spend_time(bool reads_clock) {
    current->readings = reads_clock ? MIN(current->readings + 1, READINGS_MAX) : 0;
    long taken_ns =
        reads_clock ? READING_NS * MAX(current->readings - PATIENT_READINGS, 1) : CALL_NS;
    now_ns += taken_ns;
    busy_ns += taken_ns;
    call_count += !reads_clock;
}

void serve_call(void) {
    Registers *registers = &current->registers;
    bool reads_clock = PAGE_DOWN(registers->rip) == VDSO;
    clean_flags(registers);
    registers->r11 = registers->flags; /* as `syscall` leaves it */
    bool is_free = is_free_call(registers);
    if (!is_free) {
        spend_time(reads_clock);
        maybe_preempt();
    }
    long outcome = carry_out(registers);
    drop_held_file(current);
    current->reads_module &= outcome != -ENOENT;

    if (!is_free) {
        /* Free calls decide in which pages Python has its libraries and the stacks of threads. */
        u64 kept = runs_python() ? PAGE_BYTES - 1 : -1;
        witness(mix(mix(registers->rax, registers->rip & kept), registers->rsp & kept));
        witness(mix(outcome, now_ns));
    }
    if (setup.traces && !reads_clock) {
        trace_call(registers, outcome);
    }
    if (outcome != RESTART && outcome != RESTART_ALWAYS) {
        registers->rax = outcome;
    } else if (outcome == RESTART_ALWAYS || next_signal_restarts()) {
        registers->rip -= SYSCALL_BYTES;
    } else {
        registers->rax = -EINTR;
    }
    return_to_program();
}

/* Reports for faults that wait for an event, and the stall of a thread at a place.
 *
 * A place is a call together with its callers. Go and many others keep frame pointers; for the rest
 * the depth of the stack stands for the callers. */
#include "watch.h"
#include "calls.h"
#include "disk.h"
#include <time.h>

#define PLACES_MAX 4096
#define CALLERS_MAX 6
#define FRAME_BYTES_MAX (64 * KIB)
/* Go moves its stacks, but by multiples of this. */
#define DEPTH_BYTES 2048

typedef struct {
    u64 number;
    bool is_chosen;
} CodePlace;

static bool wants_calls;
static CodePlace places[PLACES_MAX]; /* by the end of their numbers; the first one stays */

void on_watch(void) {
    setup.watches_files = take_number();
    wants_calls = take_number();
    memset(places, 0, sizeof places);
}

void on_stall(void) {
    u64 number = take_number();
    places[number % PLACES_MAX] = (CodePlace){number, true};
}

/* ---- files ---- */

static void report(const char *verb, const char *path) {
    request("operation", "ntb", (long)current->tid, verb, path, text_length(path));
    suspend(NULL, NULL, NEVER, false);
}

void report_operation(const char *verb, const File *file) {
    if (setup.watches_files && file->is_data) {
        char path[PATH_BYTES];
        path_of(file->real, path);
        report(verb, path);
    }
}

void report_write(const File *file) {
    if (file->is_data) {
        char path[PATH_BYTES];
        path_of(file->real, path);
        request("wrote", "nb", file->inode->real_number, path, text_length(path));
    }
}

void report_naming(void) {
    static const struct {
        int number;
        const char *verb;
        int argument; /* which one has the path */
    } namings[] = {
        {SYS_open, "create", 0},   {SYS_creat, "create", 0},    {SYS_openat, "create", 1},
        {SYS_mkdir, "create", 0},  {SYS_mkdirat, "create", 1},  {SYS_link, "create", 1},
        {SYS_linkat, "create", 3}, {SYS_symlink, "create", 1},  {SYS_symlinkat, "create", 2},
        {SYS_unlink, "remove", 0}, {SYS_unlinkat, "remove", 1}, {SYS_rmdir, "remove", 0},
        {SYS_rename, "rename", 0}, {SYS_renameat, "rename", 1}, {SYS_renameat2, "rename", 1},
    };
    const Registers *registers = &current->registers;
    const u64 arguments[] = {registers->rdi, registers->rsi, registers->rdx, registers->r10};
    for (int i = 0; i < COUNT(namings) && setup.watches_files; i++) {
        if (namings[i].number == (int)registers->rax) {
            report(namings[i].verb, (const char *)arguments[namings[i].argument]);
        }
    }
}

/* ---- calls ---- */

/* Return how many return addresses the frame pointers give. */
static int find_callers(const Registers *registers, u64 callers[CALLERS_MAX]) {
    int count = 0;
    const u64 *frame = (const u64 *)registers->rbp;
    while (count < CALLERS_MAX && can_read(frame, 2 * sizeof *frame) &&
           frame[0] - (u64)frame - 1 < FRAME_BYTES_MAX) {
        callers[count++] = frame[1];
        frame = (const u64 *)frame[0];
    }
    return count;
}

static bool reads_time_of_day(const Registers *registers) {
    return registers->rax == SYS_gettimeofday || registers->rax == SYS_time ||
           (registers->rax == SYS_clock_gettime && registers->rdi == CLOCK_REALTIME);
}

static void report_place(u64 number, const u64 *addresses, int count) {
    char words[200];
    const char *what = reads_time_of_day(&current->registers) ? "time of day" : call_name();
    long length = format(words, sizeof words, "%s at", what);
    for (int i = 0; i < count; i++) {
        length += format(words + length, sizeof words - length, " 0x%x", addresses[i]);
    }
    request("passed", "nt", number, words);
}

void watch_call(void) {
    if (!wants_calls || thread_count == 1) {
        return;
    }
    const Registers *registers = &current->registers;
    bool is_in_vdso = PAGE_DOWN(registers->rip) == VDSO;
    u64 addresses[1 + CALLERS_MAX] = {is_in_vdso ? *(u64 *)registers->rsp : registers->rip};
    int count = 1 + find_callers(registers, addresses + 1);
    u64 number = mix(registers->rax, reads_time_of_day(registers));
    for (int i = 0; i < count; i++) {
        number = mix(number, addresses[i]);
    }
    number = mix(number, count == 1 ? registers->rsp % DEPTH_BYTES : 0) >> 2;

    CodePlace *place = &places[number % PLACES_MAX];
    if (place->number == number && place->is_chosen) {
        place->is_chosen = false;
        request("stalled", "nn", (long)current->tid, number);
        suspend(NULL, NULL, NEVER, false);
    } else if (!place->number) {
        place->number = number;
        report_place(number, addresses, count);
    }
}

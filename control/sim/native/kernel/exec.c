/* Loading a program.
 *
 * A real exec would remove this kernel. So it unmaps everything else, and does what Linux does:
 * it maps the program and its dynamic loader, and writes the first stack. Static and dynamic
 * programs are thus alike, and nothing on that stack comes from the host. */
#include "calls.h"
#include "container.h"
#include "memory.h"
#include "path_resolution.h"
#include "races.h"
#include "signals.h"
#include "traps.h"
#include <elf.h>

#define IMAGE_PARTS_MAX 64
#define FIRST_LINE_BYTES 256
#define SCRIPT_DEPTH_MAX 4
#define WORDS_BYTES_MAX (STACK_BYTES / 4)
#define RANDOM_BYTES 16
#define TICKS_PER_SECOND 100
#define BASIC_CPU_FEATURES 0x178bfbff /* edx of cpuid 1 on any x86-64 */
#define AT_SIGNAL_STACK_BYTES 51
#define SIGNAL_FRAME_BYTES (sizeof(SignalFrame) + VECTOR_BYTES + 2 * RED_ZONE_BYTES)

typedef struct {
    u64 base;
    u64 entry;
    u64 parts; /* where its program headers are */
    u64 part_count;
    char loader[FIRST_LINE_BYTES];
} Image;

/* The arguments, the environment and the path, one after the other in the kernel's memory. */
typedef struct {
    char *bytes;
    long size;
    long argument_count;
    long variable_count;
} Words;

static void map_part(int real, const Elf64_Phdr *part, u64 base) {
    u64 start = base + part->p_vaddr;
    u64 low = PAGE_DOWN(start);
    u64 file_end = start + part->p_filesz;
    u64 zeros = part->p_filesz ? PAGE_UP(file_end) : low;
    int protection = PROT_READ | (part->p_flags & PF_W ? PROT_WRITE : 0) |
                     (part->p_flags & PF_X ? PROT_EXEC : 0);
    if (part->p_filesz) {
        long offset = part->p_offset - (start - low);
        if (HOST(mmap, low, file_end - low, protection, MAP_PRIVATE | MAP_FIXED, real, offset) <
            0) {
            give_up("%s cannot be mapped (is its folder mounted noexec?)", self->program);
        }
        if (part->p_memsz > part->p_filesz && protection & PROT_WRITE) {
            memset((void *)file_end, 0, zeros - file_end);
        }
        if (protection & PROT_EXEC) {
            disarm_random_instructions(start, part->p_filesz, protection);
            instrument_code(real, offset, low, file_end - low, protection);
        }
    }
    if (start + part->p_memsz > zeros) {
        map_zeros(zeros, start + part->p_memsz - zeros, protection);
    }
}

/* Map an ELF file, at `base` if it can lie anywhere, and close it. */
static Image load_image(int real, u64 base) {
    Elf64_Ehdr head = {0};
    Elf64_Phdr parts[IMAGE_PARTS_MAX];
    HOST(pread64, real, &head, sizeof head, 0);
    if (head.e_machine != EM_X86_64 || head.e_ident[EI_CLASS] != ELFCLASS64 ||
        head.e_phnum > IMAGE_PARTS_MAX) {
        give_up("%s is not for x86-64", self->program);
    }
    long parts_size = head.e_phnum * sizeof *parts;
    if (HOST(pread64, real, parts, parts_size, head.e_phoff) != parts_size) {
        give_up("%s is truncated", self->program);
    }
    Image image = {.base = head.e_type == ET_EXEC ? 0 : base, .part_count = head.e_phnum};
    image.entry = image.base + head.e_entry;
    for (const Elf64_Phdr *part = parts; part < parts + head.e_phnum; part++) {
        if (part->p_type == PT_INTERP) {
            HOST(pread64, real, image.loader, MIN(part->p_filesz, sizeof image.loader - 1),
                 part->p_offset);
        }
        if (part->p_type != PT_LOAD) {
            continue;
        }
        map_part(real, part, image.base);
        if (head.e_phoff - part->p_offset < part->p_filesz) {
            image.parts = image.base + part->p_vaddr + head.e_phoff - part->p_offset;
        }
    }
    HOST(close, real);
    return image;
}

static long count_texts(char **texts) {
    long count = 0;
    while (texts && texts[count]) {
        count++;
    }
    return count;
}

/* Copy texts to `to`, unless that is NULL; return their size. */
static long pack_texts(char *to, char **texts) {
    long size = 0;
    for (; texts && *texts; texts++) {
        long length = text_length(*texts) + 1;
        if (to) {
            memcpy(to + size, *texts, length);
        }
        size += length;
    }
    return size;
}

static Words save_words(const char *path, char **arguments, char **environment) {
    char *last[] = {(char *)path, NULL};
    Words words = {.argument_count = count_texts(arguments),
                   .variable_count = count_texts(environment)};
    words.bytes = allocate(pack_texts(NULL, arguments) + pack_texts(NULL, environment) +
                           pack_texts(NULL, last));
    words.size += pack_texts(words.bytes, arguments);
    note_arguments(words.bytes, words.size);
    words.size += pack_texts(words.bytes + words.size, environment);
    words.size += pack_texts(words.bytes + words.size, last);
    return words;
}

/* Write pointers to so many texts, and NULL; move `at` and `text` behind them. */
static void list_texts(u64 **at, char **text, long count) {
    for (; count; count--) {
        *(*at)++ = (u64)*text;
        *text += text_length(*text) + 1;
    }
    *(*at)++ = 0;
}

/* Return the first stack pointer. */
static u64 write_stack(const Words *words, const Image *program, u64 loader_base) {
    static const char platform_name[] = "x86_64";
    enum { FACT_WORDS_MAX = 48 };
    map_zeros(STACK_TOP - STACK_BYTES, STACK_BYTES, READ_WRITE);
    char *text = memcpy((char *)STACK_TOP - sizeof(u64) - words->size, words->bytes, words->size);
    char *platform = memcpy(text - sizeof platform_name, platform_name, sizeof platform_name);
    char *random = platform - RANDOM_BYTES;
    fill_random(random, RANDOM_BYTES);

    long word_count = words->argument_count + words->variable_count + FACT_WORDS_MAX;
    u64 sp = ((u64)random - word_count * sizeof(u64)) & -16UL;
    u64 *at = (u64 *)sp;
    *at++ = words->argument_count;
    list_texts(&at, &text, words->argument_count);
    list_texts(&at, &text, words->variable_count);
    const u64 facts[][2] = {
        {AT_SYSINFO_EHDR, VDSO},
        {AT_PHDR, program->parts},
        {AT_PHENT, sizeof(Elf64_Phdr)},
        {AT_PHNUM, program->part_count},
        {AT_PAGESZ, PAGE_BYTES},
        {AT_BASE, loader_base},
        {AT_ENTRY, program->entry},
        {AT_UID, self->ids.user[REAL]},
        {AT_EUID, self->ids.user[EFFECTIVE]},
        {AT_GID, self->ids.group[REAL]},
        {AT_EGID, self->ids.group[EFFECTIVE]},
        {AT_SECURE, false},
        {AT_RANDOM, (u64)random},
        {AT_CLKTCK, TICKS_PER_SECOND},
        {AT_HWCAP, BASIC_CPU_FEATURES},
        {AT_PLATFORM, (u64)platform},
        {AT_EXECFN, (u64)text},
        {AT_SIGNAL_STACK_BYTES, SIGNAL_FRAME_BYTES},
        {AT_NULL, 0},
    };
    memcpy(at, facts, sizeof facts);
    return sp;
}

static void name_thread_after(const char *path) {
    const char *name = path;
    for (; *path; path++) {
        if (*path == '/') {
            name = path + 1;
        }
    }
    format(current->name, sizeof current->name, "%s", name);
}

static void drop_old_program(void) {
    release_parent();
    remove_other_threads();
    release_futexes(current);
    delete_timers();
    for (int fd = 0; fd < FILES_MAX; fd++) {
        if (self->closes_on_exec[fd]) {
            close_descriptor(fd);
        }
    }
    for (int signal = 1; signal <= SIGNAL_MAX; signal++) {
        bool stays_ignored = self->actions[signal].handler == HANDLER_IGNORE;
        self->actions[signal] =
            (Action){.handler = stays_ignored ? HANDLER_IGNORE : HANDLER_DEFAULT};
    }
    clear_address_space();
    forget_instrumentation();
    renew_capabilities();

    current->tid = self->pid;
    current->signal_stack = (stack_t){.ss_flags = SS_DISABLE};
    current->thread_pointer = 0;
    set_thread_pointer(0);
    reset_vectors();
}

static NORETURN void replace_program(int real, Words words) {
    path_of(real, self->program);
    drop_old_program();
    Image program = load_image(real, PROGRAM_BASE);
    Image loader = {.entry = program.entry};
    if (*program.loader) {
        long loader_file = HOST(open, program.loader, O_RDONLY);
        if (loader_file < 0) {
            give_up("%s lacks its loader %s", self->program, program.loader);
        }
        loader = load_image(loader_file, MAPS_TOP);
    }
    u64 sp = write_stack(&words, &program, loader.base);
    release(words.bytes);
    if (setup.announces_programs && !is_health_check()) {
        announce_program(self->real_pid, program.entry, self->program);
    }
    current->registers = (Registers){.rsp = sp, .rip = loader.entry, .flags = FIXED_FLAGS};
    return_to_program();
}

static bool is_blank(char letter) {
    return letter == ' ' || letter == '\t';
}

/* Return the arguments for the interpreter that `line` names, with at most one option. */
static char **script_arguments(char *line, const char *path, char **arguments) {
    char *end = line;
    while (*end && *end != '\n') {
        end++;
    }
    while (end > line && is_blank(end[-1])) {
        end--;
    }
    *end = 0;
    long count = count_texts(arguments);
    char **words = allocate((count + 4) * sizeof *words);
    char **next = words;
    while (is_blank(*line)) {
        line++;
    }
    *next++ = line;
    while (*line && !is_blank(*line)) {
        line++;
    }
    while (is_blank(*line)) {
        *line++ = 0;
    }
    if (*line) {
        *next++ = line;
    }
    *next++ = (char *)path;
    for (long i = 1; i < count; i++) {
        *next++ = arguments[i];
    }
    *next = NULL;
    return words;
}

/* Return the real file, and its first bytes. */
static long open_program(const char *path, char start[FIRST_LINE_BYTES]) {
    Place place;
    locate(&place, AT_FDCWD, path, TO_LOOK);
    long real = refusal_of_access(&place, X_OK);
    if (!real) {
        real = HOST(access, place.path, X_OK);
    }
    if (!real) {
        real = HOST(open, place.path, O_RDONLY | O_NONBLOCK);
    }
    memset(start, 0, FIRST_LINE_BYTES);
    if (real >= 0 && HOST(pread64, real, start, FIRST_LINE_BYTES - 1, 0) < 0) {
        HOST(close, real);
        return -EACCES;
    }
    return real;
}

long execute(const char *path, char **arguments, char **environment) {
    char starts[SCRIPT_DEPTH_MAX + 1][FIRST_LINE_BYTES];
    if (pack_texts(NULL, arguments) + pack_texts(NULL, environment) > WORDS_BYTES_MAX) {
        return -E2BIG;
    }
    const char *first_path = path;
    for (int depth = 0; depth <= SCRIPT_DEPTH_MAX; depth++) {
        long real = open_program(path, starts[depth]);
        if (real < 0) {
            return real;
        }
        if (starts_with(starts[depth], ELFMAG)) {
            name_thread_after(first_path);
            replace_program(real, save_words(first_path, arguments, environment));
        }
        HOST(close, real);
        if (!starts_with(starts[depth], "#!")) {
            return -ENOEXEC;
        }
        arguments = script_arguments(starts[depth] + 2, path, arguments);
        path = arguments[0];
    }
    return -ELOOP;
}

const Call exec_calls[] = {
    CALL(execve, execute, PATH, IN_OR_NULL(char *), IN_OR_NULL(char *)),
    END_OF_CALLS,
};

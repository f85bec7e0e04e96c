/* Finds the functions of a program or library when its code is mapped, for races.h.
 *
 * Code is changed only within the bounds of a function, because tables of constants can lie between
 * functions. The bounds come from the unwind information and the exported symbols, which stripping
 * keeps. Go has neither, but pads its functions with breakpoints. */
#include "memory.h"
#include "races.h"
#include "traps.h"
#include <elf.h>
#include <sys/stat.h>

#define GO_PADDING 0xcc
#define GO_ALIGNMENT 16

struct ElfFile {
    const u8 *bytes;
    u64 size;
    const Elf64_Shdr *sections;
    int section_count;
    u64 bias; /* from an address in the file to the same address in memory */
    u64 start;
    u64 end; /* these two bound the mapped code */
};

PRIVATE bool runs_go;

static bool has_bytes(const ElfFile *file, u64 offset, u64 size) {
    return offset <= file->size && size <= file->size - offset;
}

static bool has_contents(const ElfFile *file, const Elf64_Shdr *section) {
    return section->sh_type != SHT_NOBITS && has_bytes(file, section->sh_offset, section->sh_size);
}

static bool has_name(const ElfFile *file, u32 table, u32 offset, const char *name) {
    const Elf64_Shdr *names = file->sections + table;
    long size = text_length(name) + 1;
    return table < (u32)file->section_count && has_contents(file, names) &&
           (u64)offset + size <= names->sh_size &&
           same_bytes(file->bytes + names->sh_offset + offset, name, size);
}

static const Elf64_Shdr *section_named(const ElfFile *file, const char *name) {
    u32 table = ((const Elf64_Ehdr *)file->bytes)->e_shstrndx;
    for (int i = 0; i < file->section_count; i++) {
        const Elf64_Shdr *section = file->sections + i;
        if (has_name(file, table, section->sh_name, name) && has_contents(file, section)) {
            return section;
        }
    }
    return NULL;
}

/* Return the memory of a range in the file's addresses, or NULL unless all of it is mapped code. */
static u8 *mapped_code(const ElfFile *file, u64 address, u64 size) {
    u64 start = file->bias + address;
    return start >= file->start && start < file->end && size <= file->end - start ? (u8 *)start
                                                                                  : NULL;
}

static u8 *function_of(const ElfFile *file, const Elf64_Sym *symbol) {
    bool is_defined = ELF64_ST_TYPE(symbol->st_info) == STT_FUNC && symbol->st_shndx != SHN_UNDEF;
    return is_defined ? mapped_code(file, symbol->st_value, symbol->st_size) : NULL;
}

void *exported_function(const ElfFile *file, const char *name) {
    const Elf64_Shdr *table = section_named(file, ".dynsym");
    for (u64 i = 0; table && i < table->sh_size / sizeof(Elf64_Sym); i++) {
        const Elf64_Sym *symbol = (const Elf64_Sym *)(file->bytes + table->sh_offset) + i;
        if (function_of(file, symbol) && has_name(file, table->sh_link, symbol->st_name, name)) {
            return function_of(file, symbol);
        }
    }
    return NULL;
}

/* ---- the three sources of bounds ---- */

static void trap_exported_functions(const ElfFile *file) {
    const Elf64_Shdr *table = section_named(file, ".dynsym");
    for (u64 i = 0; table && i < table->sh_size / sizeof(Elf64_Sym); i++) {
        const Elf64_Sym *symbol = (const Elf64_Sym *)(file->bytes + table->sh_offset) + i;
        u8 *start = function_of(file, symbol);
        if (start) {
            trap_atomics(start, start + symbol->st_size);
        }
    }
}

/* Linkers write the start of a function as 32 bits, relative to the field itself. */
static void trap_unwindable_functions(const ElfFile *file) {
    typedef struct {
        u32 length;
        u32 common_entry; /* 0 if this entry describes no function */
        int start;
        u32 size;
    } Entry;
    const Elf64_Shdr *frames = section_named(file, ".eh_frame");
    for (u64 at = 0; frames && at + sizeof(Entry) <= frames->sh_size;) {
        const Entry *entry = (const Entry *)(file->bytes + frames->sh_offset + at);
        u64 address = frames->sh_addr + at + offsetof(Entry, start) + entry->start;
        u8 *start = mapped_code(file, address, entry->size);
        if (entry->length && entry->common_entry && start) {
            trap_atomics(start, start + entry->size);
        }
        at += sizeof entry->length + entry->length;
    }
}

static void trap_go_functions(const ElfFile *file) {
    const Elf64_Shdr *text = section_named(file, ".text");
    u8 *start = text ? mapped_code(file, text->sh_addr, text->sh_size) : NULL;
    if (!start || !section_named(file, ".go.buildinfo")) {
        return;
    }
    runs_go = true;
    const u8 *end = start + text->sh_size;
    for (u8 *next = start + GO_ALIGNMENT; next < end; next += GO_ALIGNMENT) {
        /* If an instruction reaches beyond `next`, these bytes are a part of a constant. */
        if (next[-1] == GO_PADDING && next[-2] == GO_PADDING && trap_atomics(start, next) <= next) {
            start = next;
        }
    }
    /* The last function, often one of `main`, may have no padding. With cgo, C code comes last. */
    if (!section_named(file, ".eh_frame")) {
        trap_atomics(start, end);
    }
}

/* ---- a mapping ---- */

/* Fill in the sections and the bias; return whether this is an ELF file with code at the offset. */
static bool read_headers(ElfFile *file, u64 offset) {
    const Elf64_Ehdr *head = (const Elf64_Ehdr *)file->bytes;
    if (!has_bytes(file, 0, sizeof *head) || !same_bytes(head->e_ident, ELFMAG, SELFMAG) ||
        !has_bytes(file, head->e_phoff, head->e_phnum * sizeof(Elf64_Phdr)) ||
        !has_bytes(file, head->e_shoff, head->e_shnum * sizeof(Elf64_Shdr))) {
        return false;
    }
    file->sections = (const Elf64_Shdr *)(file->bytes + head->e_shoff);
    file->section_count = head->e_shnum;
    for (int i = 0; i < head->e_phnum; i++) {
        const Elf64_Phdr *part = (const Elf64_Phdr *)(file->bytes + head->e_phoff) + i;
        if (part->p_type == PT_LOAD && part->p_flags & PF_X &&
            PAGE_DOWN(part->p_offset) == offset) {
            file->bias = file->start - PAGE_DOWN(part->p_vaddr);
            file->end = MIN(file->end, file->bias + part->p_vaddr + part->p_filesz);
            return true;
        }
    }
    return false;
}

static void instrument_file(const ElfFile *file) {
    if (hook_interpreter(file)) {
        return;
    }
    if (exported_function(file, "pthread_mutex_lock")) {
        if (has_interpreter()) {
            defer_atomics(file->start, file->end);
        }
        trap_exported_functions(file); /* musl has no unwind information */
    }
    trap_unwindable_functions(file);
    trap_go_functions(file);
}

void instrument_code(int real, long offset, u64 start, u64 size, int protection) {
    struct stat status;
    if (!setup.races || HOST(fstat, real, &status)) {
        return;
    }
    long bytes = HOST(mmap, NULL, status.st_size, PROT_READ, MAP_PRIVATE, real, 0);
    if (bytes < 0) {
        return;
    }
    /* The decoder may read beyond an instruction. */
    u64 end = MIN(start + size, PAGE_UP(start + size) - 2 * INSTRUCTION_BYTES_MAX);
    ElfFile file = {.bytes = (u8 *)bytes, .size = status.st_size, .start = start, .end = end};
    if (read_headers(&file, offset) && !HOST(mprotect, start, size, READ_WRITE)) {
        instrument_file(&file);
        HOST(mprotect, start, size, protection);
    }
    HOST(munmap, bytes, status.st_size);
}

void forget_instrumentation(void) {
    runs_go = false;
    forget_interpreter();
    defer_atomics(0, 0);
    memset(&current->race, 0, sizeof current->race);
}

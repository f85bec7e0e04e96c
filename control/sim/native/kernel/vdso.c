/* A vDSO whose functions enter this kernel, so that reading the clock needs no trap.
 *
 * It is a shared library of one page, with just what the loaders of glibc, musl and Go look at. */
#include "clocks.h"
#include "cpu.h"
#include "memory.h"
#include <elf.h>

#define FUNCTION_COUNT 3
#define SYMBOL_COUNT (FUNCTION_COUNT + 1) /* the first symbol is empty */
#define NAME_BYTES 24
#define VERSION_INDEX 2
#define VERSION_HASH 0x3ae75f6 /* the ELF hash of LINUX_2.6 */

typedef struct __attribute__((packed)) {
    u8 load_eax;
    u32 number;
    u8 load_return_address[7];
    u8 load_r11[2];
    u64 target;
    u8 jump[3];
    u8 ret;
} Stub;

typedef struct {
    char none;
    char library[NAME_BYTES];
    char version[NAME_BYTES];
    char functions[FUNCTION_COUNT][NAME_BYTES];
} Names;

typedef struct {
    Elf64_Ehdr head;
    Elf64_Phdr parts[2];
    Elf64_Dyn dynamic[9];
    Elf64_Sym symbols[SYMBOL_COUNT];
    struct {
        u32 bucket_count;
        u32 chain_count;
        u32 bucket;
        u32 chain[SYMBOL_COUNT];
    } hash;
    Elf64_Verdef version; /* Go crashes at its start without one */
    Elf64_Verdaux version_name;
    u16 versions[SYMBOL_COUNT];
    Names names;
    Stub stubs[FUNCTION_COUNT];
} Library;

#define AT(field) offsetof(Library, field)

static const Library without_functions = {
    .head = {.e_ident = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64, ELFDATA2LSB, EV_CURRENT},
             .e_type = ET_DYN,
             .e_machine = EM_X86_64,
             .e_version = EV_CURRENT,
             .e_phoff = AT(parts),
             .e_ehsize = sizeof(Elf64_Ehdr),
             .e_phentsize = sizeof(Elf64_Phdr),
             .e_phnum = COUNT(without_functions.parts)},
    .parts = {{.p_type = PT_LOAD,
               .p_flags = PF_R | PF_X,
               .p_filesz = PAGE_BYTES,
               .p_memsz = PAGE_BYTES,
               .p_align = PAGE_BYTES},
              {.p_type = PT_DYNAMIC,
               .p_flags = PF_R,
               .p_offset = AT(dynamic),
               .p_vaddr = AT(dynamic),
               .p_filesz = sizeof without_functions.dynamic,
               .p_memsz = sizeof without_functions.dynamic,
               .p_align = sizeof(u64)}},
    .dynamic = {{DT_HASH, {AT(hash)}},
                {DT_SYMTAB, {AT(symbols)}},
                {DT_SYMENT, {sizeof(Elf64_Sym)}},
                {DT_STRTAB, {AT(names)}},
                {DT_STRSZ, {sizeof(Names)}},
                {DT_SONAME, {offsetof(Names, library)}},
                {DT_VERDEF, {AT(version)}},
                {DT_VERSYM, {AT(versions)}}},
    .hash = {.bucket_count = 1, .chain_count = SYMBOL_COUNT},
    .version = {.vd_version = VER_DEF_CURRENT,
                .vd_ndx = VERSION_INDEX,
                .vd_cnt = 1,
                .vd_hash = VERSION_HASH,
                .vd_aux = sizeof(Elf64_Verdef)},
    .version_name = {.vda_name = offsetof(Names, version)},
    .names = {.library = "linux-vdso.so.1", .version = "LINUX_2.6"},
};

static void add_function(Library *library, int index, const char *name, int number) {
    int symbol = index + 1;
    format(library->names.functions[index], NAME_BYTES, "%s", name);
    library->symbols[symbol] = (Elf64_Sym){
        .st_name = offsetof(Names, functions) + index * NAME_BYTES,
        .st_info = ELF64_ST_INFO(STB_GLOBAL, STT_FUNC),
        .st_shndx = 1, /* any section but "undefined" */
        .st_value = AT(stubs) + index * sizeof(Stub),
        .st_size = sizeof(Stub),
    };
    library->versions[symbol] = VERSION_INDEX;
    library->hash.chain[symbol] = library->hash.bucket;
    library->hash.bucket = symbol;
    library->stubs[index] = (Stub){
        .load_eax = 0xb8, /* mov $number, %eax */
        .number = number,
        .load_return_address = {0x48, 0x8d, 0x0d, 13}, /* lea ret(%rip), %rcx */
        .load_r11 = {0x49, 0xbb},                      /* movabs $target, %r11 */
        .target = (u64)enter_kernel,
        .jump = {0x41, 0xff, 0xe3}, /* jmp *%r11 */
        .ret = 0xc3,
    };
}

void map_vdso(void) {
    Library *library = (Library *)map_zeros(VDSO, PAGE_BYTES, READ_WRITE);
    *library = without_functions;
    add_function(library, 0, "__vdso_clock_gettime", SYS_clock_gettime);
    add_function(library, 1, "__vdso_gettimeofday", SYS_gettimeofday);
    add_function(library, 2, "__vdso_time", SYS_time);
    HOST(mprotect, VDSO, PAGE_BYTES, PROT_READ | PROT_EXEC);
}

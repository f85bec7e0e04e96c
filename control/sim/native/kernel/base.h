/* What every file of the kernel needs: units, the address space, real calls and a small library.
 *
 * There is no libc here; its headers give only constants and structures. All processes of a node
 * share the kernel's variables and its arena, at the same addresses. What belongs to one real
 * process is marked PRIVATE. Only one process runs at any moment, so there are no locks. */
#pragma once
#define _GNU_SOURCE
#pragma GCC visibility push(hidden)
#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>

typedef uint8_t u8;
typedef uint16_t u16;
typedef uint32_t u32;
typedef uint64_t u64;

#define PRIVATE __attribute__((section(".data")))
#define NORETURN __attribute__((noreturn))
#define UNUSED __attribute__((unused))
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#define COUNT(array) ((long)(sizeof(array) / sizeof *(array)))

#define KIB (1L << 10)
#define MIB (1L << 20)
#define GIB (1L << 30)
#define TIB (1L << 40)
#define PAGE_BYTES 4096L
#define PAGE_DOWN(at) ((u64)(at) & ~(PAGE_BYTES - 1))
#define PAGE_UP(at) PAGE_DOWN((u64)(at) + PAGE_BYTES - 1)
#define PATH_BYTES 4096
#define DELETED " (deleted)" /* the host ends the path of a file without a name with this */

#define US 1000L
#define MS 1000000L
#define SECOND 1000000000L
#define NEVER INT64_MAX

/* The address space, upwards. The host chooses none of it, so its randomization does not matter. */
#define LOWEST_ADDRESS 0x10000UL
#define PROGRAM_BASE 0x155555400000UL /* for a program that can lie anywhere */
#define HEAP_BASE 0x160000000000UL
#define MAPS_BOTTOM (HEAP_BASE + TIB)
#define MAPS_TOP 0x6f0000000000UL /* mappings lie below it, the dynamic loader above */
#define STACK_BYTES (8 * MIB)
#define STACK_TOP 0x6ff000000000UL
#define VDSO (KERNEL_BASE - PAGE_BYTES)
#define KERNEL_BASE 0x700000000000UL /* the linker is told the same */
#define OWN_STACK_BYTES (128 * KIB)
#define SCHEDULER_STACK (KERNEL_BASE + 128 * MIB)
#define TRAP_STACK (SCHEDULER_STACK + OWN_STACK_BYTES)
#define PYTHON_HOOK (KERNEL_BASE + 160 * MIB)
#define INODES (KERNEL_BASE + 192 * MIB)
#define ARENA (KERNEL_BASE + 256 * MIB)
#define KERNEL_END (ARENA + 2 * GIB)
#define HIGHEST_ADDRESS 0x7ffffffff000UL

/* The user and the group of every process and file, except in a container. */
#define USER_ID 1000

/* ---- real system calls ---- */

static inline long host_call(long number, long a, long b, long c, long d, long e, long f) {
    register long r10 __asm__("r10") = d;
    register long r8 __asm__("r8") = e;
    register long r9 __asm__("r9") = f;
    __asm__ volatile("syscall"
                     : "+a"(number)
                     : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return number;
}
#define HOST_CALL(number, a, b, c, d, e, f, ...) \
    host_call(number, (long)(a), (long)(b), (long)(c), (long)(d), (long)(e), (long)(f))
/* Make a real call; missing arguments are 0. As everywhere here, an error is a negative errno. */
#define HOST(name, ...) HOST_CALL(SYS_##name, __VA_ARGS__, 0, 0, 0, 0, 0, 0)

/* ---- string.c ---- */

void *memcpy(void *to, const void *from, size_t size);
void *memset(void *to, int byte, size_t size);
bool same_bytes(const void *one, const void *other, long size);
long text_length(const char *text);
bool same_text(const char *one, const char *other);
bool starts_with(const char *text, const char *start);
/* Return the end of a text from the last occurrence of a letter, or an empty text. */
const char *last_of(const char *text, char letter);
/* Read a number in base 10 or 16, and move `text` behind it. */
u64 parse_number(const char **text, int base);
/* Like snprintf with %s, %d and %x, but numbers are longs. Returns the length of what fitted. */
long format(char *to, long room, const char *form, ...);
long format_list(char *to, long room, const char *form, va_list values);

/* ---- arena.c ---- */

void *allocate(long size);
void release(void *block);
u64 arena_end(void); /* no block has ever lain above it */
void *copy_of(const void *bytes, long size);
#define NEW(type) ((type *)memset(allocate(sizeof(type)), 0, sizeof(type)))

/* ---- random.c ---- */

/* Separate streams, so that a draw for one purpose does not shift those for another. */
typedef enum { FOR_PROGRAM, FOR_SCHEDULE, FOR_NETWORK, PURPOSE_COUNT } Purpose;
void seed_chance(u64 seed);
u64 draw(Purpose purpose);
void fill_random(void *to, long size);
u64 mix(u64 hash, u64 word);

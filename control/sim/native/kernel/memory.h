/* The program's memory. */
#pragma once
#include "threads.h"
#include <sys/mman.h>

#define READ_WRITE (PROT_READ | PROT_WRITE)

/* ---- memory.c ---- */

/* Map private memory exactly there. */
long map_zeros(u64 start, u64 size, int protection);
/* Like mmap on a real file, or on -1; but this kernel chooses the address. */
long map_memory(u64 start, u64 size, int protection, int flags, int real, long offset);
/* Unmap everything but the kernel. */
void clear_address_space(void);

typedef struct {
    u64 start;
    u64 end;
    int protection;
    bool is_shared;
    bool is_nameless; /* it is shared memory, or a file that was removed */
    u64 object;       /* a hash of the file and the offset */
} HostMapping;

/* Return a line for each mapping of this process, upwards; or NULL. The next call replaces them. */
const char *list_host_mappings(void);
HostMapping take_host_mapping(const char **lines);

/* ---- shared_mmap.c: shared mappings, and among them those whose changes labrys must know ---- */

/* Return a number for shared memory that is not a file. That of a file is the address of its inode.
 */
u64 new_shared_object(void);
/* `file` is NULL unless labrys must know the changes. */
void track_mapping(struct File *file, SharedByte first, u64 start, u64 size, int protection);
SharedByte shared_byte_at(const void *address);
bool is_in_data_file(const void *address);
struct Mapping *lowest_mapping(u64 start, u64 size); /* in this range and with a file; or NULL */
void forget_mappings(u64 start, u64 size);
/* After the host has given the program's protection to a range. */
void reprotect_mappings(u64 start, u64 size, int protection);
/* After the host has moved or resized a range. */
void move_mapping(u64 start, u64 size, u64 new_start, u64 new_size);
void inherit_mappings(Process *child);
long flush_mappings(u64 start, u64 size);
/* Return whether a fault was the first write to a page, which now can be repeated. */
bool admit_write(u64 address);
/* Before the host writes into the program's memory: it would fail instead of faulting. */
void admit_writes(u64 start, u64 size);
/* A flush begins: each page's next write is a new change. */
void note_flush(void);
void catch_up_with_flushes(void);

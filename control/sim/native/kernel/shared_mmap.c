/* Writes to a file through shared memory.
 *
 * A power failure loses what was not flushed, so labrys needs the old bytes before each change. A
 * store to memory makes no call. So such mappings are really read-only: the first write to a page
 * faults, the page is told as a change, and then it is writable until the next flush begins.
 *
 * Invariant: a page is really writable only if its old bytes were told after the last flush began.
 * Only a process itself can protect its pages, so it does that before it runs again. The cost is
 * one fault and one page for each page that is written between two flushes.
 *
 * Other shared mappings are listed too, without a file, so that a futex is known at any address. */
#include "disk.h"
#include "memory.h"
#include "races.h"

typedef struct Mapping {
    struct Mapping *next;
    File *file; /* or NULL */
    u64 object;
    u64 start;
    u64 end;
    long offset;    /* of `start` in the file */
    int protection; /* as the program believes */
    bool has_writable_pages;
} Mapping;

static u64 object_count;
static long flush_count;
static PRIVATE long known_flush_count;

static void protect_mapping(Mapping *mapping) {
    if (!mapping->file) {
        return;
    }
    int protection = mapping->protection & PROT_WRITE
                         ? (mapping->protection & ~PROT_WRITE) | PROT_READ
                         : mapping->protection;
    HOST(mprotect, mapping->start, mapping->end - mapping->start, protection);
    mapping->has_writable_pages = false;
}

static void keep_file_of(const Mapping *mapping) {
    if (mapping->file) {
        mapping->file->uses++;
    }
}

static void drop_file_of(const Mapping *mapping) {
    if (mapping->file) {
        drop_file(mapping->file);
    }
}

static Mapping *add_mapping(Process *process, Mapping like) {
    Mapping *mapping = copy_of(&like, sizeof like);
    keep_file_of(mapping);
    mapping->next = process->mappings;
    process->mappings = mapping;
    return mapping;
}

static Mapping *mapping_at(u64 address) {
    Mapping *mapping = self->mappings;
    while (mapping && (address < mapping->start || address >= mapping->end)) {
        mapping = mapping->next;
    }
    return mapping;
}

u64 new_shared_object(void) {
    return ++object_count;
}

SharedByte shared_byte_at(const void *address) {
    const Mapping *mapping = mapping_at((u64)address);
    return mapping ? (SharedByte){mapping->object, mapping->offset + (u64)address - mapping->start}
                   : (SharedByte){0, 0};
}

bool is_in_data_file(const void *address) {
    const Mapping *mapping = mapping_at((u64)address);
    return mapping && mapping->file && mapping->file->is_data;
}

static bool overlaps(const Mapping *mapping, u64 start, u64 size) {
    return mapping->start < start + size && start < mapping->end;
}

Mapping *lowest_mapping(u64 start, u64 size) {
    Mapping *lowest = NULL;
    for (Mapping *mapping = self->mappings; mapping; mapping = mapping->next) {
        if (mapping->file && overlaps(mapping, start, size) &&
            (!lowest || mapping->start < lowest->start)) {
            lowest = mapping;
        }
    }
    return lowest;
}

/* Afterwards no mapping reaches across the address. */
static void split_at(u64 address) {
    Mapping *lower = mapping_at(address);
    if (!lower || lower->start == address) {
        return;
    }
    Mapping *upper = add_mapping(self, *lower);
    upper->start = address;
    upper->offset += address - lower->start;
    lower->end = address;
}

void track_mapping(File *file, SharedByte first, u64 start, u64 size, int protection) {
    Mapping like = {.file = file,
                    .object = first.object,
                    .start = start,
                    .end = PAGE_UP(start + size),
                    .offset = first.offset,
                    .protection = protection};
    protect_mapping(add_mapping(self, like));
}

void forget_mappings(u64 start, u64 size) {
    forget_resting_atomics(start, size);
    split_at(start);
    split_at(PAGE_UP(start + size));
    for (Mapping **at = &self->mappings; *at;) {
        Mapping *mapping = *at;
        if (overlaps(mapping, start, size)) {
            *at = mapping->next;
            drop_file_of(mapping);
            release(mapping);
        } else {
            at = &mapping->next;
        }
    }
}

void reprotect_mappings(u64 start, u64 size, int protection) {
    split_at(start);
    split_at(PAGE_UP(start + size));
    for (Mapping *mapping = self->mappings; mapping; mapping = mapping->next) {
        if (overlaps(mapping, start, size)) {
            mapping->protection = protection;
            protect_mapping(mapping);
        }
    }
}

void move_mapping(u64 start, u64 size, u64 new_start, u64 new_size) {
    Mapping *found = mapping_at(start);
    if (!found) {
        forget_mappings(new_start, new_size);
        return;
    }
    Mapping old = *found;
    SharedByte first = shared_byte_at((void *)start);
    keep_file_of(&old);
    forget_mappings(start, size);
    forget_mappings(new_start, new_size);
    track_mapping(old.file, first, new_start, new_size, old.protection);
    drop_file_of(&old);
}

void inherit_mappings(Process *child) {
    child->mappings = NULL;
    for (Mapping *mapping = self->mappings; mapping; mapping = mapping->next) {
        add_mapping(child, *mapping);
    }
}

/* ---- writes and flushes ---- */

void catch_up_with_flushes(void) {
    if (known_flush_count == flush_count) {
        return;
    }
    known_flush_count = flush_count;
    for (Mapping *mapping = self->mappings; mapping; mapping = mapping->next) {
        if (mapping->has_writable_pages) {
            protect_mapping(mapping);
        }
    }
}

void note_flush(void) {
    flush_count++;
    catch_up_with_flushes();
}

bool admit_write(u64 address) {
    Mapping *mapping = mapping_at(address);
    if (!mapping || !mapping->file || !(mapping->protection & PROT_WRITE)) {
        return false;
    }
    u64 page = PAGE_DOWN(address);
    long offset = mapping->offset + (page - mapping->start);
    long size = size_of(mapping->file);
    if (offset < size) {
        tell_write(mapping->file, offset, MIN(PAGE_BYTES, size - offset));
    }
    if (HOST(mprotect, page, PAGE_BYTES, mapping->protection)) {
        /* The host limits the number of ranges with different protections. */
        note_flush();
        if (HOST(mprotect, page, PAGE_BYTES, mapping->protection)) {
            give_up("has more mappings than this machine allows");
        }
    }
    mapping->has_writable_pages = true;
    return true;
}

void admit_writes(u64 start, u64 size) {
    for (Mapping *mapping = self->mappings; mapping; mapping = mapping->next) {
        u64 end = mapping->file ? MIN(start + size, mapping->end) : 0;
        for (u64 at = MAX(start, mapping->start); at < end; at = PAGE_DOWN(at) + PAGE_BYTES) {
            probe_write((void *)at);
        }
    }
}

long flush_mappings(u64 start, u64 size) {
    /* Other threads may change the mappings during a flush, so each is looked up anew. */
    for (u64 at = start; at < start + size;) {
        Mapping *lowest = lowest_mapping(at, start + size - at);
        if (!lowest) {
            break;
        }
        long to_offset = lowest->offset - lowest->start;
        long from = MAX(at, lowest->start);
        at = MIN(lowest->end, PAGE_UP(start + size));
        long error = flush_pages(DISK_FLUSH_DATA, lowest->file, from + to_offset, at + to_offset);
        if (error) {
            return error;
        }
    }
    return 0;
}

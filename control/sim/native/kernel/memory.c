/* The calls for memory. The host does the work, but this kernel chooses each address. */
#include "memory.h"
#include "calls.h"
#include "container.h"
#include "disk.h"
#include "races.h"
#include "snapshot.h"
#include "traps.h"

#define MAP_BYTES_MAX (MAPS_TOP - MAPS_BOTTOM)
#define VAST_BYTES TIB
#define HEAP_BYTES_MAX (64 * GIB)
#define ANONYMOUS (MAP_PRIVATE | MAP_ANONYMOUS)

static bool reaches_kernel(u64 start, u64 size) {
    return start > VDSO || size > VDSO - start;
}

long map_zeros(u64 start, u64 size, int protection) {
    return HOST(mmap, start, size, protection, ANONYMOUS | MAP_FIXED | MAP_NORESERVE, -1);
}

const char *list_host_mappings(void) {
    static char lines[8 * MIB];
    char path[64];
    format(path, sizeof path, "%s/self/maps", host_proc());
    long real = HOST(open, path, O_RDONLY);
    long size = 0;
    for (long more; (more = HOST(read, real, lines + size, sizeof lines - size)) > 0;) {
        size += more;
    }
    HOST(close, real);
    if (!size || size == sizeof lines) {
        return NULL;
    }
    lines[size] = 0;
    return lines;
}

/* A line is like "1000-3000 rw-p OFFSET DEVICE INODE   PATH". */
HostMapping take_host_mapping(const char **lines) {
    const char *at = *lines;
    HostMapping mapping = {.start = parse_number(&at, 16)};
    at++;
    mapping.end = parse_number(&at, 16);
    mapping.protection = (at[1] == 'r' ? PROT_READ : 0) | (at[2] == 'w' ? PROT_WRITE : 0) |
                         (at[3] == 'x' ? PROT_EXEC : 0);
    mapping.is_shared = at[4] == 's';
    for (at += sizeof "rw-p"; *at != '\n'; at++) {
        mapping.object = mapping.is_shared ? mix(mapping.object, *at) : 0;
    }
    *lines = at + 1;
    mapping.is_nameless = starts_with(at - text_length(DELETED), DELETED);
    return mapping;
}

/* Return an address at which so many bytes are free, or 0. Vast mappings get the lowest and others
 * the highest one, so that small mappings do not cut the address space into pieces. */
static u64 free_address(u64 size) {
    u64 found = 0;
    u64 free_from = MAPS_BOTTOM;
    for (const char *lines = list_host_mappings(); lines && *lines;) {
        HostMapping mapping = take_host_mapping(&lines);
        u64 free_to = MIN(mapping.start, MAPS_TOP);
        if (free_to >= free_from + size) {
            if (size >= VAST_BYTES) {
                return free_from;
            }
            found = free_to - size;
        }
        free_from = MAX(free_from, mapping.end);
    }
    return found;
}

/* Downwards from the last mapping, in ever larger steps over what is taken. That can miss a gap, so
 * at the bottom the host's list decides. */
static long map_anywhere(u64 size, int protection, int flags, int real, long offset) {
    bool is_vast = size >= VAST_BYTES;
    long outcome = -EEXIST;
    u64 start = is_vast ? MAPS_BOTTOM : self->last_map;
    u64 step = PAGE_UP(size);
    for (u64 next = PAGE_BYTES; outcome == -EEXIST && start >= MAPS_BOTTOM + step; next *= 2) {
        start -= step;
        step = next;
        outcome = HOST(mmap, start, size, protection, flags, real, offset);
    }
    if (outcome == -EEXIST) {
        start = free_address(PAGE_UP(size));
        outcome = start ? HOST(mmap, start, size, protection, flags, real, offset) : -ENOMEM;
    }
    if (outcome >= 0 && !is_vast) {
        self->last_map = start;
    }
    return outcome;
}

long map_memory(u64 start, u64 size, int protection, int flags, int real, long offset) {
    if (!size) {
        return -EINVAL;
    }
    if (flags & MAP_HUGETLB || size > MAP_BYTES_MAX) {
        return -ENOMEM;
    }
    flags = (flags & ~(MAP_POPULATE | MAP_LOCKED)) | MAP_NORESERVE;
    if (flags & (MAP_FIXED | MAP_FIXED_NOREPLACE)) {
        long outcome = reaches_kernel(start, size)
                           ? -ENOMEM
                           : HOST(mmap, start, size, protection, flags, real, offset);
        if (outcome >= 0) {
            forget_mappings(start, size);
        }
        return outcome;
    }
    flags |= MAP_FIXED_NOREPLACE;
    start = PAGE_DOWN(start);
    long outcome = start >= LOWEST_ADDRESS && !reaches_kernel(start, size)
                       ? HOST(mmap, start, size, protection, flags, real, offset)
                       : -EEXIST;
    if (flags & MAP_32BIT) { /* for the code of a JIT compiler; Linux takes the second GiB */
        for (start = GIB; outcome == -EEXIST && start + size <= 2 * GIB; start += PAGE_UP(size)) {
            outcome = HOST(mmap, start, size, protection, flags, real, offset);
        }
        return outcome == -EEXIST ? -ENOMEM : outcome;
    }
    return outcome == -EEXIST ? map_anywhere(size, protection, flags, real, offset) : outcome;
}

void clear_address_space(void) {
    forget_mappings(0, VDSO);
    HOST(munmap, 0, VDSO);
    HOST(munmap, KERNEL_END, HIGHEST_ADDRESS - KERNEL_END); /* with the vDSO of the host */
    memset(self->attachments, 0, sizeof self->attachments);
    self->heap_end = HEAP_BASE;
    self->last_map = MAPS_TOP;
}

static long sys_mmap(u64 start, u64 size, int protection, int flags, int fd, long offset) {
    if (flags & MAP_ANONYMOUS) {
        long at = map_memory(start, size, protection, flags, -1, 0);
        if (at >= 0 && flags & MAP_SHARED) {
            track_mapping(NULL, (SharedByte){new_shared_object(), 0}, at, size, protection);
        }
        return at;
    }
    File *file = file_at(fd);
    if (!file) {
        return -EBADF;
    }
    if (file->kind != &real_file) {
        return -ENODEV;
    }
    if (!may_read(file)) {
        return -EACCES;
    }
    long at = map_memory(start, size, protection, flags, file->real, offset);
    if (at < 0) {
        return at;
    }
    if (flags & MAP_SHARED) {
        File *changed = file->is_tracked && may_write(file) ? file : NULL;
        track_mapping(changed, (SharedByte){(u64)file->inode, offset}, at, size, protection);
    } else if (protection & PROT_EXEC) {
        long content_size = MAX(size_of(file) - offset, 0);
        disarm_random_instructions(at, MIN(size, (u64)content_size), protection);
        instrument_code(file->real, offset, at, MIN(size, (u64)content_size), protection);
    }
    return at;
}

static long sys_munmap(u64 start, u64 size) {
    long outcome = reaches_kernel(start, size) ? -EINVAL : HOST(munmap, start, size);
    if (!outcome) {
        forget_mappings(start, size);
    }
    return outcome;
}

static long sys_mprotect(u64 start, u64 size, int protection) {
    long outcome = reaches_kernel(start, size) ? -ENOMEM : HOST(mprotect, start, size, protection);
    if (!outcome) {
        reprotect_mappings(start, size, protection);
    }
    return outcome;
}

static long sys_mremap(u64 start, u64 size, u64 new_size, int flags, u64 target) {
    if (flags & ~(MREMAP_MAYMOVE | MREMAP_FIXED)) {
        return not_simulated(-EINVAL, "flags", flags);
    }
    if (reaches_kernel(start, size) || (flags & MREMAP_FIXED && reaches_kernel(target, new_size))) {
        return -EINVAL;
    }
    /* The host can move only a range whose pages all have the same protection. */
    if (lowest_mapping(0, VDSO)) {
        note_flush();
    }
    long place = 0;
    if (flags == MREMAP_MAYMOVE && new_size > size) {
        place = map_memory(0, new_size, PROT_NONE, ANONYMOUS, -1, 0);
        target = place;
        flags = place < 0 ? 0 : flags | MREMAP_FIXED; /* it may still grow where it is */
    }
    long outcome = HOST(mremap, start, size, new_size, flags, target);
    if (outcome >= 0) {
        move_mapping(start, size, outcome, new_size);
    } else if (place > 0) {
        HOST(munmap, target, new_size);
    }
    return outcome;
}

static long sys_brk(u64 end) {
    if (end - HEAP_BASE > HEAP_BYTES_MAX) {
        return self->heap_end;
    }
    u64 old_top = PAGE_UP(self->heap_end);
    u64 new_top = PAGE_UP(end);
    if (new_top > old_top) {
        if (map_memory(old_top, new_top - old_top, READ_WRITE, ANONYMOUS | MAP_FIXED_NOREPLACE, -1,
                       0) < 0) {
            return self->heap_end;
        }
    } else if (new_top < old_top) {
        HOST(munmap, new_top, old_top - new_top);
    }
    self->heap_end = end;
    return end;
}

static long sys_madvise(u64 start, u64 size, int advice) {
    enum { COLD = 20, PAGEOUT, POPULATE_READ, POPULATE_WRITE };
    if (start % PAGE_BYTES || reaches_kernel(start, size)) {
        return -EINVAL;
    }
    switch (advice) {
    case MADV_FREE: /* when the host would take the pages is up to the host */
    case MADV_DONTNEED:
        return HOST(madvise, start, size, MADV_DONTNEED);
    case MADV_DONTFORK:
    case MADV_WIPEONFORK:
        note_fork_advice();
        return HOST(madvise, start, size, advice);
    case MADV_DOFORK:
    case MADV_KEEPONFORK:
        return HOST(madvise, start, size, advice);
    case MADV_REMOVE:
        return lowest_mapping(start, size) ? not_simulated(-EINVAL, "a file and advice", advice)
                                           : HOST(madvise, start, size, advice);
    case MADV_NORMAL ... MADV_WILLNEED:
    case MADV_MERGEABLE ... MADV_DODUMP:
    case COLD ... POPULATE_WRITE:
        return 0;
    default:
        return -EINVAL; /* as on the version of Linux that uname tells */
    }
}

/* Which pages are resident is up to the host: all seem to be. */
static long sys_mincore(u64 start, u64 size, u8 *is_resident) {
    long outcome = HOST(mincore, start, size, is_resident);
    if (!outcome) {
        memset(is_resident, 1, PAGE_UP(size) / PAGE_BYTES);
    }
    return outcome;
}

static long sys_msync(u64 start, u64 size, int flags) {
    long error = HOST(msync, start, size, flags);
    return error || !(flags & MS_SYNC) ? error : flush_mappings(start, size);
}

/* As on a CPU without keys for the protection of pages. */
static long sys_pkey_alloc(int flags) {
    return flags ? -EINVAL : -ENOSPC;
}

const Call memory_calls[] = {
    CALL(mmap, sys_mmap),
    CALL(munmap, sys_munmap),
    CALL(mprotect, sys_mprotect),
    CALL(mremap, sys_mremap),
    CALL(brk, sys_brk),
    CALL(madvise, sys_madvise),
    CALL(mincore, sys_mincore),
    CALL(msync, sys_msync),
    CALL(mlock, succeed),
    CALL(mlock2, succeed),
    CALL(munlock, succeed),
    CALL(mlockall, succeed),
    CALL(munlockall, succeed),
    CALL(pkey_alloc, sys_pkey_alloc),
    END_OF_CALLS,
};

/* Listing folders.
 *
 * The order of a folder of the run depends only on what was done to it. That of a folder of the
 * host or of an image depends on its file system, so its entries are sorted by a hash of their
 * names. The hash is also their position, which stays right while entries are removed. */
#include "calls.h"
#include "disk.h"
#include "installation.h"
#include <dirent.h>

#define FIRST_ROOM_BYTES (32 * KIB)
#define POSITION_BITS 40 /* every file system lets a folder seek so far */

typedef struct dirent64 Entry;

static long position_of(const char *name) {
    u64 hash = 0;
    for (; *name; name++) {
        hash = mix(hash, *name);
    }
    return 1 + (mix(hash, 0) >> (64 - POSITION_BITS));
}

/* Return the size of all entries, or an error. The caller releases `*all`. */
static long read_all_entries(int real, char **all) {
    long room = FIRST_ROOM_BYTES, size = 0, more;
    *all = allocate(room);
    HOST(lseek, real, 0, SEEK_SET);
    while ((more = HOST(getdents64, real, *all + size, room - size)) > 0) {
        size += more;
        if (room - size < (long)sizeof(Entry)) {
            char *larger = memcpy(allocate(room *= 2), *all, size);
            release(*all);
            *all = larger;
        }
    }
    return more < 0 ? more : size;
}

/* Shell's method. */
static void sort_entries(Entry **entries, long count) {
    for (long gap = count / 2; gap; gap = gap == 2 ? 1 : gap * 5 / 11) {
        for (long i = gap; i < count; i++) {
            Entry *moved = entries[i];
            long at = i;
            for (; at >= gap && entries[at - gap]->d_off > moved->d_off; at -= gap) {
                entries[at] = entries[at - gap];
            }
            entries[at] = moved;
        }
    }
}

static long list_sorted(int real, char *to, long room) {
    long position = HOST(lseek, real, 0, SEEK_CUR);
    char *all;
    long size = read_all_entries(real, &all), count = 0, done = MIN(size, 0);
    Entry **later = allocate(MAX(size, 0));
    for (long at = 0; at < size; at += ((Entry *)(all + at))->d_reclen) {
        Entry *entry = later[count] = (Entry *)(all + at);
        entry->d_off = position_of(entry->d_name);
        count += entry->d_off > position &&
                 (entry->d_type == DT_REG || !is_left_out(real, entry->d_name));
    }
    sort_entries(later, count);
    for (long i = 0; i < count; i++) {
        const Entry *entry = later[i];
        if (done + entry->d_reclen > room || !can_write(to + done, entry->d_reclen)) {
            done = done ? done : entry->d_reclen > room ? -EINVAL : -EFAULT;
            break;
        }
        memset(to + done, 0, entry->d_reclen);
        memcpy(to + done, entry, offsetof(Entry, d_name) + text_length(entry->d_name));
        done += entry->d_reclen;
        position = entry->d_off;
    }
    release(later);
    release(all);
    HOST(lseek, real, position, SEEK_SET);
    return done;
}

static long sys_getdents64(File *file, char *entries, u32 room) {
    if (file->kind != &real_file) {
        return -ENOTDIR;
    }
    long size = is_in_place(file->inode) ? HOST(getdents64, file->real, entries, room)
                                         : list_sorted(file->real, entries, room);
    for (long at = 0; at < size;) {
        Entry *entry = (Entry *)(entries + at);
        entry->d_ino = inode_of(file->inode->device, entry->d_ino)->number;
        at += entry->d_reclen;
    }
    return size;
}

const Call listing_calls[] = {
    CALL(getdents64, sys_getdents64, OPEN_FILE),
    END_OF_CALLS,
};

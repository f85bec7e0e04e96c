/* Files that exist on the host. */
#pragma once
#include "files.h"

typedef struct {
    u32 user;
    u32 group;
} Owner;

/* What the program sees of a real inode, in place of what the host has chosen. */
typedef struct Inode {
    struct Inode *next;
    u64 device;
    u64 real_number;
    u64 number;
    long modified_ns;
    bool has_owner; /* only in a container */
    Owner owner;
    struct Lock *locks;
    int lock_file; /* the real file on which other containers see these; or 0 */
} Inode;

/* The operations for which labrys is asked; the letters are those of kernel/disk_condition.py. */
#define DISK_FLUSH "F"
#define DISK_FLUSH_DATA "D"
#define DISK_WRITE "W"
#define DISK_RESERVE "A"
#define DISK_RESIZE "Z"
#define DISK_READ "R"
#define DISK_NAME "N"
#define DISK_OPEN "O"

extern const FileKind real_file;

/* ---- disk.c ---- */

/* Let labrys decide how an operation on some bytes ends, and when; only this thread waits. Return
 * how many of them fit, or an error. `file` may be NULL. */
long operate_disk(const char *letter, const File *file, long start, long end);
long size_of(const File *file);
/* Tell labrys the bytes that a write is about to replace. */
void tell_write(File *file, long offset, long size);
long truncate_file(File *file, long size);
long flush_file(File *file);
long flush_data(File *file);
/* Flush only the pages with the bytes from `start` to `end`; `letter` is one of the two flushes. */
long flush_pages(const char *letter, File *file, long start, long end);
/* In the flags of a transfer: as if the file had O_DSYNC, or with both O_SYNC. No flag for messages
 * has these bits. */
#define FLUSHES_PAGES (1 << 20)
#define FLUSHES_TIMES (1 << 21)

/* ---- path_resolution.c and open_rename.c ---- */

/* The real file for the `at` of a call such as openat. */
int host_folder(int at);
void path_of(int real, char path[PATH_BYTES]);
long open_path(int at, const char *path, int flags, int mode);

/* ---- inodes.c, stat.c, flock.c and machine_files.c ---- */

/* Whether other containers may see one of its locks. */
bool holds_host_locks(void);
void find_place(void);
bool is_in_place(const Inode *inode);
/* Whether it is a file from before the run, which keeps the time that the host has for it. */
bool is_installed(const Inode *inode, const struct stat *status);
Inode *inode_of(u64 device, u64 real_number);
long find_inode(int at, const char *path, int flags, Inode **inode);

long lock_range(File *file, int command, struct flock *range);
/* The owner is a process or an open file; the inode may be NULL. */
void release_locks(Inode *inode, const void *owner);

#define MEMORY_BYTES (4 * GIB)
/* Return a real file with what a file about the machine says; -ENOENT for other paths. */
long open_invented(const char *path);

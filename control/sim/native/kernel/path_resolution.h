/* What a path of the program means, and who hears of a change to it. */
#pragma once
#include "disk.h"
#include <sys/inotify.h>

typedef enum { TO_LOOK, TO_OPEN, TO_CHANGE } Intent;

typedef struct {
    int folder; /* these two are for a real call such as openat */
    const char *path;
    bool is_foreign;        /* it cannot be changed, whatever the mounts allow */
    File *file;             /* that it names, as /dev/stdin does; or NULL */
    char whole[PATH_BYTES]; /* from the root, as the program has it */
    char moved[PATH_BYTES];
} Place;

/* ---- path_resolution.c ---- */

bool is_below(const char *path, const char *folder);
/* Whether it is on the disk that can be faulty. */
bool is_data_path(const char *path);
void locate(Place *place, int at, const char *path, Intent intent);
/* Images link their logs to /dev/stdout, for example, which only this kernel can follow. */
void follow_link_to_kernel(Place *place, Intent intent);
/* Do both, for a call that has flags such as AT_SYMLINK_NOFOLLOW. */
void locate_to_look(Place *place, int at, const char *path, int flags);
/* Let a place lie below the node's own root, and return its path there. */
const char *move_to_own_root(Place *place, const char *path);
/* The program's name for a path of the host. */
const char *without_own_root(const char *path);
/* Whether the host's `status` describes the folder that the program knows as /dev/shm. */
bool is_shm_folder(const struct stat *status);

/* ---- open_rename.c and inodes.c ---- */

/* Make the name of a socket, a pipe or an empty file. */
long make_node(int at, const char *path, int mode);
/* The inode that a real name has now, or NULL. */
Inode *inode_at(int folder, const char *path, struct stat *status);
/* It is modified now; may be NULL. */
void touch(Inode *inode);

/* ---- stat.c and permissions.c; a refusal is an error, or 0 ---- */

/* What the host says of a place. */
long host_status(const Place *place, int flags, struct stat *status);
/* `status` is the host's. With an empty path, `folder` is the real file itself. */
Owner owner_of(int folder, const char *path, const struct stat *status);
void own_new_file(const Place *place, const struct stat *status);
/* `wanted` has R_OK, W_OK and X_OK. */
long refusal_of_access(const Place *place, int wanted);
/* To add a name to its folder, or to remove it. */
long refusal_of_folder(const Place *place);
/* To do what only the owner may. */
long refusal_of_owner(int folder, const char *path, const struct stat *status);

/* ---- proc.c and machine_files.c ---- */

void locate_in_proc(Place *place, Intent intent);
/* Return a real file with what /proc says of a process or thread; -ENOENT for other paths. */
long open_process_file(const char *path);
/* Return a descriptor that takes the name of a thread; -ENOENT for other paths. */
long open_thread_name(const char *path, int flags);
/* Keep when a process has begun, and with which words, until it is forgotten. */
void note_fork(const Process *child);
void note_arguments(const char *words, long size);
void forget_start(const Process *process);
bool is_invented(const char *path);
/* Append to a real file. */
void print_to(int real, const char *form, ...);

/* ---- inotify.c ---- */

/* An event of inotify for a name in a folder, for an inode (may be NULL), or for both. A name that
 * comes or goes also touches its folder. */
void notice_name(const Place *place, u32 event, u32 cookie);
void notice_inode(const Inode *inode, u32 event);
void notice_file(const File *file, u32 event);
/* The inode has lost a name; `before` is from when it had it. */
void notice_removal(const Inode *inode, const struct stat *before);

/* ---- fifos.c ---- */

long open_fifo(Inode *inode, int flags);
/* The file in which the bytes wait that can be read from this one. */
File *queue_of(File *file);

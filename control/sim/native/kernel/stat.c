/* What the program learns about files. Inodes, times, owners and blocks would differ between runs,
 * so it sees made-up ones. */
#include "calls.h"
#include "clocks.h"
#include "container.h"
#include "path_resolution.h"
#include "snapshot.h"
#include <linux/magic.h>
#include <sys/statfs.h>
#include <utime.h>

#define BLOCK_BYTES 512
#define DISK_BYTES (256 * GIB)
#define DISK_INODES (1 << 20)
#define NAME_BYTES_MAX 255
#define STATFS_FLAGS_ARE_VALID 0x20

enum { DISK_DEVICE = 1, SIMULATED_DEVICE, MEMORY_DEVICE };

long host_status(const Place *place, int flags, struct stat *status) {
    long invented = open_invented(place->whole);
    if (invented < 0) {
        return HOST(newfstatat, place->folder, place->path, status, flags);
    }
    HOST(fstat, invented, status);
    return HOST(close, invented);
}

long find_inode(int at, const char *path, int flags, Inode **inode) {
    Place place;
    locate(&place, at, path, TO_LOOK);
    struct stat status;
    long error = host_status(&place, flags, &status);
    if (!error) {
        *inode = inode_of(status.st_dev, status.st_ino);
    }
    return error;
}

/* ---- stat ---- */

static long disguise(long error, int folder, const char *path, struct stat *status) {
    if (error) {
        return error;
    }
    Inode *inode = inode_of(status->st_dev, status->st_ino);
    Owner owner = owner_of(folder, path, status);
    /* Installed files keep their times: the caches of Python and Java depend on them. */
    if (!is_installed(inode, status)) {
        status->st_mtim = to_timespec(inode->modified_ns);
    }
    if (S_ISDIR(status->st_mode)) {
        status->st_size = PAGE_BYTES;
        status->st_nlink = 1;
    } else if (is_in_place(inode)) {
        hide_snapshot_link(status);
    }
    status->st_atim = status->st_mtim;
    status->st_ctim = status->st_mtim;
    /* MariaDB does not flush its log if the log is on the same device as /dev/shm. */
    status->st_dev = is_shm_folder(status) ? MEMORY_DEVICE : DISK_DEVICE;
    status->st_ino = inode->number;
    status->st_uid = owner.user;
    status->st_gid = owner.group;
    status->st_blksize = PAGE_BYTES;
    status->st_blocks = PAGE_UP(status->st_size) / BLOCK_BYTES;
    return 0;
}

static long sys_fstat(File *file, struct stat *status) {
    if (file->kind == &real_file) {
        return disguise(HOST(fstat, file->real, status), file->real, "", status);
    }
    *status = (struct stat){.st_dev = SIMULATED_DEVICE,
                            .st_ino = file->number,
                            .st_mode = file->kind->type | S_IRUSR | S_IWUSR,
                            .st_nlink = 1,
                            .st_uid = self->ids.user[EFFECTIVE],
                            .st_gid = self->ids.group[EFFECTIVE],
                            .st_blksize = PAGE_BYTES};
    return 0;
}

static long sys_newfstatat(int at, const char *path, struct stat *status, int flags) {
    if (flags & AT_EMPTY_PATH && !(path && *path) && at != AT_FDCWD) {
        return file_at(at) ? sys_fstat(file_at(at), status) : -EBADF;
    }
    if (!path) {
        return -EFAULT;
    }
    Place place;
    locate_to_look(&place, at, path, flags);
    return place.file && !(flags & AT_SYMLINK_NOFOLLOW)
               ? sys_fstat(place.file, status)
               : disguise(host_status(&place, flags, status), place.folder, place.path, status);
}

static long sys_stat(const char *path, struct stat *status) {
    return sys_newfstatat(AT_FDCWD, path, status, 0);
}

static long sys_lstat(const char *path, struct stat *status) {
    return sys_newfstatat(AT_FDCWD, path, status, AT_SYMLINK_NOFOLLOW);
}

static long sys_statx(int at, const char *path, int flags, UNUSED u32 wanted, struct statx *to) {
    struct stat status;
    long error = sys_newfstatat(at, path, &status, flags & (AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW));
    if (error) {
        return error;
    }
    struct statx_timestamp time = {.tv_sec = status.st_mtim.tv_sec,
                                   .tv_nsec = status.st_mtim.tv_nsec};
    *to = (struct statx){
        .stx_mask = STATX_BASIC_STATS,
        .stx_blksize = status.st_blksize,
        .stx_nlink = status.st_nlink,
        .stx_uid = status.st_uid,
        .stx_gid = status.st_gid,
        .stx_mode = status.st_mode,
        .stx_ino = status.st_ino,
        .stx_size = status.st_size,
        .stx_blocks = status.st_blocks,
        .stx_atime = time,
        .stx_ctime = time,
        .stx_mtime = time,
        .stx_dev_minor = status.st_dev,
    };
    return 0;
}

static long sys_faccessat2(int at, const char *path, int mode, int flags) {
    Place place;
    locate_to_look(&place, at, path, flags);
    if (place.file || is_invented(place.whole)) {
        return mode & (place.file ? X_OK : ~R_OK) ? -EACCES : 0;
    }
    long error = HOST(faccessat2, place.folder, place.path, mode, flags);
    return error ? error : refusal_of_access(&place, mode);
}

static long sys_faccessat(int at, const char *path, int mode) {
    return sys_faccessat2(at, path, mode, 0);
}

static long sys_access(const char *path, int mode) {
    return sys_faccessat(AT_FDCWD, path, mode);
}

/* A half-empty ext4. */
static long sys_fstatfs(UNUSED File *file, struct statfs *disk) {
    const long blocks = DISK_BYTES / PAGE_BYTES;
    *disk = (struct statfs){
        .f_type = EXT4_SUPER_MAGIC,
        .f_bsize = PAGE_BYTES,
        .f_frsize = PAGE_BYTES,
        .f_blocks = blocks,
        .f_bfree = blocks / 2,
        .f_bavail = blocks / 2,
        .f_files = DISK_INODES,
        .f_ffree = DISK_INODES / 2,
        .f_namelen = NAME_BYTES_MAX,
        .f_flags = STATFS_FLAGS_ARE_VALID,
    };
    return 0;
}

static long sys_statfs(const char *path, struct statfs *disk) {
    long error = sys_access(path, F_OK);
    return error ? error : sys_fstatfs(NULL, disk);
}

/* ---- changing it ---- */

/* Only the time of modification is kept. */
static long sys_utimensat(int at, const char *path, const struct timespec times[2], int flags) {
    Inode *inode = NULL;
    long error = find_inode(at, path ? path : "", path ? flags : AT_EMPTY_PATH, &inode);
    if (error) {
        return error;
    }
    if (!times || times[1].tv_nsec == UTIME_NOW) {
        touch(inode);
    } else if (times[1].tv_nsec != UTIME_OMIT) {
        inode->modified_ns = from_timespec(&times[1]);
    }
    notice_inode(inode, IN_ATTRIB);
    return 0;
}

static long sys_utimes(const char *path, const struct timeval times[2]) {
    struct timespec exact[2] = {[1] = to_timespec(times ? from_timeval(&times[1]) : 0)};
    return sys_utimensat(AT_FDCWD, path, times ? exact : NULL, 0);
}

static long sys_utime(const char *path, const struct utimbuf *times) {
    struct timespec exact[2] = {[1] = {.tv_sec = times ? times->modtime : 0}};
    return sys_utimensat(AT_FDCWD, path, times ? exact : NULL, 0);
}

/* As a file system without extended attributes. */
static long lack_attributes(void) {
    return -EOPNOTSUPP;
}

const Call status_calls[] = {
    CALL(stat, sys_stat, PATH, OUT(struct stat)),
    CALL(lstat, sys_lstat, PATH, OUT(struct stat)),
    CALL(fstat, sys_fstat, OPEN_FILE, OUT(struct stat)),
    CALL(newfstatat, sys_newfstatat, VALUE, PATH_OR_NULL, OUT(struct stat)),
    CALL(statx, sys_statx, VALUE, PATH_OR_NULL, VALUE, VALUE, OUT(struct statx)),
    CALL(access, sys_access, PATH),
    CALL(faccessat, sys_faccessat, VALUE, PATH),
    CALL(faccessat2, sys_faccessat2, VALUE, PATH),
    CALL(statfs, sys_statfs, PATH, OUT(struct statfs)),
    CALL(fstatfs, sys_fstatfs, OPEN_FILE, OUT(struct statfs)),
    CALL(utime, sys_utime, PATH, IN_OR_NULL(struct utimbuf)),
    CALL(utimes, sys_utimes, PATH, IN_OR_NULL(struct timeval[2])),
    CALL(utimensat, sys_utimensat, VALUE, PATH_OR_NULL, IN_OR_NULL(struct timespec[2])),
    CALL(getxattr, lack_attributes),
    CALL(lgetxattr, lack_attributes),
    CALL(fgetxattr, lack_attributes),
    CALL(setxattr, lack_attributes),
    CALL(lsetxattr, lack_attributes),
    CALL(fsetxattr, lack_attributes),
    CALL(listxattr, lack_attributes),
    CALL(llistxattr, lack_attributes),
    CALL(flistxattr, lack_attributes),
    CALL(removexattr, lack_attributes),
    CALL(lremovexattr, lack_attributes),
    CALL(fremovexattr, lack_attributes),
    END_OF_CALLS,
};

/* The calls that open files and change names.
 *
 * The program sees the files of the host, but can change only those of the run. /proc, /sys and
 * most of /dev are hidden, because they differ between runs. */
#include "calls.h"
#include "disk.h"
#include <sys/mman.h>

#define OWN_FILES "/proc/self/fd/"
#define OWN_PROGRAM "/proc/self/exe"
#define NO_SUCH_PATH "/proc/self/hidden"

static bool is_below(const char *path, const char *folder) {
    long length = text_length(folder);
    return length && starts_with(path, folder) &&
           (!path[length] || path[length] == '/' || folder[length - 1] == '/');
}

bool is_foreign(const char *path) {
    return *path == '/' && !is_below(path, setup.place) && !same_text(path, "/dev/null");
}

static bool is_hidden(const char *path) {
    if (starts_with(path, "/dev/")) {
        return is_foreign(path) && !same_text(path, "/dev/zero") &&
               !same_text(path, "/dev/random") && !same_text(path, "/dev/urandom");
    }
    return starts_with(path, "/proc/") || starts_with(path, "/sys/") ||
           same_text(path, "/etc/localtime");
}

const char *host_path(const char *path) {
    static char translated[sizeof OWN_FILES + 16];
    if (same_text(path, OWN_PROGRAM)) {
        return self->program;
    }
    if (starts_with(path, OWN_FILES)) {
        const char *rest = path + text_length(OWN_FILES);
        File *file = *rest ? file_at(parse_number(&rest, 10)) : NULL;
        if (file && file->kind == &real_file && !*rest) {
            format(translated, sizeof translated, OWN_FILES "%d", (long)file->real);
            return translated;
        }
    }
    return is_hidden(path) ? NO_SUCH_PATH : path;
}

int host_folder(int at) {
    File *file = file_at(at);
    if (!file) {
        return at == AT_FDCWD ? AT_FDCWD : -1;
    }
    return file->kind == &real_file ? file->real : DOOR; /* which is no folder either */
}

void path_of(int real, char path[PATH_BYTES]) {
    char link[sizeof OWN_FILES + 16];
    format(link, sizeof link, OWN_FILES "%d", (long)real);
    long length = HOST(readlink, link, path, PATH_BYTES - 1);
    path[MAX(length, 0)] = 0;
}

/* Let a faulty disk delay or fail an operation on a name. */
static long meet_disk_fault(const char *letter, int at, const char *path) {
    if (!setup.has_disk_fault) {
        return 0;
    }
    char whole[PATH_BYTES] = "";
    if (*path != '/') {
        if (at == AT_FDCWD) {
            HOST(getcwd, whole, sizeof whole);
        } else {
            path_of(host_folder(at), whole);
        }
        long length = text_length(whole);
        format(whole + length, sizeof whole - length, "/%s", path);
        path = whole;
    }
    return is_below(path, setup.data) ? operate_disk(letter, NULL, 0) : 0;
}

/* Return why a name cannot be made or removed, or 0. */
static long refusal_to_change(int at, const char *path) {
    return is_foreign(path) ? -EROFS : meet_disk_fault(DISK_NAME, at, path);
}

/* ---- opening ---- */

static long adopt(long real, int flags) {
    if (real < 0) {
        return real;
    }
    struct stat status;
    HOST(fstat, real, &status);
    File *file = new_file(&real_file, flags);
    file->real = real;
    file->inode = inode_of(status.st_dev, status.st_ino);
    if (is_in_place(file->inode)) {
        char path[PATH_BYTES];
        path_of(real, path);
        file->is_data = is_below(path, setup.data);
        file->is_tracked = S_ISREG(status.st_mode);
    }
    if (S_ISFIFO(status.st_mode)) {
        give_up("opens a named pipe");
    }
    if (flags & O_TRUNC && S_ISREG(status.st_mode) && status.st_size) {
        truncate_file(file, 0);
    }
    return install_file(file, flags);
}

static long open_real(int at, const char *path, int flags, int mode) {
    bool exists = !(flags & O_CREAT) || !HOST(faccessat, host_folder(at), path, F_OK);
    if ((flags & (O_ACCMODE | O_TRUNC) || !exists) && is_foreign(path)) {
        return -EROFS;
    }
    long error = meet_disk_fault(exists ? DISK_OPEN : DISK_NAME, at, path);
    if (error) {
        return error;
    }
    /* The kernel truncates and flushes by itself, reads what a write replaces, and never waits. */
    int host_flags = (flags & ~(O_TRUNC | O_DIRECT | O_SYNC)) | O_NONBLOCK;
    if ((flags & O_ACCMODE) == O_WRONLY || flags & O_TRUNC) {
        host_flags = (host_flags & ~O_ACCMODE) | O_RDWR;
    }
    return adopt(HOST(openat, host_folder(at), path, host_flags, mode), flags);
}

long open_path(int at, const char *path, int flags, int mode) {
    long outcome = open_device(path, flags);
    if (outcome != -ENOENT) {
        return outcome;
    }
    outcome = flags & (O_ACCMODE | O_TRUNC) ? -ENOENT : open_invented(path);
    return outcome != -ENOENT ? adopt(outcome, flags) : open_real(at, host_path(path), flags, mode);
}

static long sys_open(const char *path, int flags, int mode) {
    return open_path(AT_FDCWD, path, flags, mode);
}

static long sys_creat(const char *path, int mode) {
    return sys_open(path, O_CREAT | O_WRONLY | O_TRUNC, mode);
}

static long sys_memfd_create(const char *name, int flags) {
    return adopt(HOST(memfd_create, name, flags), O_RDWR | (flags & MFD_CLOEXEC ? O_CLOEXEC : 0));
}

/* ---- changing names ---- */

static long sys_mkdirat(int at, const char *path, int mode) {
    if (is_foreign(path) && !HOST(access, path, F_OK)) {
        return -EEXIST;
    }
    long error = refusal_to_change(at, path);
    return error ? error : HOST(mkdirat, host_folder(at), path, mode);
}

static long sys_unlinkat(int at, const char *path, int flags) {
    if (is_foreign(path) && HOST(access, path, F_OK)) {
        return -ENOENT;
    }
    long error = refusal_to_change(at, path);
    return error ? error : HOST(unlinkat, host_folder(at), path, flags);
}

static long sys_renameat2(int at, const char *path, int new_at, const char *new_path, int flags) {
    long error = is_foreign(new_path) ? -EROFS : refusal_to_change(at, path);
    return error ? error
                 : HOST(renameat2, host_folder(at), path, host_folder(new_at), new_path, flags);
}

static long sys_linkat(int at, const char *path, int new_at, const char *new_path, int flags) {
    long error = refusal_to_change(new_at, new_path);
    return error ? error
                 : HOST(linkat, host_folder(at), host_path(path), host_folder(new_at), new_path,
                        flags);
}

static long sys_symlinkat(const char *target, int at, const char *path) {
    long error = refusal_to_change(at, path);
    return error ? error : HOST(symlinkat, target, host_folder(at), path);
}

static long sys_fchmodat(int at, const char *path, int mode) {
    long error = refusal_to_change(at, path);
    return error ? error : HOST(fchmodat, host_folder(at), path, mode);
}

static long sys_fchmod(File *file, int mode) {
    if (file->kind != &real_file) {
        return 0;
    }
    return is_in_place(file->inode) ? HOST(fchmod, file->real, mode) : -EROFS;
}

static long sys_mkdir(const char *path, int mode) {
    return sys_mkdirat(AT_FDCWD, path, mode);
}

static long sys_unlink(const char *path) {
    return sys_unlinkat(AT_FDCWD, path, 0);
}

static long sys_rmdir(const char *path) {
    return sys_unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}

static long sys_renameat(int at, const char *path, int new_at, const char *new_path) {
    return sys_renameat2(at, path, new_at, new_path, 0);
}

static long sys_rename(const char *path, const char *new_path) {
    return sys_renameat(AT_FDCWD, path, AT_FDCWD, new_path);
}

static long sys_link(const char *path, const char *new_path) {
    return sys_linkat(AT_FDCWD, path, AT_FDCWD, new_path, 0);
}

static long sys_symlink(const char *target, const char *path) {
    return sys_symlinkat(target, AT_FDCWD, path);
}

static long sys_chmod(const char *path, int mode) {
    return sys_fchmodat(AT_FDCWD, path, mode);
}

/* ---- following names ---- */

static long sys_readlinkat(int at, const char *path, char *target, int room) {
    if (!same_text(path, OWN_PROGRAM)) {
        return HOST(readlinkat, host_folder(at), host_path(path), target, room);
    }
    long length = MIN(room, text_length(self->program));
    if (!can_write(target, length)) {
        return -EFAULT;
    }
    memcpy(target, self->program, length);
    return length;
}

static long sys_readlink(const char *path, char *target, int room) {
    return sys_readlinkat(AT_FDCWD, path, target, room);
}

static long sys_chdir(const char *path) {
    return HOST(chdir, host_path(path));
}

static long sys_fchdir(File *file) {
    return file->kind == &real_file ? HOST(fchdir, file->real) : -ENOTDIR;
}

static long sys_getcwd(char *path, u64 room) {
    return HOST(getcwd, path, room);
}

static long sys_umask(int mask) {
    return HOST(umask, mask);
}

const Call path_calls[] = {
    CALL(open, sys_open, PATH),
    CALL(openat, open_path, VALUE, PATH),
    CALL(creat, sys_creat, PATH),
    CALL(memfd_create, sys_memfd_create, PATH),
    CALL(mkdir, sys_mkdir, PATH),
    CALL(mkdirat, sys_mkdirat, VALUE, PATH),
    CALL(unlink, sys_unlink, PATH),
    CALL(unlinkat, sys_unlinkat, VALUE, PATH),
    CALL(rmdir, sys_rmdir, PATH),
    CALL(rename, sys_rename, PATH, PATH),
    CALL(renameat, sys_renameat, VALUE, PATH, VALUE, PATH),
    CALL(renameat2, sys_renameat2, VALUE, PATH, VALUE, PATH),
    CALL(link, sys_link, PATH, PATH),
    CALL(linkat, sys_linkat, VALUE, PATH, VALUE, PATH),
    CALL(symlink, sys_symlink, PATH, PATH),
    CALL(symlinkat, sys_symlinkat, PATH, VALUE, PATH),
    CALL(chmod, sys_chmod, PATH),
    CALL(fchmod, sys_fchmod, OPEN_FILE),
    CALL(fchmodat, sys_fchmodat, VALUE, PATH),
    CALL(readlink, sys_readlink, PATH),
    CALL(readlinkat, sys_readlinkat, VALUE, PATH),
    CALL(chdir, sys_chdir, PATH),
    CALL(fchdir, sys_fchdir, OPEN_FILE),
    CALL(getcwd, sys_getcwd),
    CALL(umask, sys_umask),
    END_OF_CALLS,
};

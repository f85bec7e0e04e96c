/* The calls that open files and change names. */
#include "calls.h"
#include "container.h"
#include "installation.h"
#include "path_resolution.h"
#include "watch.h"
#include <linux/fs.h>
#include <sys/mman.h>

/* Let a fault that waits see an operation on a name, and a faulty disk delay or fail it. */
static long meet_disk_fault(const char *letter, const Place *place) {
    if (!is_data_path(place->whole)) {
        return 0;
    }
    if (same_text(letter, DISK_NAME)) {
        report_naming();
    }
    return setup.has_disk_fault ? operate_disk(letter, NULL, 0, 0) : 0;
}

/* Return why a name cannot be made or removed, or 0. */
static long refusal_to_change(const Place *place) {
    long error = place->is_foreign ? -EROFS : refusal_of_folder(place);
    return error ? error : meet_disk_fault(DISK_NAME, place);
}

static bool exists(const Place *place) {
    return !HOST(faccessat, place->folder, place->path, F_OK);
}

/* Finish a call that has made a file, unless it has failed; `kind` is IN_ISDIR or 0. */
static long made(const Place *place, long outcome, u32 kind) {
    if (outcome >= 0) {
        struct stat status;
        Inode *inode = inode_at(place->folder, place->path, &status);
        if (inode) {
            touch(inode);
            own_new_file(place, &status);
        }
        notice_name(place, IN_CREATE | kind, 0);
    }
    return outcome;
}

/* ---- opening ---- */

static long adopt(long real, int flags) {
    if (real < 0) {
        return real;
    }
    struct stat status;
    HOST(fstat, real, &status);
    Inode *inode = inode_of(status.st_dev, status.st_ino);
    if (S_ISFIFO(status.st_mode) && !(flags & O_PATH)) {
        HOST(close, real);
        if (!is_in_place(inode) && !container.is_one) {
            give_up("opens a named pipe of this machine");
        }
        return open_fifo(inode, flags);
    }
    File *file = new_file(&real_file, flags);
    file->real = real;
    file->inode = inode;
    if (is_in_place(inode)) {
        char path[PATH_BYTES];
        path_of(real, path);
        file->is_data = is_data_path(path);
        file->is_tracked = S_ISREG(status.st_mode) && (file->is_data || !container.is_one);
    } else if (S_ISREG(status.st_mode) && status.st_nlink && !container.is_one &&
               (may_write(file) || !is_installed(inode, &status))) {
        char path[PATH_BYTES];
        path_of(real, path);
        request("outside", "bnn", path, text_length(path), (long)may_read(file),
                (long)may_write(file));
    }
    notice_file(file, IN_OPEN);
    if (flags & O_TRUNC && S_ISREG(status.st_mode) && status.st_size) {
        truncate_file(file, 0);
    }
    return install_file(file, flags);
}

static long open_real(const Place *place, int flags, int mode) {
    bool is_new = flags & O_CREAT && !exists(place);
    bool may_change = is_new || flags & (O_ACCMODE | O_TRUNC);
    if (may_change && place->is_foreign) {
        return is_new || exists(place) ? -EROFS : -ENOENT;
    }
    int wanted = ((flags & O_ACCMODE) == O_WRONLY ? 0 : R_OK) | (may_change ? W_OK : 0);
    long error =
        is_new ? refusal_of_folder(place) : refusal_of_access(place, flags & O_PATH ? 0 : wanted);
    if (!error && may_change) {
        error = meet_disk_fault(is_new ? DISK_NAME : DISK_OPEN, place);
    }
    if (error) {
        return error;
    }
    /* The kernel truncates and flushes by itself, reads what a write replaces, and never waits. */
    int host_flags = (flags & ~(O_TRUNC | O_DIRECT | O_SYNC)) | O_NONBLOCK;
    if ((flags & O_ACCMODE) == O_WRONLY || flags & O_TRUNC) {
        host_flags = (host_flags & ~O_ACCMODE) | O_RDWR;
    }
    long real = HOST(openat, place->folder, place->path, host_flags, mode);
    return adopt(is_new ? made(place, real, 0) : real, flags);
}

long open_path(int at, const char *path, int flags, int mode) {
    bool writes = flags & (O_ACCMODE | O_TRUNC);
    Place place;
    locate(&place, at, path, writes ? TO_CHANGE : TO_OPEN);
    if (!(flags & O_NOFOLLOW)) {
        follow_link_to_kernel(&place, writes ? TO_CHANGE : TO_OPEN);
    }
    if (place.file) {
        return place.file->kind->type == S_IFSOCK ? -ENXIO : install_file(place.file, flags);
    }
    long outcome = open_device(place.whole, flags);
    if (outcome == -ENOENT) {
        outcome = writes ? open_thread_name(place.whole, flags)
                         : adopt(open_invented(place.whole), flags);
    }
    if (outcome == -ENOENT && !(flags & ~O_CLOEXEC)) {
        long module = open_compiled_module(&place);
        outcome = module < 0 ? outcome : adopt(module, flags);
    }
    return outcome == -ENOENT ? open_real(&place, flags, mode) : outcome;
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

static long refusal_to_make(Place *place, int at, const char *path) {
    locate(place, at, path, TO_CHANGE);
    bool is_refused = place->is_foreign || refusal_of_folder(place);
    return is_refused && exists(place) ? -EEXIST : refusal_to_change(place);
}

static u32 kind_of(const struct stat *status) {
    return S_ISDIR(status->st_mode) ? IN_ISDIR : 0;
}

static long sys_mkdirat(int at, const char *path, int mode) {
    Place place;
    long error = refusal_to_make(&place, at, path);
    return error ? error : made(&place, HOST(mkdirat, place.folder, place.path, mode), IN_ISDIR);
}

long make_node(int at, const char *path, int mode) {
    Place place;
    long error = S_ISCHR(mode) || S_ISBLK(mode) ? -EPERM : refusal_to_make(&place, at, path);
    return error ? error : made(&place, HOST(mknodat, place.folder, place.path, mode), 0);
}

static long sys_symlinkat(const char *target, int at, const char *path) {
    Place place, aim;
    long error = refusal_to_make(&place, at, path);
    if (*target == '/' &&
        !container.is_one) { /* the host follows the link, also into the node's own /tmp */
        locate(&aim, AT_FDCWD, target, TO_LOOK);
        target = aim.is_foreign ? target : aim.path;
    }
    return error ? error : made(&place, HOST(symlinkat, target, place.folder, place.path), 0);
}

static long sys_linkat(int at, const char *path, int new_at, const char *new_path, int flags) {
    Place old, new;
    long error = refusal_to_make(&new, new_at, new_path);
    locate(&old, at, path, TO_LOOK);
    if (!error) {
        error = HOST(linkat, old.folder, old.path, new.folder, new.path, flags);
    }
    if (!error) {
        notice_name(&new, IN_CREATE, 0);
    }
    return error;
}

static long sys_unlinkat(int at, const char *path, int flags) {
    Place place;
    locate(&place, at, path, TO_CHANGE);
    bool is_refused = place.is_foreign || refusal_of_folder(&place);
    long error = is_refused && !exists(&place) ? -ENOENT : refusal_to_change(&place);
    if (error) {
        return error;
    }
    struct stat status;
    Inode *inode = inode_at(place.folder, place.path, &status);
    error = HOST(unlinkat, place.folder, place.path, flags);
    if (!error) {
        notice_removal(inode, &status);
        notice_name(&place, IN_DELETE | kind_of(&status), 0);
    }
    return error;
}

static long sys_renameat2(int at, const char *path, int new_at, const char *new_path, int flags) {
    static u32 cookie;
    Place old, new;
    locate(&old, at, path, TO_CHANGE);
    locate(&new, new_at, new_path, TO_CHANGE);
    long error = new.is_foreign ? -EROFS : refusal_of_folder(&new);
    if (!error) {
        error = refusal_to_change(&old);
    }
    if (error) {
        return error;
    }
    struct stat status, replaced_status;
    Inode *inode = inode_at(old.folder, old.path, &status);
    Inode *replaced = inode_at(new.folder, new.path, &replaced_status);
    error = HOST(renameat2, old.folder, old.path, new.folder, new.path, flags);
    if (!error && inode != replaced) {
        notice_name(&old, IN_MOVED_FROM | kind_of(&status), ++cookie);
        notice_name(&new, IN_MOVED_TO | kind_of(&status), cookie);
        notice_inode(inode, IN_MOVE_SELF);
        notice_removal(flags & RENAME_EXCHANGE ? NULL : replaced, &replaced_status);
    }
    return error;
}

static long sys_fchmodat(int at, const char *path, int mode) {
    Place place;
    locate(&place, at, path, TO_CHANGE);
    follow_link_to_kernel(&place, TO_CHANGE);
    if (place.file) {
        return 0;
    }
    struct stat status;
    long error = place.is_foreign ? -EROFS : meet_disk_fault(DISK_NAME, &place);
    if (!error && container.is_one && !host_status(&place, 0, &status)) {
        error = refusal_of_owner(place.folder, place.path, &status);
    }
    if (!error) {
        error = HOST(fchmodat, place.folder, place.path, mode);
    }
    if (!error) {
        notice_inode(inode_at(place.folder, place.path, &status), IN_ATTRIB);
        notice_name(&place, IN_ATTRIB | kind_of(&status), 0);
    }
    return error;
}

static long sys_fchmod(File *file, int mode) {
    if (file->kind != &real_file) {
        return 0;
    }
    struct stat status;
    HOST(fstat, file->real, &status);
    long error = refusal_of_owner(file->real, "", &status);
    if (!error) {
        error = HOST(fchmod, file->real, mode);
    }
    if (!error) {
        notice_file(file, IN_ATTRIB);
    }
    return error;
}

static long sys_mknod(const char *path, int mode) {
    return make_node(AT_FDCWD, path, mode);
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

static long tell_bytes(char *to, const char *bytes, long size) {
    if (!can_write(to, size)) {
        return -EFAULT;
    }
    memcpy(to, bytes, size);
    return size;
}

static long sys_readlinkat(int at, const char *path, char *to, int room) {
    Place place;
    locate(&place, at, path, TO_LOOK);
    char target[PATH_BYTES];
    long length =
        room > 0 ? HOST(readlinkat, place.folder, place.path, target, sizeof target - 1) : -EINVAL;
    if (length == -ENOENT && is_invented(place.whole)) {
        return -EINVAL;
    }
    if (length < 0) {
        return length;
    }
    target[length] = 0;
    if (!route_through_link(target, PACKAGES) && is_below(place.whole, "/proc")) {
        route_through_link(target, PROJECT);
    }
    const char *own = without_own_root(target);
    return tell_bytes(to, own, MIN(room, text_length(own)));
}

static long sys_readlink(const char *path, char *target, int room) {
    return sys_readlinkat(AT_FDCWD, path, target, room);
}

static long sys_chdir(const char *path) {
    Place place;
    locate(&place, AT_FDCWD, path, TO_OPEN);
    long error = refusal_of_access(&place, X_OK);
    return error ? error : HOST(chdir, place.path);
}

static long sys_fchdir(File *file) {
    return file->kind == &real_file ? HOST(fchdir, file->real) : -ENOTDIR;
}

static long sys_getcwd(char *to, u64 room) {
    char path[PATH_BYTES];
    long error = HOST(getcwd, path, sizeof path);
    if (error < 0) {
        return error;
    }
    route_through_link(path, PACKAGES);
    const char *own = without_own_root(path);
    return (u64)text_length(own) < room ? tell_bytes(to, own, text_length(own) + 1) : -ERANGE;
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
    CALL(mknod, sys_mknod, PATH),
    CALL(mknodat, make_node, VALUE, PATH),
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

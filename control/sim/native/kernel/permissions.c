/* The owners of files in a container, and what their modes permit.
 *
 * On the host all files belong to whoever runs labrys, and the host permits everything. The owner
 * that a program sees is in an extended attribute, so it stays with the file when that is renamed,
 * shared with another container or copied out of the image; spec/compose/trees.py writes the
 * same. A file without it is root's. Links, sockets and pipes cannot have it, so only their Inode
 * knows their owner. */
#include "calls.h"
#include "container.h"
#include "path_resolution.h"
#include <linux/capability.h>

#define OWNER_ATTRIBUTE "user.labrys.owner"
/* As an owner: the file belongs to whoever asks. As an argument of chown: the id stays. */
#define ANYONE ((u32) - 1)

static bool has_attributes(const struct stat *status) {
    return S_ISREG(status->st_mode) || S_ISDIR(status->st_mode);
}

/* The calls for attributes take no folder. An empty path means the open file `folder` itself. */
static const char *in_one_path(int folder, const char *path, char whole[PATH_BYTES]) {
    if (*path == '/' || folder == AT_FDCWD) {
        return *path ? path : ".";
    }
    format(whole, PATH_BYTES, "%s/self/fd/%d%s%s", host_proc(), (long)folder, *path ? "/" : "",
           path);
    return whole;
}

Owner owner_of(int folder, const char *path, const struct stat *status) {
    if (!container.is_one) {
        return (Owner){USER_ID, USER_ID};
    }
    Inode *inode = inode_of(status->st_dev, status->st_ino);
    bool may_be_outdated = container.shares_volumes && is_in_place(inode);
    if (has_attributes(status) && (!inode->has_owner || may_be_outdated)) {
        char whole[PATH_BYTES];
        inode->owner = (Owner){0, 0};
        inode->has_owner = true;
        HOST(getxattr, in_one_path(folder, path, whole), OWNER_ATTRIBUTE, &inode->owner,
             sizeof inode->owner);
    }
    return inode->has_owner && inode->owner.user != ANYONE
               ? inode->owner
               : (Owner){self->ids.user[EFFECTIVE], self->ids.group[EFFECTIVE]};
}

static long set_owner(int folder, const char *path, const struct stat *status, Owner owner) {
    char whole[PATH_BYTES];
    long error = has_attributes(status) ? HOST(setxattr, in_one_path(folder, path, whole),
                                               OWNER_ATTRIBUTE, &owner, sizeof owner)
                                        : 0;
    if (!error) {
        Inode *inode = inode_of(status->st_dev, status->st_ino);
        inode->owner = owner;
        inode->has_owner = true;
    }
    return error;
}

/* Write the folder of a place, from the root. */
static void name_folder(const Place *place, char folder[PATH_BYTES]) {
    long length = format(folder, PATH_BYTES, "%s", place->whole);
    while (length && folder[--length] != '/') {
    }
    folder[MAX(length, 1)] = 0;
}

void own_new_file(const Place *place, const struct stat *status) {
    if (!container.is_one) {
        return;
    }
    char folder[PATH_BYTES];
    struct stat around;
    Owner owner = {self->ids.user[EFFECTIVE], self->ids.group[EFFECTIVE]};
    name_folder(place, folder);
    if (!HOST(stat, folder, &around) && around.st_mode & S_ISGID) {
        owner.group = owner_of(AT_FDCWD, folder, &around).group;
    }
    set_owner(place->folder, place->path, status, owner);
}

/* ---- what is permitted ---- */

static bool permits(int folder, const char *path, const struct stat *status, int wanted) {
    Owner owner = owner_of(folder, path, status);
    int shift = owner.user == self->ids.user[EFFECTIVE] ? 6 : is_in_group(owner.group) ? 3 : 0;
    return !(wanted & ~(status->st_mode >> shift));
}

static bool is_exempt(const Place *place) {
    return !container.is_one || is_capable(CAP_DAC_OVERRIDE) || !*place->whole ||
           place->path == place->moved || is_below(place->whole, "/proc");
}

/* Whether this process may pass the folders that lead to a place. A relative path is not checked:
 * its first folder may have been entered by another user. */
static bool can_reach(const Place *place) {
    char folder[PATH_BYTES];
    for (long i = 1; *place->path == '/' && place->whole[i]; i++) {
        struct stat status;
        if (place->whole[i] == '/') {
            ((char *)memcpy(folder, place->whole, i))[i] = 0;
            if (!HOST(stat, folder, &status) && S_ISDIR(status.st_mode) &&
                !permits(AT_FDCWD, folder, &status, X_OK)) {
                return false;
            }
        }
    }
    return true;
}

long refusal_of_access(const Place *place, int wanted) {
    struct stat status;
    if (is_exempt(place) || HOST(newfstatat, place->folder, place->path, &status, 0)) {
        return 0; /* the host knows the error */
    }
    return permits(place->folder, place->path, &status, wanted) && can_reach(place) ? 0 : -EACCES;
}

long refusal_of_folder(const Place *place) {
    char folder[PATH_BYTES];
    struct stat around, status;
    if (is_exempt(place)) {
        return 0;
    }
    name_folder(place, folder);
    if (HOST(stat, folder, &around)) {
        return 0;
    }
    if (!permits(AT_FDCWD, folder, &around, W_OK | X_OK) || !can_reach(place)) {
        return -EACCES;
    }
    bool is_guarded = around.st_mode & S_ISVTX && refusal_of_owner(AT_FDCWD, folder, &around) &&
                      inode_at(place->folder, place->path, &status);
    return is_guarded ? refusal_of_owner(place->folder, place->path, &status) : 0;
}

long refusal_of_owner(int folder, const char *path, const struct stat *status) {
    bool is_owner = owner_of(folder, path, status).user == self->ids.user[EFFECTIVE];
    return is_owner || is_capable(CAP_FOWNER) ? 0 : -EPERM;
}

/* ---- chown ---- */

/* Start scripts that expect root give files away. Outside a container that succeeds and does
 * nothing, since there is only one user. */
static long give_away(int folder, const char *path, const struct stat *status, Owner wanted) {
    if (!container.is_one) {
        return 0;
    }
    Owner old = owner_of(folder, path, status);
    Owner new = {wanted.user == ANYONE ? old.user : wanted.user,
                 wanted.group == ANYONE ? old.group : wanted.group};
    bool is_own_affair = old.user == self->ids.user[EFFECTIVE] && new.user == old.user &&
                         (new.group == old.group || is_in_group(new.group));
    return is_own_affair || is_capable(CAP_CHOWN) ? set_owner(folder, path, status, new) : -EPERM;
}

static long sys_fchown(File *file, u32 user, u32 group) {
    struct stat status;
    bool is_real = file->kind == &real_file && !HOST(fstat, file->real, &status);
    return is_real ? give_away(file->real, "", &status, (Owner){user, group}) : 0;
}

static long sys_fchownat(int at, const char *path, u32 user, u32 group, int flags) {
    Place place;
    struct stat status;
    locate_to_look(&place, at, path, flags);
    long error = place.file ? 0 : host_status(&place, flags, &status);
    return error || place.file || is_invented(place.whole)
               ? error
               : give_away(place.folder, place.path, &status, (Owner){user, group});
}

static long sys_chown(const char *path, u32 user, u32 group) {
    return sys_fchownat(AT_FDCWD, path, user, group, 0);
}

static long sys_lchown(const char *path, u32 user, u32 group) {
    return sys_fchownat(AT_FDCWD, path, user, group, AT_SYMLINK_NOFOLLOW);
}

const Call owner_calls[] = {
    CALL(chown, sys_chown, PATH),
    CALL(lchown, sys_lchown, PATH),
    CALL(fchown, sys_fchown, OPEN_FILE),
    CALL(fchownat, sys_fchownat, VALUE, PATH),
    END_OF_CALLS,
};

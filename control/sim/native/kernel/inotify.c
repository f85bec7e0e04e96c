/* inotify. It tells of what the node's own calls do: not of scripts, faults or stores to a mapping.
 */
#include "calls.h"
#include "path_resolution.h"

#define NOTICES_MAX 16384
#define NOTICE_NAME_BYTES 256

typedef struct Interest {
    struct Interest *next;
    File *file;
    const Inode *inode;
    int number;
    u32 mask;
} Interest;

typedef struct {
    int number;
    u32 event;
    u32 cookie;
    u32 name_size;
    char name[NOTICE_NAME_BYTES];
} Notice;

#define NOTICE_HEAD_BYTES ((long)offsetof(Notice, name))

static Interest *interests;

/* The `count` of a file is the number of its last interest. */
static void add_notice(File *file, int number, u32 event, u32 cookie, const char *name) {
    Notice notice = {number, event, cookie, 0, ""};
    if (file->queued_bytes >= NOTICES_MAX * 2 * NOTICE_HEAD_BYTES) {
        notice = (Notice){.number = -1, .event = IN_Q_OVERFLOW};
    } else if (*name) {
        long length = format(notice.name, sizeof notice.name, "%s", name);
        notice.name_size = (length / NOTICE_HEAD_BYTES + 1) * NOTICE_HEAD_BYTES;
    }
    long size = NOTICE_HEAD_BYTES + notice.name_size;
    bool repeats = file->first && same_bytes(file->last->bytes, &notice, size);
    if (!repeats) {
        enqueue_bytes(file, &notice, size);
    }
}

static void end_interest(Interest **at) {
    Interest *interest = *at;
    add_notice(interest->file, interest->number, IN_IGNORED, 0, "");
    *at = interest->next;
    release(interest);
}

static void tell_interested(const Inode *inode, u32 event, u32 cookie, const char *name) {
    for (Interest **at = &interests; *at;) {
        Interest *interest = *at;
        bool is_wanted = interest->inode == inode && interest->mask & event & IN_ALL_EVENTS;
        if (is_wanted) {
            add_notice(interest->file, interest->number, event, cookie, name);
        }
        if ((is_wanted && interest->mask & IN_ONESHOT) ||
            (interest->inode == inode && event == IN_DELETE_SELF)) {
            end_interest(at);
        } else {
            at = &interest->next;
        }
    }
}

static void tell_folder_of(int at, const char *path, u32 event, u32 cookie) {
    char folder[PATH_BYTES];
    long length = format(folder, sizeof folder - 1, "%s%s", *path == '/' ? "" : "./", path);
    while (length > 1 && folder[length - 1] == '/') {
        folder[--length] = 0;
    }
    while (folder[length - 1] != '/') {
        length--;
    }
    char name[NOTICE_NAME_BYTES];
    format(name, sizeof name, "%s", folder + length);
    folder[length] = 0;
    struct stat status;
    Inode *inode = inode_at(at, folder, &status);
    if (event & (IN_CREATE | IN_DELETE | IN_MOVE)) {
        touch(inode);
    }
    tell_interested(inode, event, cookie, name);
}

void notice_name(const Place *place, u32 event, u32 cookie) {
    tell_folder_of(place->folder, place->path, event, cookie);
}

void notice_inode(const Inode *inode, u32 event) {
    tell_interested(inode, event, 0, "");
}

void notice_file(const File *file, u32 event) {
    if (!interests || file->kind != &real_file || file->flags & O_PATH) {
        return;
    }
    struct stat status;
    HOST(fstat, file->real, &status);
    event |= S_ISDIR(status.st_mode) ? IN_ISDIR : 0;
    char path[PATH_BYTES];
    path_of(file->real, path);
    if (!HOST(access, path, F_OK)) {
        tell_folder_of(AT_FDCWD, path, event, 0);
    }
    notice_inode(file->inode, event);
}

void notice_removal(const Inode *inode, const struct stat *before) {
    if (inode && !S_ISDIR(before->st_mode)) {
        notice_inode(inode, IN_ATTRIB);
    }
    if (inode && (S_ISDIR(before->st_mode) || before->st_nlink == 1)) {
        notice_inode(inode, IN_DELETE_SELF);
    }
}

/* ---- the file ---- */

static u32 notice_readiness(File *file) {
    return file->first ? POLLIN : 0;
}

static long read_notices(File *file, Transfer *transfer) {
    long error = await_file(file, POLLIN, 0, 0);
    long done = 0;
    while (!error && file->first && done + file->first->size <= transfer->size) {
        if (!scatter(transfer, done, file->first->bytes, file->first->size)) {
            return -EFAULT;
        }
        done += file->first->size;
        dequeue(file);
    }
    return error ? error : done ? done : -EINVAL;
}

static void close_notices(File *file) {
    for (Interest **at = &interests; *at;) {
        if ((*at)->file == file) {
            end_interest(at);
        } else {
            at = &(*at)->next;
        }
    }
}

static const FileKind notice_queue = {
    .readiness = notice_readiness, .read = read_notices, .close = close_notices};

static long sys_inotify_init1(int flags) {
    return flags & ~(O_CLOEXEC | O_NONBLOCK) ? -EINVAL
                                             : install_file(new_file(&notice_queue, flags), flags);
}

static long sys_inotify_init(void) {
    return sys_inotify_init1(0);
}

static long sys_inotify_add_watch(File *file, const char *path, u32 mask) {
    if (file->kind != &notice_queue || !mask) {
        return -EINVAL;
    }
    Inode *inode;
    char inside[PATH_BYTES];
    format(inside, sizeof inside, mask & IN_ONLYDIR ? "%s/" : "%s", path);
    long error =
        find_inode(AT_FDCWD, inside, mask & IN_DONT_FOLLOW ? AT_SYMLINK_NOFOLLOW : 0, &inode);
    if (error) {
        return error;
    }
    Interest **at = &interests;
    while (*at && ((*at)->file != file || (*at)->inode != inode)) {
        at = &(*at)->next;
    }
    if (*at && mask & IN_MASK_CREATE) {
        return -EEXIST;
    }
    if (!*at) {
        *at = copy_of(&(Interest){NULL, file, inode, ++file->count, 0}, sizeof **at);
    }
    (*at)->mask = mask | (mask & IN_MASK_ADD ? (*at)->mask : 0);
    return (*at)->number;
}

static long sys_inotify_rm_watch(File *file, int number) {
    for (Interest **at = &interests; *at; at = &(*at)->next) {
        if ((*at)->file == file && (*at)->number == number) {
            end_interest(at);
            return 0;
        }
    }
    return -EINVAL;
}

const Call notice_calls[] = {
    CALL(inotify_init, sys_inotify_init),
    CALL(inotify_init1, sys_inotify_init1),
    CALL(inotify_add_watch, sys_inotify_add_watch, OPEN_FILE, PATH),
    CALL(inotify_rm_watch, sys_inotify_rm_watch, OPEN_FILE),
    END_OF_CALLS,
};

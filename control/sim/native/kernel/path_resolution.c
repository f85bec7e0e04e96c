/* Which file of the host a path means.
 *
 * The program sees the run's private view of the host's files, which it can change. /proc, /sys and
 * most of /dev are hidden, because they differ between runs. The folders that anybody may write are
 * the node's own, and lie below a root in the run's folder. Programs may be installed in the host's
 * /tmp, and the run's folder is /dev/shm, so what the host has there shows through by its name.
 *
 * A container has a real root of its own, so only /proc, /sys and /dev are special there. */
#include "path_resolution.h"
#include "calls.h"
#include "container.h"
#include "installation.h"

#define NO_SUCH_PATH "/proc/self/hidden"
#define OWN_ROOT_BYTES 128
#define LINK_DEPTH_MAX 8

static const char *const public_folders[] = {"/tmp", "/var/tmp", "/dev/shm"};

static const struct {
    const char *path;
    const char *target;
} links[] = {
    {"/dev/fd", "/proc/self/fd"},
    {"/dev/stdin", "/proc/self/fd/0"},
    {"/dev/stdout", "/proc/self/fd/1"},
    {"/dev/stderr", "/proc/self/fd/2"},
};

bool is_below(const char *path, const char *folder) {
    long length = text_length(folder);
    return length && starts_with(path, folder) &&
           (!path[length] || path[length] == '/' || folder[length - 1] == '/');
}

bool is_data_path(const char *path) {
    for (char **volume = container.volumes; *volume; volume++) {
        if (is_below(path, *volume)) {
            return true;
        }
    }
    return !container.is_one && is_below(path, setup.data);
}

static bool is_foreign(const char *path) {
    bool is_of_dev = starts_with(path, "/dev/") && !is_below(path, "/dev/shm");
    return (is_of_dev && !same_text(path, "/dev/null")) || is_below(path, "/proc") ||
           is_below(path, "/sys");
}

/* Python's caches of the host's modules stay as they are, since writing them would end the use of
 * a snapshot. */
static bool is_bytecode_of_host(const char *path) {
    const char *name = last_of(path, '/');
    bool is_cache = same_text(name, "/__pycache__");
    for (; *name && !is_cache; name++) {
        is_cache = starts_with(name, ".pyc");
    }
    return is_cache && !container.is_one && is_of_host(path);
}

static bool is_hidden(const char *path) {
    if (starts_with(path, "/dev/")) {
        return is_foreign(path) && !same_text(path, "/dev/zero") &&
               !same_text(path, "/dev/random") && !same_text(path, "/dev/urandom");
    }
    return is_below(path, "/proc") || is_below(path, "/sys") ||
           (same_text(path, "/etc/localtime") && !container.is_one);
}

int host_folder(int at) {
    File *file = file_at(at);
    if (!file) {
        return at == AT_FDCWD ? AT_FDCWD : -1;
    }
    return file->kind == &real_file ? file->real : DOOR; /* which is no folder either */
}

void path_of(int real, char path[PATH_BYTES]) {
    char link[64];
    format(link, sizeof link, "%s/self/fd/%d", host_proc(), (long)real);
    long length = HOST(readlink, link, path, PATH_BYTES - 1);
    path[MAX(length, 0)] = 0;
    /* A file that a snapshot has linked again is still called deleted by the host. */
    char *end = path + length - text_length(DELETED);
    struct stat opened, named;
    if (end > path && same_text(end, DELETED)) {
        *end = 0;
        bool is_back = !HOST(fstat, real, &opened) && !HOST(lstat, path, &named) &&
                       opened.st_ino == named.st_ino && opened.st_dev == named.st_dev;
        *end = is_back ? 0 : *DELETED;
    }
}

/* ---- the node's own root ---- */

static const char *own_root(void) {
    static char root[OWN_ROOT_BYTES];
    if (!*root) {
        format(root, sizeof root, "%s/%s.root", setup.place, setup.node);
    }
    return root;
}

static void make_own_root(void) {
    static const char *const folders[] = {"",     "/dev", "/dev/shm", "/proc",
                                          "/tmp", "/var", "/var/tmp"};
    static bool is_made;
    for (int i = 0; i < COUNT(folders) && !is_made; i++) {
        char path[2 * OWN_ROOT_BYTES];
        format(path, sizeof path, "%s%s", own_root(), folders[i]);
        HOST(mkdir, path, 0);
        HOST(chmod, path, S_ISVTX | ACCESSPERMS);
    }
    is_made = true;
}

const char *move_to_own_root(Place *place, const char *path) {
    make_own_root();
    format(place->moved, sizeof place->moved, "%s%s", own_root(), path);
    place->path = place->moved;
    return place->moved;
}

const char *without_own_root(const char *path) {
    long length = text_length(own_root());
    return starts_with(path, own_root()) && path[length] == '/' ? path + length : path;
}

bool is_shm_folder(const struct stat *status) {
    if (!S_ISDIR(status->st_mode)) {
        return false;
    }
    char path[2 * OWN_ROOT_BYTES];
    struct stat shm;
    format(path, sizeof path, "%s/dev/shm", container.is_one ? "" : own_root());
    return !HOST(stat, path, &shm) && shm.st_dev == status->st_dev && shm.st_ino == status->st_ino;
}

/* Whether the first name below a public folder is the host's. A change hides a file of the host. */
static bool shows_through(Place *place, const char *folder, Intent intent) {
    char *name = place->whole + text_length(folder);
    if (!name[0] || !name[1]) {
        return false;
    }
    char *end = name + 1;
    while (*end && *end != '/') {
        end++;
    }
    char after = *end;
    *end = 0;
    struct stat status;
    bool shows = !HOST(stat, place->whole, &status) &&
                 (S_ISDIR(status.st_mode) || (S_ISREG(status.st_mode) && intent != TO_CHANGE));
    if (shows) {
        format(place->moved, sizeof place->moved, "%s%s", own_root(), place->whole);
        shows = HOST(lstat, place->moved, &status);
    }
    *end = after;
    return shows;
}

static bool is_own(Place *place, Intent intent) {
    if (container.is_one ||
        (is_below(place->whole, setup.home) && is_below(setup.home, setup.place))) {
        return false; /* most paths are here, and need no look at the host */
    }
    for (int i = 0; i < COUNT(public_folders); i++) {
        if (is_below(place->whole, public_folders[i])) {
            return !shows_through(place, public_folders[i], intent);
        }
    }
    return false;
}

/* ---- paths ---- */

/* Append the names of a path, and follow "." and ".." by their text. */
static void append_names(char whole[PATH_BYTES], const char *path) {
    long length = text_length(whole);
    while (*path) {
        long size = 0;
        while (path[size] && path[size] != '/') {
            size++;
        }
        if (size == 2 && starts_with(path, "..")) {
            while (length && whole[--length] != '/') {
            }
        } else if (size && !(size == 1 && *path == '.') && length + size + 2 < PATH_BYTES) {
            whole[length++] = '/';
            memcpy(whole + length, path, size);
            length += size;
        }
        path += MAX(size, 1);
    }
    whole[length] = 0;
}

/* Return whether the path begins in a folder below the node's own root. */
static bool spell_out(Place *place, const char *path) {
    char *start = place->moved;
    *start = 0;
    if (*path != '/' && place->folder == AT_FDCWD) {
        HOST(getcwd, start, PATH_BYTES);
    } else if (*path != '/') {
        path_of(place->folder, start);
    }
    append_names(place->whole, without_own_root(start));
    append_names(place->whole, path);
    if (!*place->whole) {
        format(place->whole, sizeof place->whole, "/");
    }
    return without_own_root(start) != start;
}

static void follow_links(Place *place) {
    for (int i = 0; i < COUNT(links); i++) {
        if (is_below(place->whole, links[i].path)) {
            format(place->moved, sizeof place->moved, "%s%s", links[i].target,
                   place->whole + text_length(links[i].path));
            format(place->whole, sizeof place->whole, "%s", place->moved);
        }
    }
}

void locate(Place *place, int at, const char *path, Intent intent) {
    place->folder = host_folder(at);
    place->path = path;
    place->is_foreign = false;
    place->file = NULL;
    *place->whole = 0;
    if (!*path || (*path != '/' && place->folder != AT_FDCWD && place->folder <= DOOR)) {
        return; /* the host knows the error */
    }
    bool begins_in_own_root = spell_out(place, path);
    follow_links(place);
    place->is_foreign = is_foreign(place->whole) || is_bytecode_of_host(place->whole);
    if (is_hidden(place->whole)) {
        place->path = NO_SUCH_PATH;
        locate_in_proc(place, intent);
    } else if (is_own(place, intent)) {
        place->is_foreign = false;
        move_to_own_root(place, place->whole);
    } else if (same_text(place->whole, PACKAGES)) {
        place->path = PACKAGES "/"; /* so it looks like a folder, and realpath stops at it */
    } else if (begins_in_own_root) {
        place->path = place->whole;
    }
    if (place->path == place->moved && path[text_length(path) - 1] == '/') {
        long length = text_length(place->moved);
        format(place->moved + length, sizeof place->moved - length, "/");
    }
}

void follow_link_to_kernel(Place *place, Intent intent) {
    char whole[PATH_BYTES], target[PATH_BYTES];
    if (!container.is_one || place->is_foreign || place->path == place->moved) {
        return;
    }
    format(whole, sizeof whole, "%s", place->whole);
    for (int depth = 0; depth < LINK_DEPTH_MAX; depth++) {
        long length = HOST(readlink, whole, target, sizeof target - 1);
        if (length < 0) {
            return;
        }
        target[length] = 0;
        if (*target == '/') {
            *whole = 0;
        }
        append_names(whole, "..");
        append_names(whole, target);
        if (is_foreign(whole)) {
            locate(place, AT_FDCWD, whole, intent);
            place->path = place->path == whole ? place->whole : place->path;
            return;
        }
    }
}

void locate_to_look(Place *place, int at, const char *path, int flags) {
    locate(place, at, path, TO_LOOK);
    if (!(flags & AT_SYMLINK_NOFOLLOW)) {
        follow_link_to_kernel(place, TO_LOOK);
    }
}

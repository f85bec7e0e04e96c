/* What keeps a run from depending on where labrys, its packages and the project are.
 *
 * Programs are started through links with fixed names, and are told those names when they ask for
 * their own path. That is not enough for Python. Its compiled modules contain the real path of
 * their source, so it gets them without that path. They may also be missing or outdated, which
 * changes the calls of an import and the moments at which the heap grows. For Python, therefore,
 * calls that only load code or get memory are free: the run does not see them. */
#include "installation.h"
#include "calls.h"
#include "container.h"
#include "path_resolution.h"

/* In a row. A loop that waits for a file has to let time pass after all. */
#define FREE_CALLS_MAX 100000
#define PYC_HEAD_BYTES 16
#define MARSHAL_IS_SHARED 0x80

bool route_through_link(char path[PATH_BYTES], const char *link) {
    char other[PATH_BYTES];
    long real = container.is_one ? -ENOENT : HOST(open, link, O_PATH);
    if (real < 0) {
        return false;
    }
    path_of(real, other);
    HOST(close, real);
    if (!is_below(path, other)) {
        return false;
    }
    format(other, sizeof other, "%s%s", link, path + text_length(other));
    format(path, PATH_BYTES, "%s", other);
    return true;
}

/* ---- compiled modules of Python ---- */

static const char *last_of(const char *text, char letter) {
    const char *found = "";
    for (; *text; text++) {
        found = *text == letter ? text : found;
    }
    return found;
}

/* From FOLDER/__pycache__/NAME.TAG.pyc make FOLDER/NAME.py; return its length, or 0. */
static long source_of(int real, char source[PATH_BYTES]) {
    char path[PATH_BYTES];
    path_of(real, path);
    char *name = (char *)last_of(path, '/');
    char *cache = name - text_length("/__pycache__");
    if (!*name || cache < path || !starts_with(cache, "/__pycache__/")) {
        return 0;
    }
    for (char *at = name; *at; at++) {
        *at = *at == '.' ? 0 : *at;
    }
    *cache = 0;
    return format(source, PATH_BYTES, "%s%s.py", path, name);
}

/* Python's `marshal` writes a text as a letter, a length of one or of four bytes, and the bytes.
 * Return the size of the first two, if they end at this place. */
static long text_head_bytes(const u8 *end, long length) {
    int short_kind = end[-2] & ~MARSHAL_IS_SHARED;
    if (end[-1] == length && (short_kind == 'z' || short_kind == 'Z')) {
        return 2;
    }
    int kind = end[-5] & ~MARSHAL_IS_SHARED;
    bool is_text = kind == 'a' || kind == 'A' || kind == 'u' || kind == 't';
    return is_text && *(const u32 *)(end - 4) == length ? 5 : 0;
}

/* Python replaces this path when it imports the module. But its length would move all later
 * objects, and with them the order of sets. */
long hide_source_path(long real, const char *path) {
    char source[PATH_BYTES];
    struct stat status;
    if (real < 0 || container.is_one || !is_below(path, LINKS_TO_HOST) ||
        !same_text(last_of(path, '.'), ".pyc") || HOST(fstat, real, &status)) {
        return real;
    }
    long length = source_of(real, source);
    u8 *bytes = allocate(status.st_size);
    long size = length ? HOST(pread64, real, bytes, status.st_size, 0) : 0;
    for (long at = PYC_HEAD_BYTES; at + length <= size; at++) {
        long head = bytes[at] == '/' && same_bytes(bytes + at, source, length)
                        ? text_head_bytes(bytes + at, length)
                        : 0;
        long copy = head ? HOST(memfd_create, "module") : -ENOENT;
        if (copy >= 0) {
            u8 instead[] = {'z' | (bytes[at - head] & MARSHAL_IS_SHARED), 4, '?', '.', 'p', 'y'};
            struct iovec parts[] = {{bytes, at - head},
                                    {instead, sizeof instead},
                                    {bytes + at + length, size - at - length}};
            HOST(pwritev, copy, parts, COUNT(parts), 0);
            HOST(close, real);
            real = copy;
            break;
        }
    }
    release(bytes);
    return real;
}

bool is_left_out(const char *name) {
    return same_text(name, "__pycache__") && runs_python();
}

/* ---- free calls ---- */

bool runs_python(void) {
    return starts_with(last_of(self->program, '/'), "/python") && !container.is_one;
}

/* Not the files of the node, through which its threads and processes can affect each other. */
static bool is_path_of_host(u64 argument) {
    const char *path = (const char *)argument;
    if (check_path(path) || *path != '/') {
        return false;
    }
    return !is_below(path, setup.place) || is_below(path, LINKS_TO_HOST) ||
           is_below(path, "/dev/shm/system");
}

static bool is_file_of_host(int fd) {
    char path[PATH_BYTES];
    const File *file = file_at(fd);
    if (!file || file->kind != &real_file || file->is_data) {
        return false;
    }
    if (!is_in_place(file->inode)) {
        return true;
    }
    path_of(file->real, path);
    return is_below(path, LINKS_TO_HOST);
}

static bool opens_file_of_host(u64 path, int flags) {
    if (flags & (O_ACCMODE | O_CREAT | O_TRUNC) || !is_path_of_host(path)) {
        return false;
    }
    const char *suffix = last_of((const char *)path, '.');
    current->readings = 0; /* those of an import do not wait for a time */
    current->reads_module = same_text(suffix, ".py") || same_text(suffix, ".pyc");
    return true;
}

static bool loads_code(const Registers *registers) {
    switch (registers->rax) {
    case SYS_getcwd:
        return true;
    case SYS_close:
        current->reads_module = false;
        return is_file_of_host(registers->rdi);
    case SYS_read:
    case SYS_pread64:
    case SYS_lseek:
    case SYS_fstat:
    case SYS_getdents64:
    case SYS_ioctl:
    case SYS_fcntl:
        return is_file_of_host(registers->rdi);
    case SYS_stat:
    case SYS_lstat:
    case SYS_access:
    case SYS_readlink:
        return is_path_of_host(registers->rdi);
    case SYS_newfstatat:
    case SYS_statx:
        return is_file_of_host(registers->rdi) || is_path_of_host(registers->rsi);
    case SYS_open:
        return opens_file_of_host(registers->rdi, registers->rsi);
    case SYS_openat:
        return opens_file_of_host(registers->rsi, registers->rdx);
    default:
        return false;
    }
}

static bool depends_on_installation(const Registers *registers) {
    switch (registers->rax) {
    case SYS_brk:
    case SYS_mmap:
    case SYS_munmap:
    case SYS_mremap:
    case SYS_mprotect:
    case SYS_madvise:
        return true;
    case SYS_clock_gettime: /* the lock of a buffered file reads the clock */
        return current->reads_module;
    default:
        return loads_code(registers);
    }
}

bool is_free_call(const Registers *registers) {
    if (runs_python() && depends_on_installation(registers)) {
        return ++current->free_calls <= FREE_CALLS_MAX;
    }
    current->free_calls = 0;
    current->reads_module = false;
    return false;
}

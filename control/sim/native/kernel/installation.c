/* What keeps a run from depending on where labrys, its packages and the project are.
 *
 * Programs are started through links with fixed names, and are told those names when they ask for
 * their own path. That is not enough for Python. Its compiled modules may be missing or outdated
 * (see bytecode.c), which changes the calls of an import and the moments at which the heap grows.
 * For Python, therefore, calls that only load code or get memory are free: the run does not see
 * them. */
#include "installation.h"
#include "calls.h"
#include "container.h"
#include "path_resolution.h"

/* In a row. A loop that waits for a file has to let time pass after all. */
#define FREE_CALLS_MAX 100000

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

static bool holds_runs(int folder, const char *name) {
    static const char mark[] = "# Created by labrys"; /* see store/run_directory.py */
    char path[PATH_BYTES], start[sizeof mark] = "";
    format(path, sizeof path, "%s/.gitignore", name);
    long real = HOST(openat, folder, path, O_RDONLY | O_NONBLOCK);
    if (real >= 0) {
        HOST(read, real, start, sizeof start - 1);
        HOST(close, real);
    }
    return same_text(start, mark);
}

/* These folders come and go while the user works. Python lists each folder from which it imports,
 * and one more name would move all its later objects. own/guest.c leaves out the same folders. */
bool is_left_out(int folder, const char *name) {
    static const char *const caches[] = {"__pycache__", ".pytest_cache", ".mypy_cache",
                                         ".ruff_cache", ".hypothesis"};
    if (container.is_one || same_text(name, ".") || same_text(name, "..")) {
        return false;
    }
    for (long i = 0; i < (long)COUNT(caches); i++) {
        if (same_text(name, caches[i])) {
            return true;
        }
    }
    return holds_runs(folder, name);
}

/* ---- free calls ---- */

bool is_python(const char *program) {
    return starts_with(last_of(program, '/'), "/python");
}

bool runs_python(void) {
    return is_python(self->program) && !container.is_one;
}

/* Not the files of the node, through which its threads and processes can affect each other. */
bool is_of_host(const char *path) {
    return !is_below(path, setup.place) || is_below(path, LINKS_TO_HOST) ||
           is_below(path, "/dev/shm/system");
}

static bool is_path_of_host(u64 argument) {
    const char *path = (const char *)argument;
    return !check_path(path) && *path == '/' && is_of_host(path);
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

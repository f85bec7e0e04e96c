/* Answers what a simulated process asks the C library for: time, randomness and flushes of files,
 * and gives files that it changes the time of the simulation. During a disk fault labrys also decides
 * about every other operation on the data.
 *
 * It is preloaded, so it also reaches C code such as datetime, uuid and sqlite3. `labrys_sim` is set
 * by guest/clock.py. */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/times.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* The time passes a little with each reading, so that a loop until a time comes to its end. */
#define READING_NS 20
#define FIRST_SIMULATED 1000 /* as in guest/endpoints.py */

struct {
    int64_t mono_ns, wall_ns;
    uint64_t random;
    int64_t kernel; /* the file by which the process talks to labrys; negative: there is none yet */
    int64_t asks;   /* whether the disk under the data is faulty */
    char data[256]; /* the folder of the data */
    int64_t tells;  /* whether a flush has failed, so that labrys has to know of each write */
    /* In guest/_disk.py. `more` is the size of the file; for a flush, whether a fault can hit it. */
    int64_t (*operate)(char kind, int64_t file, int64_t more, int64_t low, int64_t high);
} labrys_sim = {1000000000000LL, 946684800000000000LL, 88172645463325252ULL, -1, 0, "", 0, NULL};

static int64_t cpu_ns; /* only readings take time of the CPU */

static int64_t read_clock(const int64_t *clock) {
    cpu_ns += READING_NS;
    labrys_sim.mono_ns += READING_NS;
    labrys_sim.wall_ns += READING_NS;
    return *clock;
}

int clock_gettime(clockid_t clock, struct timespec *into) {
    int is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_TAI;
    int is_cpu = clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID || clock < 0;
    if (clock > CLOCK_TAI) {
        errno = EINVAL;
        return -1;
    }
    int64_t now = read_clock(is_wall ? &labrys_sim.wall_ns : is_cpu ? &cpu_ns : &labrys_sim.mono_ns);
    into->tv_sec = now / 1000000000;
    into->tv_nsec = now % 1000000000;
    return 0;
}

int gettimeofday(struct timeval *restrict into, void *restrict zone) {
    int64_t now = read_clock(&labrys_sim.wall_ns);
    into->tv_sec = now / 1000000000;
    into->tv_usec = now % 1000000000 / 1000;
    return 0;
}

time_t time(time_t *into) {
    time_t now = read_clock(&labrys_sim.wall_ns) / 1000000000;
    if (into) *into = now;
    return now;
}

/* How much the processor worked differs between runs. */
clock_t times(struct tms *into) {
    memset(into, 0, sizeof *into);
    return read_clock(&labrys_sim.mono_ns) / 10000000;
}

int getrusage(__rusage_who_t who, struct rusage *into) {
    memset(into, 0, sizeof *into);
    return 0;
}

ssize_t getrandom(void *into, size_t size, unsigned flags) {
    unsigned char *at = into;
    for (size_t done = 0; done < size; done += 8) {
        uint64_t word = (labrys_sim.random += 0x9E3779B97F4A7C15ULL); /* splitmix64 */
        word = (word ^ (word >> 30)) * 0xBF58476D1CE4E5B9ULL;
        word = (word ^ (word >> 27)) * 0x94D049BB133111EBULL;
        word ^= word >> 31;
        memcpy(at + done, &word, size - done < 8 ? size - done : 8);
    }
    return size;
}

/* A Python that was built for older C libraries, as conda's, asks in this way. */
long syscall(long number, ...) {
    static long (*real)(long, ...);
    va_list more;
    long words[6];
    va_start(more, number);
    for (int at = 0; at < 6; at++) words[at] = va_arg(more, long);
    va_end(more);
    if (number == SYS_getrandom) return getrandom((void *)words[0], words[1], words[2]);
    if (!real) real = (long (*)(long, ...))dlsym(RTLD_NEXT, "syscall");
    return real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

int getentropy(void *into, size_t size) {
    getrandom(into, size, 0);
    return 0;
}

/* The C library blocks signals before it starts a thread, so the process would die without a word. */
int pthread_create(pthread_t *thread, const pthread_attr_t *how, void *(*run)(void *), void *with) {
    if (labrys_sim.kernel >= 0) raise(SIGSYS);
    return EAGAIN;
}

/* C code that gets a simulated file would do nothing sensible with it: the real kernel has none. */
int fcntl64(int file, int what, ...) {
    va_list more;
    va_start(more, what);
    int found = syscall(SYS_fcntl, file, what, va_arg(more, long));
    va_end(more);
    if (found < 0 && errno == EBADF && file >= FIRST_SIMULATED && labrys_sim.kernel >= 0) raise(SIGSYS);
    return found;
}

/* Let labrys carry out an operation; return its answer, or -1 with an error. */
static int64_t ask_about(char kind, int64_t file, int64_t more, int64_t low, int64_t high) {
    int64_t answer = labrys_sim.operate(kind, file, more, low, high);
    if (answer >= 0) return answer;
    errno = -answer;
    return -1;
}

static int64_t ask(char kind, int64_t file) { return ask_about(kind, file, 0, 0, 0); }

/* Fork a process each time that labrys asks for one at `door`, and return in it the file by which it
 * talks to labrys. The interpreter that calls this stands still until its end, so all processes begin
 * with the same memory. */
int labrys_fork(int door) {
    for (;;) {
        char word;
        union { struct cmsghdr head; char bytes[CMSG_SPACE(sizeof(int))]; } rights;
        struct iovec into = {&word, 1};
        struct msghdr message = {.msg_iov = &into, .msg_iovlen = 1, .msg_control = &rights,
                                 .msg_controllen = sizeof rights};
        if (recvmsg(door, &message, 0) <= 0) _exit(0); /* labrys is gone */
        int kernel = *(int *)CMSG_DATA(&rights.head);
        pid_t pid = fork();
        if (!pid) {
            close(door);
            return kernel;
        }
        close(kernel);
        if (syscall(SYS_write, door, &pid, sizeof pid) != sizeof pid) _exit(0);
    }
}

/* Enter the mount namespace of a process; return the error number, or 0. */
int labrys_enter_mounts(const char *pid) {
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/ns/mnt", atoi(pid));
    int file = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY);
    int error = file < 0 || setns(file, CLONE_NEWNS) ? errno : 0;
    close(file);
    return error;
}

/* ---- the data ------------------------------------------------------------------------------- */

static int is_data(const char *path) {
    char whole[8192] = "";
    if (path[0] != '/' && getcwd(whole, 4096)) strcat(whole, "/");
    strncat(whole, path, 4095);
    size_t size = strlen(labrys_sim.data);
    return size && !strncmp(whole, labrys_sim.data, size) && (!whole[size] || whole[size] == '/');
}

static int is_data_file(int file) {
    char link[64], path[4096];
    if (file == labrys_sim.kernel) return 0; /* each turn reads and writes it */
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t size = readlink(link, path, sizeof path - 1);
    if (size <= 0) return 0;
    path[size] = 0;
    return path[0] == '/' && is_data(path);
}

static int may_read(int file) {
    return !labrys_sim.asks || !is_data_file(file) || ask('R', file) >= 0;
}

/* The same for a path that may be relative to an open folder. */
static int is_data_at(int folder, const char *path) {
    return folder == AT_FDCWD || path[0] == '/' ? is_data(path) : is_data_file(folder);
}

static int may_name(int folder, const char *path) {
    return !labrys_sim.asks || !is_data_at(folder, path) || ask('N', -1) >= 0;
}

/* Return how much of a write fits on the disk, or -1. */
static ssize_t admitted(int file, size_t size, off_t at) {
    struct stat facts;
    if (!labrys_sim.asks || !size || !is_data_file(file) || fstat(file, &facts)) return size;
    if (fcntl(file, F_GETFL) & O_APPEND) at = facts.st_size;
    if (at < 0) at = lseek(file, 0, SEEK_CUR);
    return ask_about('W', file, facts.st_size, at, at + size);
}

/* Flush the pages with the bytes from `low` to `high`; without any, the whole file. `kind` is 'F'
 * for a flush like fsync, and 'D' for one like fdatasync. */
static int flush(char kind, int file, off_t low, off_t high) {
    struct stat facts;
    if (labrys_sim.kernel < 0) return 0;
    if (fstat(file, &facts)) return -1;
    if (!S_ISREG(facts.st_mode) && !S_ISDIR(facts.st_mode)) return 0;
    if (ask_about(kind, file, labrys_sim.asks && is_data_file(file), low, high) >= 0) return 0;
    labrys_sim.tells = 1;
    return -1;
}

int fsync(int file) { return flush('F', file, 0, 0); }
int fdatasync(int file) { return flush('D', file, 0, 0); }
int syncfs(int file) { return labrys_sim.kernel < 0 ? 0 : ask('S', file); }
void sync(void) { syncfs(-1); }

ssize_t read(int file, void *into, size_t size) {
    return may_read(file) ? syscall(SYS_read, file, into, size) : -1;
}

ssize_t pread64(int file, void *into, size_t size, off64_t at) {
    return may_read(file) ? syscall(SYS_pread64, file, into, size, at) : -1;
}

static struct timespec wall_time(void) {
    return (struct timespec){labrys_sim.wall_ns / 1000000000, labrys_sim.wall_ns % 1000000000};
}

/* Real changes have real times, which differ between runs. Without a path `file` itself is meant. */
static void date_at(int file, const char *path) {
    struct timespec times[] = {wall_time(), wall_time()};
    int error = errno;
    if (labrys_sim.kernel >= 0 && file != labrys_sim.kernel)
        syscall(SYS_utimensat, file, path, times, path ? AT_SYMLINK_NOFOLLOW : 0);
    errno = error;
}

static void date(int file) { date_at(file, NULL); }

/* Tell labrys if a file or folder that is being written lies outside the run. Only on the native
 * kernel does a node have its own /tmp, and do such files get the same numbers in each run. */
static void note_write(int folder, const char *path) {
    static struct stat run;
    struct stat facts;
    if (labrys_sim.kernel < 0 || fstatat(folder, path, &facts, AT_EMPTY_PATH)) return;
    if (!run.st_ino) stat("/dev/shm", &run);
    if (facts.st_dev != run.st_dev && (S_ISREG(facts.st_mode) || S_ISDIR(facts.st_mode))) ask('T', -1);
}

/* Date the folder in which a call has changed a name, unless it has failed; return its result. */
static int named(int folder, const char *path, int result) {
    char copy[PATH_MAX] = "";
    if (result >= 0) date_at(folder, dirname(strncat(copy, path, sizeof copy - 1)));
    return result;
}

int renameat(int from_folder, const char *from, int folder, const char *to) {
    if (!may_name(from_folder, from)) return -1;
    int result = syscall(SYS_renameat2, from_folder, from, folder, to, 0L);
    return named(from_folder, from, named(folder, to, result));
}

int linkat(int from_folder, const char *from, int folder, const char *to, int flags) {
    if (!may_name(folder, to)) return -1;
    return named(folder, to, syscall(SYS_linkat, from_folder, from, folder, to, flags));
}

int symlinkat(const char *from, int folder, const char *to) {
    if (!may_name(folder, to) || syscall(SYS_symlinkat, from, folder, to)) return -1;
    date_at(folder, to);
    return named(folder, to, 0);
}

int unlinkat(int folder, const char *path, int flags) {
    if (!may_name(folder, path)) return -1;
    return named(folder, path, syscall(SYS_unlinkat, folder, path, flags));
}

int mkdirat(int folder, const char *path, mode_t mode) {
    if (!may_name(folder, path)) return -1;
    if (syscall(SYS_mkdirat, folder, path, mode)) return -1;
    note_write(folder, path);
    date_at(folder, path);
    return named(folder, path, 0);
}

int rename(const char *from, const char *to) { return renameat(AT_FDCWD, from, AT_FDCWD, to); }
int link(const char *from, const char *to) { return linkat(AT_FDCWD, from, AT_FDCWD, to, 0); }
int symlink(const char *from, const char *to) { return symlinkat(from, AT_FDCWD, to); }
int unlink(const char *path) { return unlinkat(AT_FDCWD, path, 0); }
int rmdir(const char *path) { return unlinkat(AT_FDCWD, path, AT_REMOVEDIR); }
int mkdir(const char *path, mode_t mode) { return mkdirat(AT_FDCWD, path, mode); }

/* Every write comes here; `at` is negative where the file itself knows the place. With O_SYNC or
 * O_DSYNC, or their RWF flags in `flushes`, the written pages are durable afterwards. */
static ssize_t write_at(int file, const void *data, size_t size, off64_t at, int flushes) {
    struct stat before;
    if (file == labrys_sim.kernel || fstat(file, &before) || !S_ISREG(before.st_mode))
        return at < 0 ? syscall(SYS_write, file, data, size) : syscall(SYS_pwrite64, file, data, size, at);
    ssize_t written = admitted(file, size, at);
    if (written < 0) return -1;
    if (labrys_sim.asks) fstat(file, &before); /* other threads may have written meanwhile */
    int flags = syscall(SYS_fcntl, file, F_GETFL);
    off64_t low = flags & O_APPEND ? before.st_size : at < 0 ? lseek(file, 0, SEEK_CUR) : at;
    written = at < 0 ? syscall(SYS_write, file, data, written) : syscall(SYS_pwrite64, file, data, written, at);
    date(file);
    if (written <= 0) return written;
    if (labrys_sim.tells && is_data_file(file)) ask_about('C', file, before.st_size, low, low + written);
    char kind = flushes & RWF_SYNC || (flags & O_SYNC) == O_SYNC ? 'F' : 'D';
    return (flushes || flags & O_DSYNC) && flush(kind, file, low, low + written) ? -1 : written;
}

ssize_t write(int file, const void *data, size_t size) { return write_at(file, data, size, -1, 0); }

ssize_t pwrite64(int file, const void *data, size_t size, off64_t at) {
    return at < 0 ? syscall(SYS_pwrite64, file, data, size, at) : write_at(file, data, size, at, 0);
}

/* Write several pieces as one. */
ssize_t pwritev64v2(int file, const struct iovec *pieces, int count, off64_t at, int flags) {
    size_t size = 0;
    for (int i = 0; i < count; i++) size += pieces[i].iov_len;
    char *whole = malloc(size + 1), *end = whole;
    if (!whole) return -1;
    for (int i = 0; i < count; i++) end = mempcpy(end, pieces[i].iov_base, pieces[i].iov_len);
    ssize_t written = write_at(file, whole, size, at, flags & (RWF_DSYNC | RWF_SYNC));
    int error = errno;
    free(whole);
    errno = error;
    return written;
}

ssize_t writev(int file, const struct iovec *pieces, int count) {
    return pwritev64v2(file, pieces, count, -1, 0);
}

ssize_t pwritev64(int file, const struct iovec *pieces, int count, off64_t at) {
    return pwritev64v2(file, pieces, count, at, 0);
}

/* A copy between files is a read and a write like any other. */
ssize_t copy_file_range(int from, off64_t *from_at, int to, off64_t *to_at, size_t most,
                        unsigned flags) {
    char bytes[1 << 16];
    off64_t start = from_at ? *from_at : lseek(from, 0, SEEK_CUR);
    ssize_t size = pread64(from, bytes, most < sizeof bytes ? most : sizeof bytes, start);
    if (size > 0) size = to_at ? pwrite64(to, bytes, size, *to_at) : write(to, bytes, size);
    if (size <= 0) return size;
    if (to_at) *to_at += size;
    if (from_at) *from_at += size;
    else lseek(from, start + size, SEEK_SET);
    return size;
}

ssize_t sendfile64(int to, int from, off64_t *from_at, size_t most) {
    return copy_file_range(from, from_at, to, NULL, most, 0);
}

/* Flush the pages of files that are mapped there as shared memory. */
int msync(void *start, size_t size, int flags) {
    char line[PATH_MAX + 128], path[PATH_MAX], sharing;
    unsigned long from, to, offset, low = (unsigned long)start, high = low + size;
    int error = syscall(SYS_msync, start, size, flags);
    if (error || !size || !(flags & MS_SYNC) || labrys_sim.kernel < 0) return error;
    FILE *maps = fopen("/proc/self/maps", "r");
    while (!error && maps && fgets(line, sizeof line, maps)) {
        int count = sscanf(line, "%lx-%lx %*3c%c %lx %*s %*s %4095[^\n]", &from, &to, &sharing, &offset, path);
        if (count != 5 || high <= from || low >= to || sharing != 's' || path[0] != '/') continue;
        int file = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY);
        if (file >= 0) {
            date(file);
            error = flush('D', file, offset + MAX(low, from) - from, offset + MIN(high, to) - from);
            syscall(SYS_close, file);
        }
    }
    if (maps) fclose(maps);
    return error;
}

/* Return the size of a regular file that is open for writing, or -1 for anything else. */
static off64_t size_to_change(int file) {
    struct stat facts;
    if (labrys_sim.kernel < 0 || fstat(file, &facts) || !S_ISREG(facts.st_mode)) return -1;
    return syscall(SYS_fcntl, file, F_GETFL) & O_ACCMODE ? facts.st_size : -1;
}

int ftruncate64(int file, off64_t size) {
    off64_t before = size_to_change(file);
    if (before >= 0 && labrys_sim.asks && is_data_file(file) && ask('Z', file) < 0) return -1;
    int error = syscall(SYS_ftruncate, file, size);
    date(file);
    if (!error && before >= 0) ask_about('z', file, before, 0, size);
    return error;
}

int truncate64(const char *path, off64_t size) {
    int file = syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_NONBLOCK);
    if (file < 0) return -1;
    int error = ftruncate64(file, size);
    syscall(SYS_close, file);
    return error;
}

int fallocate64(int file, int mode, off64_t at, off64_t size) {
    off64_t before = at >= 0 && size > 0 && size <= INT64_MAX - at ? size_to_change(file) : -1;
    int punches = mode & FALLOC_FL_PUNCH_HOLE;
    if (before >= 0 && labrys_sim.asks && is_data_file(file) &&
        ask_about(punches ? 'Z' : 'A', file, before, at, at + size) < 0)
        return -1;
    if (syscall(SYS_fallocate, file, mode, at, size)) return -1;
    date(file);
    if (before < 0) return 0;
    if (!(mode & FALLOC_FL_KEEP_SIZE) && at + size > before) ask_about('z', file, before, 0, at + size);
    return ask_about(punches ? 'p' : 'a', file, before, at, at + size);
}

int posix_fallocate64(int file, off64_t at, off64_t size) {
    return fallocate64(file, 0, at, size) ? errno : 0;
}

int utimensat(int folder, const char *path, const struct timespec times[2], int flags) {
    struct timespec both[] = {wall_time(), wall_time()};
    return syscall(SYS_utimensat, folder, path, times ? times : both, flags);
}

int futimens(int file, const struct timespec times[2]) {
    struct timespec both[] = {wall_time(), wall_time()};
    return syscall(SYS_utimensat, file, NULL, times ? times : both, 0);
}

static int open_at(int folder, const char *path, int flags, va_list more) {
    int mode = flags & (O_CREAT | O_TMPFILE) ? va_arg(more, int) : 0;
    struct stat facts;
    int is_new = flags & O_CREAT && fstatat(folder, path, &facts, 0);
    if (is_new && !may_name(folder, path)) return -1;
    int may_fail = !is_new && flags & O_ACCMODE && labrys_sim.asks && is_data_at(folder, path);
    if (may_fail && ask('O', -1) < 0) return -1;
    int file = syscall(SYS_openat, folder, path, flags, mode);
    if (file >= 0 && (is_new || flags & O_ACCMODE)) note_write(file, "");
    if (file >= 0 && (is_new || flags & O_TRUNC)) date(file);
    if (file >= 0 && !is_new && flags & O_TRUNC && !size_to_change(file)) ask('z', file);
    return is_new ? named(folder, path, file) : file;
}

int open64(const char *path, int flags, ...) {
    va_list more;
    va_start(more, flags);
    int file = open_at(AT_FDCWD, path, flags, more);
    va_end(more);
    return file;
}

int openat64(int folder, const char *path, int flags, ...) {
    va_list more;
    va_start(more, flags);
    int file = open_at(folder, path, flags, more);
    va_end(more);
    return file;
}

/* Whether a subfolder is a cache or holds runs, as in _native/kernel/installation.c. */
static int comes_and_goes(int folder, const char *name) {
    static const char mark[] = "# Created by labrys";
    char text[PATH_MAX], start[sizeof mark] = "";
    snprintf(text, sizeof text, "/%s/", name);
    if (strstr("/./../", text)) return 0;
    if (strstr("/__pycache__/.pytest_cache/.mypy_cache/.ruff_cache/.hypothesis/", text)) return 1;
    snprintf(text, sizeof text, "%s/.gitignore", name);
    int file = syscall(SYS_openat, folder, text, O_RDONLY | O_NONBLOCK);
    if (file < 0) return 0;
    syscall(SYS_read, file, start, sizeof start - 1);
    syscall(SYS_close, file);
    return !strcmp(start, mark);
}

static int is_of_host(int folder) {
    struct stat own, place;
    return !fstat(folder, &own) && !stat("/dev/shm", &place) && own.st_dev != place.st_dev;
}

/* Leave such folders of the host out, because one more name would move all later objects. */
struct dirent64 *readdir64(DIR *listing) {
    static struct dirent64 *(*real)(DIR *);
    if (!real) real = (struct dirent64 *(*)(DIR *))dlsym(RTLD_NEXT, "readdir64");
    for (int error = errno, folder = dirfd(listing);;) {
        struct dirent64 *entry = real(listing);
        if (!entry || entry->d_type == DT_REG) return entry;
        int is_left_out = comes_and_goes(folder, entry->d_name) && is_of_host(folder);
        errno = error;
        if (!is_left_out) return entry;
    }
}

/* Programs that were built without large files use the older names, which mean the same here. */
#define ALSO(old, name) __typeof(old) old __attribute__((alias(#name)))
ALSO(fcntl, fcntl64);
ALSO(open, open64);
ALSO(openat, openat64);
ALSO(pread, pread64);
ALSO(pwrite, pwrite64);
ALSO(pwritev, pwritev64);
ALSO(ftruncate, ftruncate64);
ALSO(truncate, truncate64);
ALSO(sendfile, sendfile64);
ALSO(fallocate, fallocate64);
ALSO(posix_fallocate, posix_fallocate64);

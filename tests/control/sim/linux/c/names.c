/* Names of files, folders, and what is known about them. */
#include "cases.h"

static struct stat facts;

static int new_folder(const char *name) {
    CALL(mkdirat, AT_FDCWD, name, 0700);
    return CALL(openat, AT_FDCWD, name, O_RDONLY | O_DIRECTORY);
}

CASE(names_by_path) {
    char target[9] = "";
    file_with("a", "x");
    TRY(mkdir, "inner", 0700);
    TRY(rename, "a", "inner/b");
    TRY(link, "inner/b", "hard");
    TRY(symlink, "inner/b", "soft");
    TRY(readlink, "soft", target, 3);
    SEE_TEXT(target);
    TRY(rmdir, "inner");
    TRY(unlink, "inner/b");
    TRY(rmdir, "inner");
    TRY(access, "soft", F_OK);
    TRY(access, "hard", R_OK | W_OK);
    TRY(mkdir, "/", 0700);
}

CASE(names_by_folder) {
    int one = new_folder("one"), other = new_folder("other");
    char target[9] = "";
    file_with("one/a", "x");
    TRY(renameat, one, "a", other, "b");
    TRY(linkat, other, "b", one, "hard", 0);
    TRY(symlinkat, "nowhere", one, "soft");
    TRY(readlinkat, one, "soft", target, 8);
    TRY(faccessat, one, "soft", F_OK);
    TRY(faccessat2, one, "soft", F_OK, AT_SYMLINK_NOFOLLOW);
    TRY(unlinkat, other, "b", AT_REMOVEDIR);
    TRY(unlinkat, other, "b", 0);
    TRY(unlinkat, one, "../other", AT_REMOVEDIR);
    TRY(openat, CLOSED, "a", O_RDONLY);
    SEE_TEXT(text_of("one/hard"));
}

CASE(pipe_is_no_folder) {
    TRY(openat, new_pipe().reader, "a", O_RDONLY);
    TRY(fchdir, new_pipe().reader);
    TRY(getdents64, new_pipe().reader, &facts, sizeof facts);
}

CASE(rename_with_flags) {
    file_with("a", "1"), file_with("b", "2");
    TRY(renameat2, AT_FDCWD, "a", AT_FDCWD, "b", RENAME_NOREPLACE);
    TRY(renameat2, AT_FDCWD, "a", AT_FDCWD, "b", RENAME_EXCHANGE);
    TRY(renameat2, AT_FDCWD, "a", AT_FDCWD, "c", RENAME_EXCHANGE);
    TRY(renameat2, AT_FDCWD, "a", AT_FDCWD, "a", 0);
    SEE_TEXT(text_of("a"));
}

CASE(facts_of_a_file) {
    int file = file_with("file", "abc");
    CALL(symlink, "file", "soft");
    TRY(stat, "soft", &facts);
    SEE(facts.st_size);
    TRY(lstat, "soft", &facts);
    SEE(S_ISLNK(facts.st_mode));
    TRY(newfstatat, file, "", &facts, AT_EMPTY_PATH);
    SEE(facts.st_nlink);
    TRY(newfstatat, file, "", &facts, 0);
    TRY(fstat, CLOSED, &facts);
}

CASE(pipes_differ_by_their_inodes) {
    struct stat other;
    CALL(fstat, new_pipe().reader, &facts);
    CALL(fstat, new_pipe().reader, &other);
    SEE(facts.st_ino != other.st_ino);
}

CASE(extended_facts) {
    struct statx more = {0};
    file_with("file", "abc");
    TRY(statx, AT_FDCWD, "file", 0, STATX_BASIC_STATS, &more);
    stat("file", &facts);
    SEE(more.stx_size);
    SEE(more.stx_ino == facts.st_ino && more.stx_mtime.tv_sec == facts.st_mtime);
}

CASE(facts_of_the_disk) {
    struct statfs disk;
    TRY(statfs, ".", &disk);
    TRY(fstatfs, open(".", O_RDONLY), &disk);
    SEE(disk.f_bsize >= 512 && disk.f_bavail > 0);
    TRY(statfs, "missing", &disk);
    TRY(fstatfs, CLOSED, &disk);
}

CASE(modes_are_kept) {
    CALL(umask, 077);
    TRY(umask, 022);
    int file = file_with("file", "");
    TRY(chmod, "file", 0640);
    TRY(fchmodat, AT_FDCWD, "missing", 0640);
    TRY(fchmod, file, 0604);
    fstat(file, &facts);
    SEE(facts.st_mode & 0777);
}

CASE(owner_stays_the_same) {
    TRY(fchown, file_with("file", ""), getuid(), getgid());
    TRY(chown, "file", -1, -1);
    TRY(lchown, "missing", -1, -1);
    TRY(fchownat, AT_FDCWD, "missing", -1, -1, 0);
    TRY(fchown, CLOSED, -1, -1);
}

CASE(times_are_set) {
    int file = file_with("file", "");
    TRY(utime, "file", (long[]){1, 2});
    SEE((fstat(file, &facts), facts.st_mtime));
    TRY(utimes, "file", (struct timeval[]){{3, 0}, {4, 0}});
    SEE((fstat(file, &facts), facts.st_mtime));
    TRY(utimensat, file, NULL, (struct timespec[]){{0, UTIME_OMIT}, {6, 0}}, 0);
    SEE((fstat(file, &facts), facts.st_mtime));
    TRY(utimensat, AT_FDCWD, "missing", NULL, 0);
}

/* Whether a file system has attributes is its own matter. */
CASE(attribute_that_cannot_exist) {
    int file = file_with("file", "");
    char room[PAGE];
    TRY(setxattr, "file", "no.name", "a", 1, 0);
    TRY(lsetxattr, "file", "no.name", "a", 1, 0);
    TRY(fsetxattr, file, "no.name", "a", 1, 0);
    TRY(getxattr, "file", "no.name", room, PAGE);
    TRY(lgetxattr, "file", "no.name", room, PAGE);
    TRY(fgetxattr, file, "no.name", room, PAGE);
    TRY(removexattr, "file", "no.name");
    TRY(lremovexattr, "file", "no.name");
    TRY(fremovexattr, file, "no.name");
    SEE(CALL(listxattr, "missing", room, PAGE) < 0);
    SEE(CALL(llistxattr, "missing", room, PAGE) < 0);
    SEE(CALL(flistxattr, CLOSED, room, PAGE) < 0);
}

CASE(folder_is_read_in_pieces) {
    int folder = new_folder("inner");
    _Alignas(struct dirent64) char room[64];
    file_with("inner/a", ""), file_with("inner/b", ""), file_with("inner/c", "");
    TRY(getdents64, folder, room, 8);
    for (int round = 0; round < 2; round++) {
        long bytes = 0;
        for (long more; (more = CALL(getdents64, folder, room, sizeof room)) > 0;) {
            bytes += more;
        }
        SEE(bytes);
        TRY(lseek, folder, 0L, SEEK_SET);
    }
}

CASE(each_process_has_its_folder) {
    char path[PAGE];
    new_folder("inner");
    end_of(CHILD(TRY(chdir, "inner")));
    TRY(chdir, "inner");
    TRY(getcwd, path, 2);
    CALL(getcwd, path, sizeof path);
    SEE_TEXT(strrchr(path, '/'));
    TRY(rmdir, "../inner");
    TRY(getcwd, path, sizeof path);
}

CASE(named_pipe_is_made) {
    TRY(mknodat, AT_FDCWD, "one", S_IFIFO | 0600, 0);
    TRY(mknod, "one", S_IFIFO | 0600, 0);
}

static long modified_ns(const char *name) {
    struct stat status;
    stat(name, &status);
    return status.st_mtim.tv_sec * SECOND + status.st_mtim.tv_nsec;
}

/* Files get their times from a clock that moves only with the ticks of the kernel. */
static void await_tick_after(long time_ns) {
    do {
        settle();
    } while (now_ns(CLOCK_REALTIME_COARSE) <= time_ns);
}

CASE(names_change_the_time_of_their_folder) {
    long before = modified_ns(".");
    await_tick_after(before);
    file_with("empty", "");
    SEE(modified_ns(".") > before && modified_ns("empty") > before);
    before = modified_ns(".");
    await_tick_after(before);
    unlink("empty");
    SEE(modified_ns(".") > before);
}

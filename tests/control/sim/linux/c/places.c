/* The folders that anybody may write, /proc, and the links in /dev. */
#include "cases.h"

static void use_folder(const char *folder) {
    char name[PAGE], found[PAGE] = "", file[2 * PAGE];
    int home = open(".", O_RDONLY);
    sprintf(name, "%s/labrys-case-XXXXXX", folder);
    SEE(mkdtemp(name) != NULL);
    sprintf(file, "%s//./file", name);
    int real = file_with(file, "text");
    TRY(symlink, file, "link");
    SEE_TEXT(text_of("link"));
    TRY(unlink, "link");
    TRY(chdir, name);
    SEE(!strcmp(getcwd(found, sizeof found), name));
    SEE_TEXT(text_of("file"));
    TRY(rename, "file", "other");
    sprintf(file, "/proc/self/fd/%d", real);
    SEE(CALL(readlink, file, found, sizeof found) - strlen(name));
    TRY(unlink, "other");
    TRY(chdir, folder);
    TRY(rmdir, strrchr(name, '/') + 1);
    TRY(access, name, F_OK);
    TRY(fchdir, home);
}

CASE(public_folders_can_be_written) {
    use_folder("/tmp");
    use_folder("/var/tmp");
    use_folder("/dev/shm");
}

CASE(shm_is_not_on_the_disk) {
    struct stat named, opened, disk;
    TRY(stat, "/dev/shm", &named);
    TRY(fstat, open("/dev/shm", O_RDONLY), &opened);
    TRY(stat, "/usr", &disk);
    SEE(named.st_dev == opened.st_dev);
    SEE(named.st_dev == disk.st_dev);
}

CASE(descriptors_have_names) {
    Pipe ends = new_pipe();
    char name[PAGE], text[PAGE] = "";
    struct stat status;
    sprintf(name, "/dev/fd/%d", ends.writer);
    TRY(write, open(name, O_WRONLY), "ab", 2);
    TRY(stat, name, &status);
    SEE(S_ISFIFO(status.st_mode));
    SEE(CALL(readlink, name, text, sizeof text) > 0 && !strncmp(text, "pipe:[", 6));
    end_of(CHILD(dup2(ends.writer, 1), CALL(write, open("/dev/stdout", O_WRONLY), "c", 1)));
    dup2(ends.reader, 0);
    SEE_TEXT(text_of("/dev/stdin"));
    TRY(open, "/dev/fd/999", O_RDONLY);
}

static int count_entries(const char *path, long wanted) {
    DIR *folder = opendir(path);
    int count = 0;
    for (struct dirent *entry; (entry = readdir(folder));) {
        count += atoi(entry->d_name) == wanted || (!wanted && *entry->d_name != '.');
    }
    closedir(folder);
    return count;
}

static void *stay(void *unused) {
    pause();
    return unused;
}

CASE(proc_lists_files_threads_and_processes) {
    dup2(1, 77);
    SEE(count_entries("/proc/self/fd", 77));
    close(77);
    SEE(count_entries("/proc/self/fd", 77));
    int child = CHILD(pause());
    SEE(count_entries("/proc", child));
    kill(child, SIGKILL);
    end_of(child);
    SEE(count_entries("/proc", child));
    int before = count_entries("/proc/self/task", 0);
    pthread_t thread = in_thread(stay, NULL);
    SEE(count_entries("/proc/self/task", 0) - before);
    char name[16] = "";
    SEE(pthread_setname_np(thread, "worker"));
    SEE(pthread_getname_np(thread, name, sizeof name));
    SEE_TEXT(name);
}

CASE(proc_describes_another_process) {
    char path[PAGE], state = 0;
    int parent = 0, child = CHILD(execl("/bin/sleep", "rest", "9", NULL));
    sprintf(path, "/proc/%d/cmdline", child);
    while (strncmp(text_of(path), "rest", 4)) {
        settle();
    }
    SEE_TEXT(text_of(path));
    sprintf(path, "/proc/%d", child);
    int folder = open(path, O_RDONLY);
    kill(child, SIGKILL);
    waitid(P_PID, child, &(siginfo_t){0}, WEXITED | WNOWAIT);
    SEE(fscanf(fdopen(openat(folder, "stat", O_RDONLY), "r"), "%*[^)]) %c %d", &state, &parent));
    SEE(state == 'Z' && parent == getpid());
    end_of(child);
    TRY(access, path, F_OK);
    SEE(!strncmp(text_of("/proc/self/status"), "Name:_cases_", 12));
    SEE(!strcmp(strrchr(realpath("/proc/self/exe", NULL), '/'), "/cases"));
    SEE(strlen(text_of("/proc/sys/kernel/random/uuid")));
    SEE(atof(text_of("/proc/uptime")) <= now_ns(CLOCK_BOOTTIME) / 1e9);
}

CASE(proc_lists_a_listener) {
    struct sockaddr_in place = {AF_INET, htons(0x4a4b), {htonl(INADDR_LOOPBACK)}, {0}};
    struct stat status;
    int door = socket(AF_INET, SOCK_STREAM, 0);
    TRY(bind, door, &place, sizeof place);
    TRY(listen, door, 1);
    fstat(door, &status);
    FILE *table = fopen("/proc/net/tcp", "r");
    for (char line[PAGE], fields[3][99]; fgets(line, sizeof line, table);) {
        unsigned long inode = 0;
        sscanf(line, "%*s %s %s %s %*s %*s %*s %*s %*s %lu", fields[0], fields[1], fields[2],
               &inode);
        if (inode == status.st_ino) {
            dprintf(1, "= %s %s %s\n", fields[0], fields[1], fields[2]);
        }
    }
}

/* gate [--stop] PROGRAM...: becomes the program, and lets the faulty disk see its calls of sync and
 * syncfs. With --stop, it first waits until somebody continues it. */
#include <errno.h>
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#define DISK "\0labrys-disk"
#define NOTIFY 0x7fc00000
/* SPEC_ALLOW, NEW_LISTENER, and TSYNC_ESRCH, which kernels that cannot continue a call refuse. */
#define FLAGS (4 | 8 | 16)

/* See syncs.py. If the disk does not listen or the kernel refuses, the calls stay unseen. */
static void report_syncs(void) {
    struct sockaddr_un address = {AF_UNIX, DISK};
    socklen_t length = offsetof(struct sockaddr_un, sun_path) + sizeof DISK - 1;
    int disk = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (connect(disk, (struct sockaddr *)&address, length) != 0)
        return;
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_sync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_syncfs, 1, 0),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET, NOTIFY),
    };
    struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, FLAGS, &filter);
    /* Without CAP_SYS_ADMIN, a filter needs no_new_privs. That would break sudo for other users. */
    if (listener < 0 && errno == EACCES && !geteuid() && !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
        listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, FLAGS, &filter);
    union {
        struct cmsghdr head;
        char room[CMSG_SPACE(sizeof listener)];
    } rights = {{.cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
    rights.head.cmsg_len = CMSG_LEN(sizeof listener);
    memcpy(CMSG_DATA(&rights.head), &listener, sizeof listener);
    if (listener >= 0)
        sendmsg(disk, &(struct msghdr){.msg_control = &rights, .msg_controllen = sizeof rights}, 0);
}

/* A disk was mounted meanwhile, perhaps over the working directory, which would stay below it. */
static int enter_again(char *folder) {
    for (char *slash = folder; (slash = strchr(slash + 1, '/'));) {
        *slash = 0;
        mkdir(folder, 0755);
        *slash = '/';
    }
    mkdir(folder, 0755);
    return chdir(folder);
}

static int await_disk(void) {
    char folder[PATH_MAX];
    struct stat before, after;
    int is_known = getcwd(folder, sizeof folder) && stat(folder, &before) == 0;
    kill(getpid(), SIGSTOP);
    int is_covered = is_known && (stat(folder, &after) != 0 || after.st_dev != before.st_dev);
    if (is_covered && enter_again(folder) != 0) {
        perror(folder);
        return -1;
    }
    return 0;
}

int main(int count, char **words) {
    int stops = count > 1 && strcmp(words[1], "--stop") == 0;
    if (count < 2 + stops)
        return 2;
    if (stops && await_disk() != 0)
        return 126;
    report_syncs();
    execvp(words[1 + stops], words + 1 + stops);
    return 127; /* as a shell does for a program that is missing */
}

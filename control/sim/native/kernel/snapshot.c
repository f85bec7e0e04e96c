/* A snapshot of a whole node, to which labrys can return any number of times.
 *
 * Each real process forks a twin that sleeps. For each branch, every twin forks a live process, so
 * the host copies private memory. Threads need no work, since they lie in the kernel's memory. What
 * a fork does not copy is put back in place: shared memory, which includes the kernel's, and the
 * real table of files. labrys puts back the files themselves; see `sim/snapshots`. So only one
 * branch of a snapshot can run at a time.
 *
 * The twin of the first process is the keeper. The old door becomes its control channel, on which
 * labrys sends a new door for each branch. All twins end when that channel is closed. */
#include "snapshot.h"
#include "calls.h"
#include "disk.h"
#include "memory.h"
#include "signals.h"
#include "traps.h"
#include <linux/futex.h>
#include <linux/prctl.h>
#include <poll.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

/* The real files of a snapshot lie above those of the program. */
#define CONTROL 3072
#define STORE (CONTROL + 1) /* a sparse file with the saved memory */
#define FIRST_COPY (STORE + 1)
#define OWN_FILES 3 /* the door, and the two outputs of the real process */

#define REGIONS_MAX 256
#define REGION_BYTES_MAX (4 * GIB)
#define REVIVE SIGUSR2
#define CLOSE_RANGE 436
/* labrys keeps a link to each saved file there, by its inode. Containers see that folder too. */
#define LINKS "%s/locks/snapshot"

extern char __bss_start[], _end[];

typedef struct {
    u64 start;
    u64 size;
    int protection;
    long stored_at;
} Region;

/* The shared memory that this process has saved. */
static PRIVATE Region regions[REGIONS_MAX];
static PRIVATE int region_count;

static u64 saved_objects[REGIONS_MAX]; /* hashes, so that only one process saves each */
static int saved_object_count;
static long store_end;

static struct {
    int real;
    int flags;
    long offset;
} saved_files[CONTROL];
static int saved_file_count;

static Process *door_reader;
static int twins[THREADS_MAX];
static int twin_count;
static int keeper;
static int branch_group;
static int last_revived;
static bool has_fork_advice;
static bool has_failed;
static bool has_snapshot_links;

void note_fork_advice(void) {
    has_fork_advice = true;
}

void look_for_snapshot_links(void) {
    char path[PATH_BYTES];
    format(path, sizeof path, LINKS, setup.place);
    has_snapshot_links = !HOST(access, path, F_OK);
}

void hide_snapshot_link(struct stat *status) {
    if (!has_snapshot_links) {
        return;
    }
    char path[PATH_BYTES];
    struct stat link;
    format(path, sizeof path, LINKS "/%d", setup.place, status->st_ino);
    status->st_nlink -= !HOST(lstat, path, &link);
}

/* ---- shared memory ---- */

static bool is_blank_page(const u64 *page) {
    if (!probe_read(page)) { /* beyond the end of its file */
        return true;
    }
    u64 bits = 0;
    for (long i = 0; i < PAGE_BYTES / (long)sizeof *page; i++) {
        bits |= page[i];
    }
    return !bits;
}

static void store_region(Region region) {
    for (u64 at = 0; at < region.size; at += PAGE_BYTES) {
        const u64 *page = (const u64 *)(region.start + at);
        if (!is_blank_page(page)) {
            long size = HOST(pwrite64, STORE, page, PAGE_BYTES, region.stored_at + at);
            has_failed |= size != PAGE_BYTES;
        }
    }
}

static void load_region(Region region) {
    HOST(mprotect, region.start, region.size, READ_WRITE);
    HOST(madvise, region.start, region.size, MADV_REMOVE);
    long end = region.stored_at + region.size;
    for (long at = region.stored_at; (at = HOST(lseek, STORE, at, SEEK_DATA)) >= 0 && at < end;) {
        long hole = HOST(lseek, STORE, at, SEEK_HOLE);
        long size =
            HOST(pread64, STORE, region.start + at - region.stored_at, MIN(hole, end) - at, at);
        if (size <= 0) {
            HOST(kill, 0, SIGKILL);
        }
        at += size;
    }
    HOST(mprotect, region.start, region.size, region.protection);
}

/* The kernel's variables and its arena, which begin the store. */
static Region kernel_region(u64 start, u64 end) {
    return (Region){start, end - start, READ_WRITE, start - KERNEL_BASE};
}

static bool is_new_object(u64 hash) {
    for (int i = 0; i < saved_object_count; i++) {
        if (saved_objects[i] == hash) {
            return false;
        }
    }
    if (saved_object_count < REGIONS_MAX) {
        saved_objects[saved_object_count++] = hash;
    }
    return true;
}

static void save_region(HostMapping mapping) {
    Region region = {mapping.start, mapping.end - mapping.start, mapping.protection, store_end};
    if (HOST(mprotect, region.start, region.size, READ_WRITE)) {
        return; /* nothing can change it through this mapping */
    }
    if (region_count == REGIONS_MAX || region.size > REGION_BYTES_MAX) {
        has_failed = true;
    } else if (is_new_object(mix(mapping.object, region.size))) {
        store_region(regions[region_count++] = region);
        store_end += region.size;
    }
    HOST(mprotect, region.start, region.size, region.protection);
}

static void save_shared_memory(void) {
    const char *lines = list_host_mappings();
    has_failed |= !lines;
    while (lines && *lines) {
        HostMapping mapping = take_host_mapping(&lines);
        /* A file with a name is put back by labrys. */
        if (mapping.is_shared && mapping.is_nameless && mapping.start < VDSO) {
            save_region(mapping);
        }
    }
}

/* ---- the real table of files ---- */

static bool copy_file(long real, long to) {
    return real >= 0 && HOST(fcntl, real, F_DUPFD, to) == to;
}

static void save_files(void) {
    long store = HOST(memfd_create, "snapshot");
    has_failed |= !copy_file(DOOR, CONTROL) || !copy_file(store, STORE);
    HOST(close, store);
    for (int real = OWN_FILES; real < CONTROL && !has_failed; real++) {
        long flags = HOST(fcntl, real, F_GETFL);
        if (flags >= 0) {
            has_failed |= !copy_file(real, FIRST_COPY + saved_file_count);
            saved_files[saved_file_count].real = real;
            saved_files[saved_file_count].flags = flags;
            saved_files[saved_file_count++].offset = HOST(lseek, real, 0, SEEK_CUR);
        }
    }
}

static void restore_files(void) {
    for (int i = 0; i < saved_file_count; i++) {
        HOST(dup2, FIRST_COPY + i, saved_files[i].real);
        HOST(fcntl, saved_files[i].real, F_SETFL, saved_files[i].flags);
        HOST(lseek, saved_files[i].real, saved_files[i].offset, SEEK_SET);
    }
}

/* The twins share the table, so nothing is closed when the last live process ends. */
static void close_files_of_branch(void) {
    host_call(CLOSE_RANGE, OWN_FILES, CONTROL - 1, 0, 0, 0, 0);
    host_call(CLOSE_RANGE, FIRST_COPY + saved_file_count, UINT32_MAX, 0, 0, 0, 0);
    HOST(close, DOOR);
}

/* ---- the twins ---- */

static long fork_here(void) {
    return HOST(clone, CLONE_FILES | SIGCHLD, 0);
}

/* Wait until labrys sends a door. It returns false if labrys has ended. */
static bool receive_door(void) {
    char byte;
    struct iovec part = {&byte, 1};
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(sizeof(int))];
    } rights;
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};
    if (HOST(recvmsg, CONTROL, &message, 0) != 1 || !message.msg_controllen) {
        return false;
    }
    int door = *(int *)CMSG_DATA(&rights.head);
    if (door != DOOR) {
        HOST(dup2, door, DOOR);
        HOST(close, door);
    }
    return true;
}

static void await_revival(void) {
    static const struct timespec patience = {.tv_sec = 1};
    const u64 revive = SIGNAL_BIT(REVIVE);
    while (HOST(rt_sigtimedwait, &revive, NULL, &patience, sizeof revive) != REVIVE) {
        struct pollfd control = {.fd = CONTROL};
        if (HOST(poll, &control, 1, 0) > 0) {
            HOST(exit_group, 0);
        }
    }
}

static void await_end_of_branch(long first) {
    static const struct timespec pause = {.tv_nsec = 200 * US};
    while (HOST(wait4, first) == -EINTR) {
        continue;
    }
    HOST(kill, first, SIGKILL);
    while (!HOST(kill, -first, SIGKILL)) {
        HOST(nanosleep, &pause);
    }
    close_files_of_branch();
}

/* The life of a twin. It returns only in the live process of a branch. */
static void serve_branches(bool is_keeper) {
    HOST(prctl, PR_SET_CHILD_SUBREAPER, 1); /* or orphans might stay in the group as zombies */
    for (;;) {
        if (!is_keeper) {
            await_revival();
        } else if (receive_door()) {
            load_region(kernel_region(PAGE_UP(__bss_start), PAGE_UP(_end)));
            load_region(kernel_region(ARENA, KERNEL_END));
            restore_files();
        } else {
            HOST(exit_group, 0);
        }
        for (int i = 0; i < region_count; i++) {
            load_region(regions[i]);
        }
        long live = fork_here();
        if (!live) {
            return;
        }
        if (live < 0) {
            HOST(kill, 0, SIGKILL);
        }
        if (is_keeper) {
            await_end_of_branch(live);
        }
    }
}

/* ---- the live processes of a branch ---- */

static void revive_others(void) {
    static const struct timespec patience = {.tv_sec = 1};
    for (int i = 0; i < twin_count; i++) {
        last_revived = 0;
        HOST(kill, twins[i], REVIVE);
        while (!__atomic_load_n(&last_revived, __ATOMIC_ACQUIRE)) {
            if (HOST(futex, &last_revived, FUTEX_WAIT, 0, &patience) == -ETIMEDOUT &&
                HOST(kill, twins[i], 0)) {
                end_node();
            }
        }
        request("revived", "n", (long)last_revived);
    }
}

static NORETURN void continue_threads(void) {
    await_baton();
    run_threads();
}

static void begin_branch(bool is_first) {
    self->real_pid = HOST(getpid, 0);
    HOST(setpgid, 0, is_first ? 0 : branch_group);
    arm_traps();
    if (is_first) {
        branch_group = self->real_pid;
        look_for_snapshot_links();
        request("revived", "n", (long)self->real_pid);
        revive_others();
        give_baton(door_reader);
    } else {
        __atomic_store_n(&last_revived, self->real_pid, __ATOMIC_RELEASE);
        HOST(futex, &last_revived, FUTEX_WAKE, 1);
    }
    if (self != door_reader) {
        call_on_stack(SCHEDULER_STACK + OWN_STACK_BYTES, continue_threads);
    }
    await_baton();
}

/* Fork the twin of this process. It returns true once more in each branch. */
static bool leave_twin(void) {
    bool is_keeper = self->pid == setup.first_pid;
    const u64 revive = SIGNAL_BIT(REVIVE);
    save_shared_memory();
    HOST(rt_sigprocmask, SIG_BLOCK, &revive, NULL, sizeof revive);
    long twin = fork_here();
    if (!twin) {
        serve_branches(is_keeper);
        begin_branch(is_keeper);
        return true;
    }
    if (twin < 0) {
        has_failed = true;
    } else if (is_keeper) {
        keeper = twin;
    } else {
        twins[twin_count++] = twin;
    }
    return false;
}

static void leave_twin_unless_reader(void) {
    if (self != door_reader) {
        leave_twin();
    }
}

/* The twins get a group of their own, so that they outlive the processes that labrys now kills. */
static void move_twins(void) {
    /* Only a parent can move a process, and it does nothing for the twins of others. */
    HOST(setpgid, keeper, keeper);
    for (int i = 0; i < twin_count && HOST(getpgid, keeper) == keeper; i++) {
        HOST(setpgid, twins[i], keeper);
    }
}

static bool can_take_snapshot(void) {
    u64 stack = (u64)__builtin_frame_address(0);
    bool is_stack_private = stack > SCHEDULER_STACK && stack < TRAP_STACK;
    return is_stack_private && !has_fork_advice && !holds_host_locks();
}

void take_snapshot(void) {
    if (!can_take_snapshot()) {
        return;
    }
    door_reader = self;
    store_end = KERNEL_END - KERNEL_BASE;
    save_files();
    if (has_failed) {
        return;
    }
    in_each_process(leave_twin_unless_reader);
    if (leave_twin()) {
        return;
    }
    store_region(kernel_region(PAGE_UP(__bss_start), PAGE_UP(_end)));
    store_region(kernel_region(ARENA, PAGE_UP(arena_end())));
    if (!has_failed) {
        in_each_process(move_twins); /* The first round creates the keeper's group. */
        in_each_process(move_twins);
        request("snapshot", "n", (long)keeper);
    }
}

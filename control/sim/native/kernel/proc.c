/* What /proc says of the node's processes and threads.
 *
 * A file is written when it is opened. A folder is a real one below the node's own root, whose
 * numbered entries are brought up to date when it is opened. */
#include "calls.h"
#include "container.h"
#include "path_resolution.h"
#include "sched.h"
#include "signals.h"
#include <dirent.h>

#define TICK_NS (10 * MS)
#define SHORT_PATH_BYTES 128

/* ---- how processes began ---- */

typedef struct Start {
    struct Start *next;
    const Process *process;
    long at_ns;
    char *words;
    long size;
} Start;

static Start *starts;

static Start *start_of(const Process *process) {
    Start *start = starts;
    while (start && start->process != process) {
        start = start->next;
    }
    if (!start) {
        start = starts = copy_of(&(Start){starts, process, now_ns, allocate(0), 0}, sizeof *start);
    }
    return start;
}

static void set_words(Start *start, const char *words, long size) {
    release(start->words);
    start->words = copy_of(words, size);
    start->size = size;
}

void note_fork(const Process *child) {
    set_words(start_of(child), start_of(self)->words, start_of(self)->size);
}

void note_arguments(const char *words, long size) {
    set_words(start_of(self), words, size);
}

void forget_start(const Process *process) {
    Start *start = start_of(process);
    Start **at = &starts;
    while (*at != start) {
        at = &(*at)->next;
    }
    *at = start->next;
    release(start->words);
    release(start);
}

/* ---- whom a path means ---- */

typedef struct {
    Process *process; /* NULL: nobody */
    Thread *thread;   /* NULL if it has ended */
    bool is_task;
    const char *rest; /* of the path */
} Subject;

static bool skip(const char **path, const char *names) {
    bool is_there = is_below(*path, names);
    *path += is_there ? text_length(names) : 0;
    return is_there;
}

/* Return the number that the path begins with, or -1. */
static long skip_number(const char **path) {
    const char *end = *path + 1;
    long number = **path ? (long)parse_number(&end, 10) : -1;
    if (number < 0 || number > INT32_MAX || end == *path + 1 || (*end && *end != '/')) {
        return -1;
    }
    *path = end;
    return number;
}

static Subject subject_of(const char *path) {
    if (!skip(&path, "/proc")) {
        return (Subject){0};
    }
    if (skip(&path, "/thread-self")) {
        return (Subject){self, current, true, path};
    }
    long pid = skip(&path, "/self") ? self->pid : skip_number(&path);
    Process *process = pid > 0 ? find_process(pid) : NULL;
    if (!process || !starts_with(path, "/task/")) {
        return (Subject){process, find_thread(pid), false, path};
    }
    skip(&path, "/task");
    Thread *thread = find_thread(skip_number(&path));
    return (Subject){thread && thread->process == process ? process : NULL, thread, true, path};
}

/* ---- files ---- */

static long id_of(const Subject *subject) {
    return subject->is_task ? subject->thread->tid : subject->process->pid;
}

static const char *name_of(const Subject *subject) {
    return subject->thread ? subject->thread->name : "";
}

static const char *state_of(const Subject *subject) {
    return !subject->thread         ? "Z (zombie)"
           : subject->thread->waits ? "S (sleeping)"
                                    : "R (running)";
}

static void print_stat(int real, const Subject *subject) {
    enum {
        PARENT = 4,
        GROUP,
        SESSION,
        PRIORITY = 18,
        NICE,
        THREADS,
        START = 22,
        STACK = 28,
        LAST = 52
    };
    const Process *process = subject->process;
    const long fields[LAST + 1] = {
        [PARENT] = parent_of(process),
        [GROUP] = process->group,
        [SESSION] = process->session,
        [PRIORITY] = NICE_OFFSET + nice_of(id_of(subject)),
        [NICE] = nice_of(id_of(subject)),
        [THREADS] = count_threads(process),
        [START] = start_of(process)->at_ns / TICK_NS,
        [STACK] = STACK_TOP - PAGE_BYTES,
    };
    const char state[] = {*state_of(subject), 0};
    print_to(real, "%d (%s) %s", id_of(subject), name_of(subject), state);
    for (int field = PARENT; field <= LAST; field++) {
        print_to(real, " %d", fields[field]);
    }
    print_to(real, "\n");
}

static void print_status(int real, const Subject *subject) {
    const Process *process = subject->process;
    const long user = process->ids.user[EFFECTIVE], group = process->ids.group[EFFECTIVE];
    print_to(real, "Name:\t%s\nState:\t%s\nTgid:\t%d\nPid:\t%d\nPPid:\t%d\nTracerPid:\t0\n",
             name_of(subject), state_of(subject), (long)process->pid, id_of(subject),
             parent_of(process));
    print_to(real, "Uid:\t%d\t%d\t%d\t%d\n", user, user, user, user);
    print_to(real, "Gid:\t%d\t%d\t%d\t%d\n", group, group, group, group);
    print_to(real, "VmPeak:\t0 kB\nVmSize:\t0 kB\nVmHWM:\t0 kB\nVmRSS:\t0 kB\nThreads:\t%d\n",
             count_threads(process));
    print_to(real, "voluntary_ctxt_switches:\t0\nnonvoluntary_ctxt_switches:\t0\n");
}

/* How much memory is resident is up to the host. */
static void print_memory_use(int real, UNUSED const Subject *subject) {
    print_to(real, "0 0 0 0 0 0 0\n");
}

static void print_name(int real, const Subject *subject) {
    print_to(real, "%s\n", name_of(subject));
}

static void print_arguments(int real, const Subject *subject) {
    const Start *start = start_of(subject->process);
    HOST(write, real, start->words, subject->process->is_zombie ? 0 : start->size);
}

/* glibc finds the stack of the first thread here. */
static void print_maps(int real, UNUSED const Subject *subject) {
    print_to(real, "%x-%x rw-p 00000000 00:00 0 [stack]\n", STACK_TOP - STACK_BYTES, STACK_TOP);
}

/* Programs look for these to learn that they are in a container, and its limits. */
static void print_control_group(int real, UNUSED const Subject *subject) {
    print_to(real, "0::/\n");
}

static void print_mounts(int real, UNUSED const Subject *subject) {
    print_to(real, "1 0 0:1 / / rw - overlay overlay rw\n");
    for (long i = 0; container.volumes[i]; i++) {
        print_to(real, "%d 1 0:1 / %s rw - ext4 /dev/labrys rw\n", i + 2, container.volumes[i]);
    }
}

static const struct {
    const char *name;
    void (*print)(int real, const Subject *subject);
    bool needs_container;
} process_files[] = {
    {"/cmdline", print_arguments, false},   {"/comm", print_name, false},
    {"/maps", print_maps, false},           {"/stat", print_stat, false},
    {"/statm", print_memory_use, false},    {"/status", print_status, false},
    {"/cgroup", print_control_group, true}, {"/mountinfo", print_mounts, true},
};

long open_process_file(const char *path) {
    Subject subject = subject_of(path);
    for (int i = 0; i < COUNT(process_files) && subject.process; i++) {
        if (same_text(subject.rest, process_files[i].name) &&
            (container.is_one || !process_files[i].needs_container)) {
            long real = HOST(memfd_create, "invented");
            process_files[i].print(real, &subject);
            HOST(lseek, real, 0, SEEK_SET);
            return real;
        }
    }
    return -ENOENT;
}

/* pthread_setname_np names another thread so. `count` is its id. */
static long write_name(File *file, Transfer *transfer) {
    Thread *thread = find_thread(file->count);
    if (!thread) {
        return -ESRCH;
    }
    memset(thread->name, 0, sizeof thread->name);
    long size = MIN(transfer->size, THREAD_NAME_BYTES - 1);
    return gather(thread->name, transfer, 0, size) ? transfer->size : -EFAULT;
}

static const FileKind name_file = {.type = S_IFREG, .write = write_name};

long open_thread_name(const char *path, int flags) {
    Subject subject = subject_of(path);
    if (subject.process != self || !same_text(subject.rest, "/comm")) {
        return -ENOENT;
    }
    File *file = new_file(&name_file, flags);
    file->count = id_of(&subject);
    return install_file(file, flags);
}

/* ---- folders ---- */

typedef enum { OF_NOTHING, OF_PROCESSES, OF_THREADS, OF_FILES } Listing;

static bool is_listed(Listing listing, const Process *process, long number) {
    if (listing == OF_FILES) {
        return number < FILES_MAX && process->files[number];
    }
    return listing == OF_PROCESSES ? number && find_process(number)
                                   : find_thread(number) && find_thread(number)->process == process;
}

/* Remove the entries that are no longer listed, with all below them. */
static void prune(int folder, Listing listing, const Process *process) {
    char entries[KIB];
    for (long size; (size = HOST(getdents64, folder, entries, sizeof entries)) > 0;) {
        for (long at = 0; at < size; at += ((struct dirent64 *)(entries + at))->d_reclen) {
            const char *name = ((struct dirent64 *)(entries + at))->d_name;
            const char *digits = name;
            if (*name == '.' ||
                (listing && is_listed(listing, process, parse_number(&digits, 10))) ||
                !HOST(unlinkat, folder, name, 0)) {
                continue;
            }
            long below = HOST(openat, folder, name, O_RDONLY);
            prune(below, OF_NOTHING, NULL);
            HOST(close, below);
            HOST(unlinkat, folder, name, AT_REMOVEDIR);
        }
    }
}

static void add_entry(int folder, Listing listing, long number) {
    char name[24];
    format(name, sizeof name, "%d", number);
    if (listing == OF_FILES) {
        HOST(symlinkat, name, folder, name); /* only its name is used */
    } else {
        HOST(mkdirat, folder, name, S_IRWXU);
    }
}

static void fill(int folder, Listing listing, const Process *process) {
    for (Process *each = processes; each && listing == OF_PROCESSES; each = each->next) {
        add_entry(folder, listing, each->pid);
    }
    for (int i = 0; i < thread_count && listing == OF_THREADS; i++) {
        if (threads[i]->process == process) {
            add_entry(folder, listing, threads[i]->tid);
        }
    }
    /* The folder itself is about to get the first free descriptor. */
    bool lacks_own = process == self;
    for (int fd = 0; fd < FILES_MAX && listing == OF_FILES; fd++) {
        if (process->files[fd] || lacks_own) {
            add_entry(folder, listing, fd);
            lacks_own &= process->files[fd] != NULL;
        }
    }
}

static void enter_folder(Place *place, const char *form, long pid, long tid) {
    char path[SHORT_PATH_BYTES];
    format(path, sizeof path, form, pid, tid);
    HOST(mkdir, move_to_own_root(place, path), S_IRWXU);
}

static void list(Place *place, Intent intent, Listing listing, const Process *process) {
    if (intent == TO_OPEN) {
        long folder = HOST(open, place->path, O_RDONLY);
        prune(folder, listing, process);
        fill(folder, listing, process);
        HOST(close, folder);
    }
}

/* ---- links ---- */

/* Let the place be a link at this path below the node's own root. */
static void lead_to(Place *place, const char *link, const char *form, ...) {
    char target[PATH_BYTES];
    va_list values;
    va_start(values, form);
    format_list(target, sizeof target, form, values);
    va_end(values);
    HOST(unlink, move_to_own_root(place, link));
    HOST(symlink, target, place->path);
}

static void locate_descriptor(Place *place, const Process *process, const char *rest) {
    long fd = skip_number(&rest);
    File *file = fd >= 0 && fd < FILES_MAX ? process->files[fd] : NULL;
    if (file && file->kind == &real_file) {
        format(place->moved, sizeof place->moved, "%s/self/fd/%d%s", host_proc(), (long)file->real,
               rest);
        place->path = place->moved;
        path_of(file->real, place->whole);
        place->is_foreign = false;
    } else if (file && !*rest) {
        int type = file->kind->type;
        lead_to(place, "/link", "%s:[%d]",
                type == S_IFSOCK  ? "socket"
                : type == S_IFIFO ? "pipe"
                                  : "anon_inode",
                file->number);
        place->file = file;
    }
}

void locate_in_proc(Place *place, Intent intent) {
    if (same_text(place->whole, "/proc")) {
        move_to_own_root(place, "/proc");
        list(place, intent, OF_PROCESSES, NULL);
        return;
    }
    Subject subject = subject_of(place->whole);
    const Process *process = subject.process;
    const char *rest = subject.rest;
    if (!process) {
        return;
    }
    if (same_text(rest, "/exe")) {
        lead_to(place, "/link", "%s", process->program);
    } else if (same_text(rest, "/cwd") && process == self) {
        format(place->moved, sizeof place->moved, "%s/self/cwd", host_proc());
        place->path = place->moved;
    } else if (starts_with(rest, "/fd/")) {
        locate_descriptor(place, process, rest + text_length("/fd"));
    } else if (!*rest || same_text(rest, "/fd") || same_text(rest, "/task")) {
        enter_folder(place, "/proc/%d", process->pid, 0);
        if (same_text(rest, "/fd")) {
            enter_folder(place, "/proc/%d/fd", process->pid, 0);
            list(place, intent, OF_FILES, process);
        } else if (*rest) {
            enter_folder(place, "/proc/%d/task", process->pid, 0);
            list(place, intent, OF_THREADS, process);
        } else if (subject.is_task) {
            enter_folder(place, "/proc/%d/task", process->pid, 0);
            enter_folder(place, "/proc/%d/task/%d", process->pid, subject.thread->tid);
        } else if (same_text(place->whole, "/proc/self")) {
            lead_to(place, "/proc/self", "%d", (long)process->pid);
        }
    }
}

/* The files that describe the machine. The real ones differ between machines, and between runs. */
#include "disk.h"

/* Each appends to a real file. */
static void print_to(int real, const char *form, ...) {
    char text[PATH_BYTES];
    va_list values;
    va_start(values, form);
    HOST(write, real, text, format_list(text, sizeof text, form, values));
    va_end(values);
}

static void print_hosts(int real) {
    print_to(real, "127.0.0.1 localhost\n");
    HOST(write, real, setup.hosts, text_length(setup.hosts));
}

static void print_hostname(int real) {
    print_to(real, "%s\n", setup.node);
}

static void print_core_range(int real) {
    print_to(real, setup.cores > 1 ? "0-%d\n" : "0\n", setup.cores - 1);
}

static void print_cores(int real) {
    for (long core = 0; core < setup.cores; core++) {
        print_to(real, "processor\t: %d\nmodel name\t: labrys\ncpu MHz\t\t: 1000.000\n", core);
        print_to(real, "physical id\t: 0\ncore id\t\t: %d\ncpu cores\t: %d\n\n", core, setup.cores);
    }
}

static void print_memory(int real) {
    const long total = MEMORY_BYTES / KIB;
    print_to(real, "MemTotal: %d kB\nMemFree: %d kB\nMemAvailable: %d kB\n", total, total / 2,
             total / 2);
}

/* glibc finds the stack of the first thread here. */
static void print_maps(int real) {
    print_to(real, "%x-%x rw-p 00000000 00:00 0 [stack]\n", STACK_TOP - STACK_BYTES, STACK_TOP);
}

static void print_process(int real) {
    enum { FIRST_ZERO_FIELD = 7, THREADS_FIELD = 20, STACK_FIELD = 28, LAST_FIELD = 52 };
    long own_threads = 0;
    for (int i = 0; i < thread_count; i++) {
        own_threads += threads[i]->process == self;
    }
    print_to(real, "%d (%s) R %d %d %d", (long)self->pid, current->name,
             self->parent ? (long)self->parent->pid : 1, (long)self->group, (long)self->session);
    for (int field = FIRST_ZERO_FIELD; field <= LAST_FIELD; field++) {
        print_to(real, " %d",
                 field == THREADS_FIELD ? own_threads
                 : field == STACK_FIELD ? (long)STACK_TOP - PAGE_BYTES
                                        : 0);
    }
    print_to(real, "\n");
}

static const struct {
    const char *path;
    const char *text;
    void (*print)(int real);
} invented_files[] = {
    {"/etc/group", .text = "root:x:0:\nlabrys:x:1000:\n"},
    {"/etc/hostname", .print = print_hostname},
    {"/etc/hosts", .print = print_hosts},
    {"/etc/nsswitch.conf", .text = "hosts: files\npasswd: files\ngroup: files\n"},
    {"/etc/passwd", .text = "root:x:0:0::/:/bin/sh\nlabrys:x:1000:1000::/:/bin/sh\n"},
    {"/etc/resolv.conf", .text = "nameserver 127.0.0.1\n"},
    {"/proc/cpuinfo", .print = print_cores},
    {"/proc/loadavg", .text = "0.00 0.00 0.00 1/1 100\n"},
    {"/proc/meminfo", .print = print_memory},
    {"/proc/self/maps", .print = print_maps},
    {"/proc/self/stat", .print = print_process},
    {"/proc/sys/kernel/hostname", .print = print_hostname},
    {"/proc/sys/net/core/somaxconn", .text = "4096\n"},
    {"/proc/sys/vm/overcommit_memory", .text = "1\n"},
    {"/sys/devices/system/cpu/online", .print = print_core_range},
    {"/sys/devices/system/cpu/possible", .print = print_core_range},
};

long open_invented(const char *path) {
    /* /proc/PID is another name of /proc/self. */
    char own[64];
    long length = format(own, sizeof own, "/proc/%d/", (long)self->pid);
    if (starts_with(path, own)) {
        format(own, sizeof own, "/proc/self/%s", path + length);
        path = own;
    }
    for (int i = 0; i < COUNT(invented_files); i++) {
        if (!same_text(path, invented_files[i].path)) {
            continue;
        }
        long real = HOST(memfd_create, "invented");
        if (invented_files[i].print) {
            invented_files[i].print(real);
        } else {
            print_to(real, "%s", invented_files[i].text);
        }
        HOST(lseek, real, 0, SEEK_SET);
        return real;
    }
    return -ENOENT;
}

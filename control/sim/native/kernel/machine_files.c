/* The files that describe the machine. The real ones differ between machines, and between runs. */
#include "container.h"
#include "path_resolution.h"
#include "sockets.h"
#include <netinet/tcp.h>

#define MOUNTS "/dev/labrys / ext4 rw 0 0\n"

void print_to(int real, const char *form, ...) {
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
    print_to(real, "Buffers: 0 kB\nCached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n");
}

static void print_activity(int real) {
    static const char idle[] = "0 0 0 0 0 0 0 0 0 0";
    print_to(real, "cpu  %s\n", idle);
    for (long core = 0; core < setup.cores; core++) {
        print_to(real, "cpu%d %s\n", core, idle);
    }
    print_to(real, "intr 0\nctxt 0\nbtime %d\nprocesses 0\nprocs_running 1\nprocs_blocked 0\n",
             wall_offset_ns / SECOND);
}

static void print_uptime(int real) {
    print_to(real, "%d.%d%d 0.00\n", now_ns / SECOND, now_ns / (100 * MS) % 10,
             now_ns / (10 * MS) % 10);
}

/* Of version 4. */
static void print_uuid(int real) {
    u8 digits[36];
    fill_random(digits, sizeof digits);
    for (int i = 0; i < COUNT(digits); i++) {
        char form = "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx"[i];
        digits[i] = form == 'x' ? "0123456789abcdef"[digits[i] % 16] : form;
    }
    HOST(write, real, digits, sizeof digits);
    print_to(real, "\n");
}

/* ---- the TCP sockets, for scripts that wait with `ss` or `netstat` until a port is open ---- */

static void print_digits(int real, u64 number, int count) {
    while (count--) {
        HOST(write, real, &"0123456789ABCDEF"[number >> 4 * count & 15], 1);
    }
}

static void print_address(int real, Address address, int family) {
    u32 host = is_any_host(address.host) ? 0 : address.host;
    if (family == AF_INET6) {
        print_digits(real, 0, 16);
        print_digits(real, host && !is_host_6(host) ? 0xffff0000 : 0, 8);
    }
    print_digits(real, host == LOOPBACK_HOST_6 ? 0x01000000 : host, 8);
    print_to(real, ":");
    print_digits(real, address.port, 4);
    print_to(real, " ");
}

static void print_sockets(int real, int family) {
    static const int states[BROKEN + 1] = {
        [LISTENING] = TCP_LISTEN, [CONNECTING] = TCP_SYN_SENT, [CONNECTED] = TCP_ESTABLISHED};
    print_to(
        real,
        "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n");
    long count = 0;
    for (const File *file = simulated_files; file; file = file->next) {
        const Socket *socket = &file->socket;
        if (socket->family != family || socket->type != SOCK_STREAM || !states[socket->state]) {
            continue;
        }
        print_to(real, "   %d: ", count++);
        print_address(real, socket->local.address, family);
        print_address(real, socket->peer.address, family);
        print_digits(real, states[socket->state], 2);
        print_to(real, " 00000000:00000000 00:00000000 00000000  %d        0 %d 1 0 100 0 0 10 0\n",
                 (long)self->ids.user[REAL], file->number);
    }
}

static void print_sockets_4(int real) {
    print_sockets(real, AF_INET);
}

static void print_sockets_6(int real) {
    print_sockets(real, AF_INET6);
}

/* ---- all files ---- */

static const struct {
    const char *path;
    const char *text;
    void (*print)(int real);
} invented_files[] = {
    {"/etc/group", .text = "root:x:0:\nlabrys:x:1000:\n"},
    {"/etc/hostname", .print = print_hostname},
    {"/etc/hosts", .print = print_hosts},
    {"/etc/mtab", .text = MOUNTS},
    {"/etc/nsswitch.conf", .text = "hosts: files\npasswd: files\ngroup: files\n"},
    {"/etc/passwd", .text = "root:x:0:0::/:/bin/sh\nlabrys:x:1000:1000::/:/bin/sh\n"},
    {"/etc/resolv.conf", .text = "nameserver 127.0.0.1\n"},
    {"/proc/cpuinfo", .print = print_cores},
    {"/proc/loadavg", .text = "0.00 0.00 0.00 1/1 100\n"},
    {"/proc/meminfo", .print = print_memory},
    {"/proc/mounts", .text = MOUNTS},
    {"/proc/net/tcp", .print = print_sockets_4},
    {"/proc/net/tcp6", .print = print_sockets_6},
    {"/proc/self/mounts", .text = MOUNTS},
    {"/proc/stat", .print = print_activity},
    {"/proc/sys/kernel/hostname", .print = print_hostname},
    {"/proc/sys/kernel/osrelease", .text = "5.15.0\n"},
    {"/proc/sys/kernel/pid_max", .text = "4194304\n"},
    {"/proc/sys/kernel/random/uuid", .print = print_uuid},
    {"/proc/sys/net/core/somaxconn", .text = "4096\n"},
    {"/proc/sys/vm/overcommit_memory", .text = "1\n"},
    {"/proc/uptime", .print = print_uptime},
    {"/proc/version", .text = "Linux version 5.15.0 (labrys)\n"},
    {"/sys/devices/system/cpu/online", .print = print_core_range},
    {"/sys/devices/system/cpu/possible", .print = print_core_range},
    {"/sys/devices/system/cpu/present", .print = print_core_range},
};

long open_invented(const char *path) {
    if (container.is_one && !starts_with(path, "/proc/") && !starts_with(path, "/sys/")) {
        return -ENOENT; /* it has an /etc of its own */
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
    return open_process_file(path);
}

bool is_invented(const char *path) {
    long real = open_invented(path);
    return real >= 0 && !HOST(close, real);
}

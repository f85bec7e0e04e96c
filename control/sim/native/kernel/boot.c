/* A small Linux for one simulated node, inside the node's own processes.
 *
 * It is a static program at a fixed address that loads the node's program beside itself. The host
 * turns each system call of that program into a signal. Threads, time, signals, sockets and chance
 * are made here, so a run depends only on what labrys says. It is no sandbox.
 *
 * Where to read on:
 *   a call          traps.c, calls.c, and the table at the end of each file
 *   labrys          turns.c, frames.c, snapshot.c
 *   threads         threads.c, futex.c, signals.c, posix_timers.c, spins.c
 *   races           races.c, elf.c, atomics.c, cpython.c
 *   processes       processes.c, exit_wait.c, exec.c, memory.c, shm.c
 *   open files      files.h, descriptors.c, read_write.c, poll.c, epoll.c, fifos.c, sendfile.c,
 *                   eventfd_timerfd_signalfd.c
 *   the network     sockets.c, sockaddr.c, connections.c, sendmsg_recvmsg.c, streams.c,
 *                   datagrams.c, scm_rights.c, remote_sockets.c, netlink.c
 *   the disk        disk.c, shared_mmap.c, open_rename.c, path_resolution.c, stat.c, inodes.c,
 *                   getdents.c, flock.c, inotify.c, aio.c
 *   host paths      installation.c
 *   containers      container.c, credentials.c, permissions.c
 *   the machine     machine.c, sched.c, random.c, machine_files.c, proc.c
 *   the host's CPU  instructions.c, entry.S */
#include "calls.h"
#include "clocks.h"
#include "container.h"
#include "disk.h"
#include "memory.h"
#include "snapshot.h"
#include "traps.h"

#define FIRST_UMASK 022

extern char __bss_start[], _end[];

static void map_shared(u64 start, u64 end) {
    if (HOST(mmap, start, end - start, READ_WRITE,
             MAP_SHARED | MAP_ANONYMOUS | MAP_FIXED | MAP_NORESERVE, -1) < 0) {
        end_node();
    }
}

static void prepare_host_process(void) {
    struct rlimit files;
    HOST(getrlimit, RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    HOST(setrlimit, RLIMIT_NOFILE, &files);
    HOST(umask, FIRST_UMASK);
    if (HOST(chdir, setup.home)) {
        give_up("cannot enter its folder %s", setup.home);
    }
}

static NORETURN void start_program(void) {
    open_path(AT_FDCWD, "/dev/null", O_RDONLY, 0);
    open_log();
    open_log();
    long error = container.is_one ? start_container()
                                  : execute(setup.arguments[0], setup.arguments, setup.environment);
    const char *reason = error == -ENOENT   ? "no such file"
                         : error == -EACCES ? "permission denied"
                                            : "it is no program for Linux";
    give_up("%s cannot be started: %s (errno %d)", setup.arguments[0], reason, -error);
}

NORETURN void boot(void) {
    map_shared(PAGE_UP(__bss_start), PAGE_UP(_end));
    map_shared(ARENA, KERNEL_END);
    map_zeros(SCHEDULER_STACK, 2 * OWN_STACK_BYTES, READ_WRITE); /* and the one for traps */
    receive_setup();
    prepare_host_process();
    find_place();
    look_for_snapshot_links();
    index_calls();
    map_vdso();
    create_first_process(start_program);
    install_trap_handler();
    trap_host_instructions();
    arm_traps();
    call_on_stack(SCHEDULER_STACK + OWN_STACK_BYTES, run_threads);
}

/* What a process learns about its machine, its user and its limits. */
#include "cases.h"

CASE(machine_has_facts) {
    struct utsname names;
    struct sysinfo memory;
    TRY(uname, &names);
    SEE_TEXT(names.machine);
    TRY(sysinfo, &memory);
    SEE(memory.freeram <= memory.totalram && memory.mem_unit > 0);
    SEE(getauxval(AT_PAGESZ));
    SEE(getauxval(AT_CLKTCK));
}

CASE(program_finds_itself) {
    char path[PAGE] = "";
    CALL(readlink, "/proc/self/exe", path, sizeof path - 1);
    SEE_TEXT(strrchr(path, '/'));
    SEE(text_of("/proc/self/exe")[1]);
}

CASE(process_reads_its_status) {
    SEE(atoi(text_of("/proc/self/stat")) == getpid());
    TRY(access, "/proc/self/fd", F_OK);
}

CASE(random_bytes) {
    long one[2], other[2];
    TRY(getrandom, one, sizeof one, 0);
    TRY(getrandom, other, sizeof other, GRND_NONBLOCK);
    SEE(memcmp(one, other, sizeof one) != 0);
    end_of(CHILD(CALL(getrandom, one, sizeof one, 0), CALL(write, file_with("file", ""), one, 16)));
    CALL(getrandom, one, sizeof one, 0);
    CALL(read, open("file", O_RDONLY), other, sizeof other);
    SEE(memcmp(one, other, sizeof one) != 0);
    TRY(getrandom, one, sizeof one, 0x100);
}

CASE(thread_runs_on_an_allowed_core) {
    cpu_set_t cores = {0};
    unsigned core;
    SEE(CALL(sched_getaffinity, 0, sizeof cores, &cores) > 0);
    TRY(getcpu, &core, NULL, NULL);
    SEE(CPU_ISSET(core, &cores));
    SEE(CPU_ISSET(sched_getcpu(), &cores));
    TRY(sched_setaffinity, 0, sizeof cores, &cores);
    TRY(sched_getaffinity, 0, 0, &cores);
}

CASE(usual_scheduling) {
    struct sched_param parameters = {7};
    TRY(sched_getparam, 0, &parameters);
    SEE(parameters.sched_priority);
    TRY(sched_setscheduler, 0, SCHED_OTHER, &parameters);
    TRY(sched_getscheduler, 0);
    TRY(ioprio_set, 1, 0, 3 << 13); /* this thread, when the disk is idle */
    TRY(sched_get_priority_min, SCHED_OTHER);
    TRY(sched_get_priority_max, SCHED_OTHER);
}

CASE(priority_is_kept) {
    TRY(setpriority, PRIO_PROCESS, 0, 19);
    TRY(getpriority, PRIO_PROCESS, 0);
    SEE(end_of(CHILD(_exit(CALL(getpriority, PRIO_PROCESS, 0)))));
    TRY(getpriority, PRIO_PROCESS, -1);
    TRY(setpriority, 9, 0, 0);
}

CASE(user_stays_the_same) {
    unsigned ids[3];
    TRY(getresuid, ids, ids + 1, ids + 2);
    SEE(ids[0] == CALL(getuid) && ids[1] == CALL(geteuid));
    TRY(getresgid, ids, ids + 1, ids + 2);
    SEE(ids[0] == CALL(getgid) && ids[1] == CALL(getegid));
    TRY(setuid, getuid());
    TRY(setgid, getgid());
    TRY(setreuid, -1, -1);
    TRY(setregid, -1, -1);
    TRY(setresuid, -1, -1, -1);
    TRY(setresgid, -1, -1, -1);
    SEE(CALL(getgroups, 0, NULL) >= 0);
    SEE(CALL(setgroups, -1, NULL) < 0);
}

CASE(capabilities_can_be_read) {
    struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct __user_cap_data_struct sets[2];
    TRY(capget, &header, sets);
    SEE(sets->effective & ~sets->permitted);
    TRY(capset, &header, memset(sets, 0, sizeof sets));
    sets->permitted = 1;
    TRY(capset, &header, sets);
}

CASE(limit_of_files_holds) {
    struct rlimit limit;
    TRY(setrlimit, RLIMIT_NOFILE, &(struct rlimit){60, 50});
    TRY(setrlimit, RLIMIT_NOFILE, &(struct rlimit){50, 60});
    TRY(getrlimit, RLIMIT_NOFILE, &limit);
    SEE(limit.rlim_cur);
    TRY(prlimit64, 0, RLIMIT_NOFILE, NULL, &limit);
    SEE(limit.rlim_max);
    TRY(fcntl, 1, F_DUPFD, 49);
    TRY(fcntl, 1, F_DUPFD, 49);
    TRY(getrlimit, 99, &limit);
}

#ifndef SYS_landlock_create_ruleset /* the headers are older than Linux 5.13 */
#define SYS_landlock_create_ruleset 444
#endif

/* Runtimes try these, and do without them: many machines lack or forbid them. */
CASE(optional_calls_reject_nonsense) {
    SEE(CALL(clone3, NULL, 0L) < 0);
    SEE(CALL(rseq, NULL, 0, 0, 0) < 0);
    SEE(CALL(membarrier, -1, 0, 0) < 0);
    SEE(CALL(pidfd_open, -1, 0) < 0);
    SEE(CALL(get_mempolicy, NULL, NULL, 0L, NULL, -1L) < 0);
    SEE(CALL(landlock_create_ruleset, NULL, 0L, -1) < 0);
}

CASE(io_uring_rejects_nonsense) {
    SEE(CALL(io_uring_setup, 0, NULL) < 0);
}

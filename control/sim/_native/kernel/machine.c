/* What the program learns about its machine and its user, who has no privileges. */
#include "calls.h"
#include "disk.h"
#include <linux/capability.h>
#include <sys/random.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>

static long sys_getrandom(void *bytes, u64 size, int flags) {
    if (flags & ~(GRND_NONBLOCK | GRND_RANDOM | GRND_INSECURE)) {
        return -EINVAL;
    }
    if (!can_write(bytes, size)) {
        return -EFAULT;
    }
    fill_random(bytes, size);
    return size;
}

static long sys_uname(struct utsname *names) {
    *names = (struct utsname){
        .sysname = "Linux", .release = "5.15.0", .version = "labrys", .machine = "x86_64"};
    format(names->nodename, sizeof names->nodename, "%s", setup.node);
    return 0;
}

static long sys_sysinfo(struct sysinfo *facts) {
    *facts = (struct sysinfo){.uptime = now_ns / SECOND,
                              .totalram = MEMORY_BYTES,
                              .freeram = MEMORY_BYTES / 2,
                              .procs = thread_count,
                              .mem_unit = 1};
    return 0;
}

/* ---- limits: that of open files holds, and one on the size of files is refused ---- */

static long sys_prlimit(int pid, u32 which, const struct rlimit *limit, struct rlimit *old) {
    Process *process = find_process(pid);
    if (!process) {
        return -ESRCH;
    }
    if (which >= RLIM_NLIMITS || (limit && limit->rlim_cur > limit->rlim_max)) {
        return -EINVAL;
    }
    struct rlimit before = process->limits[which];
    if (limit) {
        if (limit->rlim_max > before.rlim_max) {
            return -EPERM;
        }
        if (which == RLIMIT_FSIZE && limit->rlim_cur != RLIM_INFINITY) {
            return not_simulated(-EINVAL, "limit", which);
        }
        process->limits[which] = *limit;
    }
    if (old) {
        *old = before;
    }
    return 0;
}

static long sys_getrlimit(u32 which, struct rlimit *limit) {
    return sys_prlimit(0, which, NULL, limit);
}

static long sys_setrlimit(u32 which, const struct rlimit *limit) {
    return sys_prlimit(0, which, limit, NULL);
}

/* ---- the user; the calls for groups are the same ---- */

static long get_id(void) {
    return USER_ID;
}

static long get_three_ids(u32 *real, u32 *effective, u32 *saved) {
    *real = USER_ID;
    *effective = USER_ID;
    *saved = USER_ID;
    return 0;
}

static bool keeps_id(int id) {
    return id == USER_ID || id == -1;
}

static long set_three_ids(int real, int effective, int saved) {
    return keeps_id(real) && keeps_id(effective) && keeps_id(saved) ? 0 : -EPERM;
}

static long set_two_ids(int real, int effective) {
    return set_three_ids(real, effective, USER_ID);
}

static long set_id(int id) {
    return set_two_ids(id, id);
}

static long sys_capget(struct __user_cap_header_struct *head, struct __user_cap_data_struct *sets) {
    if (head->version != _LINUX_CAPABILITY_VERSION_3) {
        head->version = _LINUX_CAPABILITY_VERSION_3;
        return sets ? -EINVAL : 0;
    }
    if (sets) {
        memset(sets, 0, _LINUX_CAPABILITY_U32S_3 * sizeof *sets);
    }
    return 0;
}

static long sys_capset(UNUSED void *head, const struct __user_cap_data_struct *sets) {
    return sets->effective | sets->permitted | sets->inheritable ? -EPERM : 0;
}

const Call machine_calls[] = {
    CALL(getrandom, sys_getrandom),
    CALL(uname, sys_uname, OUT(struct utsname)),
    CALL(sysinfo, sys_sysinfo, OUT(struct sysinfo)),
    CALL(getrlimit, sys_getrlimit, VALUE, OUT(struct rlimit)),
    CALL(setrlimit, sys_setrlimit, VALUE, IN(struct rlimit)),
    CALL(prlimit64, sys_prlimit, VALUE, VALUE, IN_OR_NULL(struct rlimit),
         OUT_OR_NULL(struct rlimit)),
    CALL(getuid, get_id),
    CALL(geteuid, get_id),
    CALL(getgid, get_id),
    CALL(getegid, get_id),
    CALL(getresuid, get_three_ids, OUT(u32), OUT(u32), OUT(u32)),
    CALL(getresgid, get_three_ids, OUT(u32), OUT(u32), OUT(u32)),
    CALL(getgroups, succeed), /* there are no others */
    CALL(setuid, set_id),
    CALL(setgid, set_id),
    CALL(setreuid, set_two_ids),
    CALL(setregid, set_two_ids),
    CALL(setresuid, set_three_ids),
    CALL(setresgid, set_three_ids),
    CALL(capget, sys_capget, OUT(struct __user_cap_header_struct)),
    CALL(capset, sys_capset, VALUE, IN(struct __user_cap_data_struct)),
    END_OF_CALLS,
};

/* What the program learns about its machine. */
#include "calls.h"
#include "disk.h"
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

const Call machine_calls[] = {
    CALL(getrandom, sys_getrandom),
    CALL(uname, sys_uname, OUT(struct utsname)),
    CALL(sysinfo, sys_sysinfo, OUT(struct sysinfo)),
    CALL(getrlimit, sys_getrlimit, VALUE, OUT(struct rlimit)),
    CALL(setrlimit, sys_setrlimit, VALUE, IN(struct rlimit)),
    CALL(prlimit64, sys_prlimit, VALUE, VALUE, IN_OR_NULL(struct rlimit),
         OUT_OR_NULL(struct rlimit)),
    END_OF_CALLS,
};

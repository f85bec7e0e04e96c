/* The users, groups and capabilities of processes, by the rules of credentials(7) and
 * capabilities(7). Outside a container there is one user, who has no capabilities. */
#include "calls.h"
#include "container.h"
#include <linux/capability.h>
#include <linux/prctl.h>

#define KEEPS_ID ((u32) - 1)
#define LAST_CAPABILITY 40

void take_first_identity(void) {
    const char *text = container.ids;
    u32 user = container.is_one ? parse_number(&text, 10) : USER_ID;
    u32 group = *text && text++ ? parse_number(&text, 10) : USER_ID;
    Identity *ids = &self->ids;
    *ids = (Identity){.user = {user, user, user},
                      .group = {group, group, group},
                      .bounding = container.capabilities};
    while (*text && text++ && ids->other_count < OTHER_GROUPS_MAX) {
        ids->others[ids->other_count++] = parse_number(&text, 10);
    }
    renew_capabilities();
}

void renew_capabilities(void) {
    Identity *ids = &self->ids;
    ids->user[SAVED] = ids->user[EFFECTIVE];
    ids->group[SAVED] = ids->group[EFFECTIVE];
    ids->permitted = ids->user[REAL] && ids->user[EFFECTIVE] ? 0 : ids->bounding;
    ids->effective = ids->user[EFFECTIVE] ? 0 : ids->permitted;
    ids->keeps_capabilities = false;
}

bool is_capable(int capability) {
    return self->ids.effective >> capability & 1;
}

bool is_in_group(u32 group) {
    for (int i = 0; i < self->ids.other_count; i++) {
        if (self->ids.others[i] == group) {
            return true;
        }
    }
    return group == self->ids.group[EFFECTIVE];
}

u32 user_of(int pid) {
    const Process *process = find_process(pid);
    return (process ? process : self)->ids.user[REAL];
}

/* ---- users and groups ---- */

static bool has_id(const u32 *ids, u32 id) {
    return id == ids[REAL] || id == ids[EFFECTIVE] || id == ids[SAVED];
}

static bool may_take_any(const u32 *ids) {
    return is_capable(ids == self->ids.user ? CAP_SETUID : CAP_SETGID);
}

static long set_three_ids(u32 *ids, u32 real, u32 effective, u32 saved) {
    const u32 wanted[ID_COUNT] = {real, effective, saved};
    for (int i = 0; i < ID_COUNT; i++) {
        if (wanted[i] != KEEPS_ID && !has_id(ids, wanted[i]) && !may_take_any(ids)) {
            return -EPERM;
        }
    }
    Identity *own = &self->ids;
    bool was_root = !own->user[EFFECTIVE], had_root = has_id(own->user, 0);
    for (int i = 0; i < ID_COUNT; i++) {
        ids[i] = wanted[i] == KEEPS_ID ? ids[i] : wanted[i];
    }
    if (had_root && !has_id(own->user, 0) && !own->keeps_capabilities) {
        own->permitted = own->effective = 0;
    }
    if (was_root != !own->user[EFFECTIVE]) {
        own->effective = was_root ? 0 : own->permitted;
    }
    return 0;
}

static long set_two_ids(u32 *ids, u32 real, u32 effective) {
    bool saves = real != KEEPS_ID || (effective != KEEPS_ID && effective != ids[REAL]);
    u32 saved = effective == KEEPS_ID ? ids[EFFECTIVE] : effective;
    return set_three_ids(ids, real, effective, saves ? saved : KEEPS_ID);
}

static long set_id(u32 *ids, u32 id) {
    u32 others = may_take_any(ids) ? id : KEEPS_ID;
    return set_three_ids(ids, others, id, others);
}

static long tell_ids(const u32 *ids, u32 *real, u32 *effective, u32 *saved) {
    *real = ids[REAL];
    *effective = ids[EFFECTIVE];
    *saved = ids[SAVED];
    return 0;
}

/* The calls for users and for groups differ only in one letter. */
#define ID_CALLS(letter, ids)                                                   \
    static long sys_get##letter##id(void) {                                     \
        return ids[REAL];                                                       \
    }                                                                           \
    static long sys_gete##letter##id(void) {                                    \
        return ids[EFFECTIVE];                                                  \
    }                                                                           \
    static long sys_getres##letter##id(u32 *real, u32 *effective, u32 *saved) { \
        return tell_ids(ids, real, effective, saved);                           \
    }                                                                           \
    static long sys_setres##letter##id(u32 real, u32 effective, u32 saved) {    \
        return set_three_ids(ids, real, effective, saved);                      \
    }                                                                           \
    static long sys_setre##letter##id(u32 real, u32 effective) {                \
        return set_two_ids(ids, real, effective);                               \
    }                                                                           \
    static long sys_set##letter##id(u32 id) {                                   \
        return set_id(ids, id);                                                 \
    }
ID_CALLS(u, self->ids.user)
ID_CALLS(g, self->ids.group)

static long sys_getgroups(int room, u32 *groups) {
    long size = self->ids.other_count * sizeof *groups;
    if (room && room < self->ids.other_count) {
        return -EINVAL;
    }
    if (room && !can_write(groups, size)) {
        return -EFAULT;
    }
    memcpy(groups, self->ids.others, room ? size : 0);
    return self->ids.other_count;
}

static long sys_setgroups(u32 count, const u32 *groups) {
    if (!is_capable(CAP_SETGID)) {
        return -EPERM;
    }
    if (count > OTHER_GROUPS_MAX) {
        return not_simulated(-EINVAL, "count", count);
    }
    if (!can_read(groups, count * sizeof *groups)) {
        return -EFAULT;
    }
    memcpy(self->ids.others, groups, count * sizeof *groups);
    self->ids.other_count = count;
    return 0;
}

/* ---- capabilities; those of a container are all among the first 32 ---- */

static long sys_capget(struct __user_cap_header_struct *head, struct __user_cap_data_struct *sets) {
    if (head->version != _LINUX_CAPABILITY_VERSION_3) {
        head->version = _LINUX_CAPABILITY_VERSION_3;
        return sets ? -EINVAL : 0;
    }
    if (sets) {
        memset(sets, 0, _LINUX_CAPABILITY_U32S_3 * sizeof *sets);
        sets->effective = self->ids.effective;
        sets->permitted = self->ids.permitted;
    }
    return 0;
}

static long sys_capset(UNUSED void *head, const struct __user_cap_data_struct *sets) {
    if ((sets->permitted | sets->inheritable) & ~self->ids.permitted ||
        sets->effective & ~sets->permitted) {
        return -EPERM;
    }
    self->ids.effective = sets->effective;
    self->ids.permitted = sets->permitted;
    return 0;
}

long control_capabilities(int option, u64 value) {
    Identity *ids = &self->ids;
    if (option == PR_GET_KEEPCAPS) {
        return ids->keeps_capabilities;
    }
    if (option == PR_SET_KEEPCAPS) {
        ids->keeps_capabilities = value;
        return 0;
    }
    if (!container.is_one || value > LAST_CAPABILITY) {
        return -EINVAL;
    }
    if (option == PR_CAPBSET_READ) {
        return ids->bounding >> value & 1;
    }
    if (!is_capable(CAP_SETPCAP)) {
        return -EPERM;
    }
    ids->bounding &= ~(1UL << value);
    return 0;
}

const Call credential_calls[] = {
    CALL(getuid, sys_getuid),
    CALL(geteuid, sys_geteuid),
    CALL(getgid, sys_getgid),
    CALL(getegid, sys_getegid),
    CALL(getresuid, sys_getresuid, OUT(u32), OUT(u32), OUT(u32)),
    CALL(getresgid, sys_getresgid, OUT(u32), OUT(u32), OUT(u32)),
    CALL(getgroups, sys_getgroups),
    CALL(setgroups, sys_setgroups),
    CALL(setuid, sys_setuid),
    CALL(setgid, sys_setgid),
    CALL(setreuid, sys_setreuid),
    CALL(setregid, sys_setregid),
    CALL(setresuid, sys_setresuid),
    CALL(setresgid, sys_setresgid),
    CALL(capget, sys_capget, OUT(struct __user_cap_header_struct)),
    CALL(capset, sys_capset, VALUE, IN(struct __user_cap_data_struct)),
    END_OF_CALLS,
};

/* Shared memory of System V. A segment is a real file in memory, and ends with the node. */
#include "calls.h"
#include "memory.h"
#include <sys/shm.h>

#define SEGMENTS_MAX 256
#define PERMISSION_BITS 0777

typedef struct {
    int key;
    int real;
    int mode;
    int creator;
    u64 size; /* 0 if the id is unused */
    u64 object;
} Segment;

static Segment segments[SEGMENTS_MAX];

static Segment *segment_of(u32 id) {
    return id < SEGMENTS_MAX && segments[id].size ? &segments[id] : NULL;
}

static long sys_shmget(int key, u64 size, int flags) {
    int unused = 0;
    for (int id = SEGMENTS_MAX - 1; id > 0; id--) {
        if (!segments[id].size) {
            unused = id;
        } else if (key != IPC_PRIVATE && segments[id].key == key) {
            if (flags & IPC_CREAT && flags & IPC_EXCL) {
                return -EEXIST;
            }
            return size > segments[id].size ? -EINVAL : id;
        }
    }
    if (key != IPC_PRIVATE && !(flags & IPC_CREAT)) {
        return -ENOENT;
    }
    if (!size) {
        return -EINVAL;
    }
    if (flags & SHM_HUGETLB) {
        return -ENOMEM;
    }
    long real = unused ? HOST(memfd_create, "segment") : -ENOSPC;
    if (real < 0) {
        return real;
    }
    HOST(ftruncate, real, PAGE_UP(size));
    segments[unused] =
        (Segment){key, real, flags & PERMISSION_BITS, self->pid, size, new_shared_object()};
    return unused;
}

static long sys_shmat(int id, u64 start, int flags) {
    Segment *segment = segment_of(id);
    if (!segment) {
        return -EINVAL;
    }
    if (flags & ~SHM_RDONLY) {
        return not_simulated(-EINVAL, "flags", flags);
    }
    for (int i = 0; i < ATTACHMENTS_MAX; i++) {
        if (self->attachments[i].size) {
            continue;
        }
        int protection = flags & SHM_RDONLY ? PROT_READ : READ_WRITE;
        long at = map_memory(start, segment->size, protection,
                             MAP_SHARED | (start ? MAP_FIXED_NOREPLACE : 0), segment->real, 0);
        if (at >= 0) {
            self->attachments[i] = (Attachment){id, at, segment->size};
            track_mapping(NULL, (SharedByte){segment->object, 0}, at, segment->size, protection);
        }
        return at == -EEXIST ? -EINVAL : at;
    }
    return not_simulated(-ENOMEM, "more attachments than", ATTACHMENTS_MAX);
}

static long sys_shmdt(u64 start) {
    for (int i = 0; i < ATTACHMENTS_MAX; i++) {
        if (self->attachments[i].size && self->attachments[i].start == start) {
            HOST(munmap, start, self->attachments[i].size);
            forget_mappings(start, self->attachments[i].size);
            self->attachments[i].size = 0;
            return 0;
        }
    }
    return -EINVAL;
}

static long count_attachments(int id) {
    long count = 0;
    for (const Process *process = processes; process; process = process->next) {
        for (int i = 0; i < ATTACHMENTS_MAX && !process->is_zombie; i++) {
            count += process->attachments[i].size && process->attachments[i].id == id;
        }
    }
    return count;
}

static long sys_shmctl(int id, int command, struct shmid_ds *facts) {
    Segment *segment = segment_of(id);
    if (!segment) {
        return -EINVAL;
    }
    if (command == IPC_RMID) {
        HOST(close, segment->real);
        segment->size = 0;
    } else if (command == IPC_STAT) {
        if (!can_write(facts, sizeof *facts)) {
            return -EFAULT;
        }
        *facts = (struct shmid_ds){.shm_perm = {.uid = self->ids.user[EFFECTIVE],
                                                .gid = self->ids.group[EFFECTIVE],
                                                .mode = segment->mode},
                                   .shm_segsz = segment->size,
                                   .shm_nattch = count_attachments(id),
                                   .shm_cpid = segment->creator};
    } else {
        return not_simulated(-EINVAL, "command", command);
    }
    return 0;
}

const Call segment_calls[] = {
    CALL(shmget, sys_shmget), CALL(shmat, sys_shmat), CALL(shmdt, sys_shmdt),
    CALL(shmctl, sys_shmctl), END_OF_CALLS,
};

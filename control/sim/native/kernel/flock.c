/* Locks on files. The host cannot keep them: for it, all processes of a node are one owner. */
#include "calls.h"
#include "container.h"
#include "disk.h"
#include <sys/file.h>

#define FILE_END INT64_MAX
#define FLOCK_BYTE (FILE_END - 1)
#define RETRY_NS (2 * MS)

typedef struct Lock {
    struct Lock *next;
    const void *owner; /* a process, or an open file */
    int pid;
    bool is_flock; /* the locks of flock and of fcntl do not see each other */
    int type;
    long start;
    long end;
} Lock;

typedef struct LockWish {
    Inode *inode;
    Lock lock;
} LockWish;

static bool do_locks_meet(const Lock *one, const Lock *other) {
    return one->is_flock == other->is_flock && one->start < other->end && other->start < one->end;
}

static const Lock *next_obstacle(const LockWish *wish, const Lock *held) {
    for (; held && wish->lock.type != F_UNLCK; held = held->next) {
        if (held->owner != wish->lock.owner && do_locks_meet(held, &wish->lock) &&
            (held->type == F_WRLCK || wish->lock.type == F_WRLCK)) {
            return held;
        }
    }
    return NULL;
}

static const Lock *find_obstacle(const LockWish *wish) {
    return next_obstacle(wish, wish->inode->locks);
}

/* Whether this process would wait, by way of other processes, for itself. As on Linux, locks that
 * belong to an open file do not count. */
static bool would_deadlock(const LockWish *own) {
    static const LockWish *awaited[THREADS_MAX];
    static bool is_listed[THREADS_MAX];
    memset(is_listed, 0, thread_count);
    awaited[0] = own;
    for (int done = 0, count = 1; done < count; done++) {
        const LockWish *wish = awaited[done];
        for (const Lock *held = find_obstacle(wish); held; held = next_obstacle(wish, held->next)) {
            if (held->owner == self) {
                return true;
            }
            for (int i = 0; i < thread_count; i++) {
                if (threads[i]->process == held->owner && threads[i]->lock_wish && !is_listed[i]) {
                    is_listed[i] = true;
                    awaited[count++] = threads[i]->lock_wish;
                }
            }
        }
    }
    return false;
}

/* ---- between containers that share a volume ----
 * Here the host does keep the locks: each node repeats its own on a file that stands for the inode.
 * They end with its last process, and only one node runs at a time, so runs still repeat. */

static long host_lock_count;

bool holds_host_locks(void) {
    return host_lock_count;
}

static bool is_shared_inode(const Inode *inode) {
    return container.shares_volumes && is_in_place(inode);
}

static struct flock lock_on_host(Inode *inode, int command, const Lock *lock) {
    long start = lock->is_flock ? FLOCK_BYTE : MIN(lock->start, FLOCK_BYTE - 1);
    long end = lock->is_flock ? FILE_END : MIN(lock->end, FLOCK_BYTE);
    struct flock range = {.l_type = lock->type, .l_start = start, .l_len = end - start};
    if (!inode->lock_file) {
        char path[64];
        format(path, sizeof path, "%s/locks/%d", setup.place, inode->real_number);
        inode->lock_file = HOST(open, path, O_RDWR | O_CREAT, S_IRUSR | S_IWUSR);
        host_lock_count++;
    }
    if (HOST(fcntl, inode->lock_file, command, &range)) {
        give_up("locks a file in a shared volume, which this machine refuses");
    }
    return range;
}

static void publish_locks(Inode *inode) {
    if (inode->lock_file) {
        HOST(close, inode->lock_file); /* which releases all */
        inode->lock_file = 0;
        host_lock_count--;
    }
    for (const Lock *held = inode->locks; held && is_shared_inode(inode); held = held->next) {
        lock_on_host(inode, F_SETLK, held);
    }
}

/* Return the lock of another container that is in the way, or NULL. */
static const Lock *find_foreign_obstacle(const LockWish *wish) {
    static Lock found;
    if (!is_shared_inode(wish->inode) || wish->lock.type == F_UNLCK) {
        return NULL;
    }
    struct flock range = lock_on_host(wish->inode, F_GETLK, &wish->lock);
    long end = range.l_start + range.l_len;
    found = (Lock){
        .type = range.l_type, .start = range.l_start, .end = end == FLOCK_BYTE ? FILE_END : end};
    return range.l_type == F_UNLCK ? NULL : &found;
}

/* ---- taking and releasing ---- */

static bool is_lock_free(void *wish) {
    return !find_obstacle(wish);
}

static void add_lock(Lock **at, Lock lock) {
    lock.next = *at;
    *at = copy_of(&lock, sizeof lock);
}

/* Take the range out of its owner's locks. */
static void unlock(Inode *inode, const Lock *range) {
    for (Lock **at = &inode->locks; *at;) {
        Lock held = **at;
        if (held.owner != range->owner || !do_locks_meet(&held, range)) {
            at = &(*at)->next;
            continue;
        }
        release(*at);
        *at = held.next;
        Lock below = held;
        Lock above = held;
        below.end = range->start;
        above.start = range->end;
        if (below.start < below.end) {
            add_lock(at, below);
        }
        if (above.start < above.end) {
            add_lock(at, above);
        }
        has_news = true;
    }
}

void release_locks(Inode *inode, const void *owner) {
    if (inode) {
        unlock(inode, &(Lock){.owner = owner, .is_flock = false, .end = FILE_END});
        unlock(inode, &(Lock){.owner = owner, .is_flock = true, .end = FILE_END});
        publish_locks(inode);
    }
}

static long await_lock(LockWish *wish, bool waits) {
    for (;;) {
        long error = await(is_lock_free, wish, waits ? NEVER : 0);
        if (error || !find_foreign_obstacle(wish)) {
            return error;
        }
        /* Nothing tells this node when another one releases a lock. */
        error = await(NULL, NULL, waits ? now_ns + RETRY_NS : 0);
        if (error == -EINTR || !waits) {
            return error;
        }
    }
}

static long acquire(LockWish *wish, bool waits) {
    if (waits && wish->lock.owner == self) {
        if (would_deadlock(wish)) {
            return -EDEADLK;
        }
        current->lock_wish = wish;
    }
    long error = await_lock(wish, waits);
    current->lock_wish = NULL;
    if (error) {
        return error == -ETIMEDOUT ? -EAGAIN : RESTART;
    }
    unlock(wish->inode, &wish->lock);
    if (wish->lock.type != F_UNLCK) {
        add_lock(&wish->inode->locks, wish->lock);
    }
    publish_locks(wish->inode);
    return 0;
}

static void describe_obstacle(const Lock *held, struct flock *range) {
    if (held) {
        *range = (struct flock){.l_type = held->type,
                                .l_whence = SEEK_SET,
                                .l_start = held->start,
                                .l_len = held->end == FILE_END ? 0 : held->end - held->start,
                                .l_pid = held->pid};
    } else {
        range->l_type = F_UNLCK;
    }
}

long lock_range(File *file, int command, struct flock *range) {
    if (!file->inode) {
        return not_simulated(-ENOLCK, "a lock on a pipe or socket, command", command);
    }
    if (!can_read(range, sizeof *range)) {
        return -EFAULT;
    }
    bool is_by_file = command >= F_OFD_GETLK;
    long base = range->l_whence == SEEK_END   ? size_of(file)
                : range->l_whence == SEEK_CUR ? HOST(lseek, file->real, 0, SEEK_CUR)
                                              : 0;
    long anchor = base + range->l_start;
    LockWish wish = {file->inode,
                     {
                         .owner = is_by_file ? (void *)file : self,
                         .pid = is_by_file ? -1 : self->pid,
                         .type = range->l_type,
                         .start = anchor + MIN(range->l_len, 0),
                         .end = range->l_len ? anchor + MAX(range->l_len, 0) : FILE_END,
                     }};
    if (wish.lock.start < 0 || (u16)range->l_type > F_UNLCK || (u16)range->l_whence > SEEK_END) {
        return -EINVAL;
    }
    if (command == F_GETLK || command == F_OFD_GETLK) {
        const Lock *held = find_obstacle(&wish);
        describe_obstacle(held ? held : find_foreign_obstacle(&wish), range);
        return 0;
    }
    if ((range->l_type == F_RDLCK && !may_read(file)) ||
        (range->l_type == F_WRLCK && !may_write(file))) {
        return -EBADF;
    }
    return acquire(&wish, command == F_SETLKW || command == F_OFD_SETLKW);
}

static long sys_flock(File *file, int operation) {
    int how = operation & ~LOCK_NB;
    if (how != LOCK_SH && how != LOCK_EX && how != LOCK_UN) {
        return -EINVAL;
    }
    if (!file->inode) {
        return not_simulated(-ENOLCK, "a lock on a pipe or socket, operation", operation);
    }
    int type = how == LOCK_SH ? F_RDLCK : how == LOCK_EX ? F_WRLCK : F_UNLCK;
    LockWish wish = {file->inode, {.owner = file, .is_flock = true, .type = type, .end = FILE_END}};
    unlock(wish.inode, &wish.lock); /* a change of the type is not atomic */
    publish_locks(wish.inode);
    return acquire(&wish, !(operation & LOCK_NB));
}

const Call lock_calls[] = {
    CALL(flock, sys_flock, OPEN_FILE),
    END_OF_CALLS,
};

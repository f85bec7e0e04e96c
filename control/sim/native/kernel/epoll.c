/* epoll. There is no list of ready files: each watch is asked. An edge is a new `version`. */
#include "calls.h"
#include "clocks.h"
#include "files.h"
#include "signals.h"
#include <sys/epoll.h>

#define NOT_SEEN UINT64_MAX

typedef struct Watch {
    struct Watch *next;
    File *file;
    int fd;
    u32 events; /* 0 after a single shot */
    u64 data;
    u64 seen_version;
} Watch;

static const FileKind epoll_file;

/* An event of a watched file is one of the epoll, too. */
static u64 version_of(const File *file) {
    u64 version = file->version;
    for (const Watch *watch = file->watches; watch; watch = watch->next) {
        version += version_of(watch->file);
    }
    return version;
}

static u32 news_of(const Watch *watch, Thread *thread) {
    if (!watch->events ||
        (watch->events & EPOLLET && watch->seen_version == version_of(watch->file))) {
        return 0;
    }
    return readiness_of(watch->file, thread) & watch->events;
}

static u32 epoll_readiness(File *epoll) {
    for (const Watch *watch = epoll->watches; watch; watch = watch->next) {
        if (news_of(watch, polling_thread)) {
            return POLLIN;
        }
    }
    return 0;
}

static void remove_watch(Watch **at) {
    Watch *watch = *at;
    *at = watch->next;
    release(watch);
}

static void close_epoll(File *epoll) {
    while (epoll->watches) {
        remove_watch(&epoll->watches);
    }
}

static const FileKind epoll_file = {.readiness = epoll_readiness, .close = close_epoll};

void forget_watches_of(File *file) {
    for (File *epoll = simulated_files; epoll; epoll = epoll->next) {
        for (Watch **at = &epoll->watches; *at;) {
            if ((*at)->file == file) {
                remove_watch(at);
            } else {
                at = &(*at)->next;
            }
        }
    }
}

static long sys_epoll_create1(int flags) {
    return flags & ~EPOLL_CLOEXEC ? -EINVAL : install_file(new_file(&epoll_file, O_RDWR), flags);
}

static long sys_epoll_create(int size) {
    return size > 0 ? sys_epoll_create1(0) : -EINVAL;
}

static bool leads_to(const File *file, const File *target) {
    for (const Watch *watch = file->watches; watch; watch = watch->next) {
        if (leads_to(watch->file, target)) {
            return true;
        }
    }
    return file == target;
}

static long sys_epoll_ctl(File *epoll, int operation, int fd, const struct epoll_event *event) {
    File *file = file_at(fd);
    if (operation != EPOLL_CTL_DEL && !can_read(event, sizeof *event)) {
        return -EFAULT;
    }
    if (!file) {
        return -EBADF;
    }
    if (!file->kind->readiness) {
        return -EPERM;
    }
    if (epoll->kind != &epoll_file || file == epoll || operation < EPOLL_CTL_ADD ||
        operation > EPOLL_CTL_MOD) {
        return -EINVAL;
    }
    Watch **at = &epoll->watches;
    while (*at && ((*at)->file != file || (*at)->fd != fd)) {
        at = &(*at)->next;
    }
    if (operation == EPOLL_CTL_ADD) {
        if (*at) {
            return -EEXIST;
        }
        if (leads_to(file, epoll)) {
            return -ELOOP;
        }
        *at = NEW(Watch);
    } else if (!*at) {
        return -ENOENT;
    }
    if (operation == EPOLL_CTL_DEL) {
        epoll->version += version_of(file); /* so that the sum does not shrink */
        remove_watch(at);
    } else {
        **at = (Watch){(*at)->next,     file,    fd, event->events | POLLERR | POLLHUP,
                       event->data.u64, NOT_SEEN};
        note_event(epoll);
    }
    return 0;
}

/* Let the list begin behind this watch, so that those which found no room come first next time. */
static void rotate_watches(File *epoll, Watch *new_last) {
    Watch *old_last = new_last;
    while (old_last->next) {
        old_last = old_last->next;
    }
    old_last->next = epoll->watches;
    epoll->watches = new_last->next;
    new_last->next = NULL;
}

static long collect_events(File *epoll, struct epoll_event *events, int most) {
    long count = 0;
    for (Watch *watch = epoll->watches; watch; watch = watch->next) {
        u32 news = news_of(watch, current);
        if (!news) {
            continue;
        }
        if (!can_write(&events[count], sizeof *events)) {
            return count ? count : -EFAULT;
        }
        events[count++] = (struct epoll_event){news, {.u64 = watch->data}};
        watch->seen_version = version_of(watch->file);
        if (watch->events & EPOLLONESHOT) {
            watch->events = 0;
        }
        if (count == most) {
            rotate_watches(epoll, watch);
            break;
        }
    }
    return count;
}

typedef struct {
    File *epoll;
    Thread *thread;
} EpollWait;

static bool has_events(void *argument) {
    EpollWait *wait = argument;
    return readiness_of(wait->epoll, wait->thread);
}

static long await_events(File *epoll, struct epoll_event *events, int most, long until_ns,
                         const u64 *mask) {
    if (epoll->kind != &epoll_file || most <= 0) {
        return -EINVAL;
    }
    u64 usual_mask = current->mask;
    mask_during_call(mask);
    if (until_ns - now_ns >= MS) {
        note_event_loop_waits();
    }
    EpollWait wait = {epoll, current};
    if (await(has_events, &wait, until_ns) == -EINTR) {
        return -EINTR;
    }
    current->mask = usual_mask;
    return collect_events(epoll, events, most);
}

static long sys_epoll_wait(File *epoll, struct epoll_event *events, int most, int timeout_ms) {
    return await_events(epoll, events, most, deadline_after_ms(timeout_ms), NULL);
}

static long sys_epoll_pwait(File *epoll, struct epoll_event *events, int most, int timeout_ms,
                            const u64 *mask) {
    return await_events(epoll, events, most, deadline_after_ms(timeout_ms), mask);
}

static long sys_epoll_pwait2(File *epoll, struct epoll_event *events, int most,
                             const struct timespec *limit, const u64 *mask) {
    return is_valid_time(limit) ? await_events(epoll, events, most, deadline_after(limit), mask)
                                : -EINVAL;
}

const Call epoll_calls[] = {
    CALL(epoll_create, sys_epoll_create),
    CALL(epoll_create1, sys_epoll_create1),
    CALL(epoll_ctl, sys_epoll_ctl, OPEN_FILE),
    CALL(epoll_wait, sys_epoll_wait, OPEN_FILE),
    CALL(epoll_pwait, sys_epoll_pwait, OPEN_FILE, VALUE, VALUE, VALUE, IN_OR_NULL(u64)),
    CALL(epoll_pwait2, sys_epoll_pwait2, OPEN_FILE, VALUE, VALUE, IN_OR_NULL(struct timespec),
         IN_OR_NULL(u64)),
    END_OF_CALLS,
};

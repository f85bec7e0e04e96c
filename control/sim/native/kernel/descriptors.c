/* The life of open files, and each process's table of descriptors. */
#include "calls.h"
#include "path_resolution.h"
#include "signals.h"
#include "sockets.h"
#include <linux/sockios.h>
#include <sys/ioctl.h>

#define ONLY_FOR_OPENING (O_CLOEXEC | O_CREAT | O_EXCL | O_NOCTTY | O_TRUNC)
#define CHANGEABLE_FLAGS (O_NONBLOCK | O_APPEND | O_ASYNC | O_DIRECT)
#define RANGE_CLOSES_ON_EXEC 4

File *simulated_files;
static u64 file_count;

File *new_file(const FileKind *kind, int flags) {
    File *file = NEW(File);
    file->kind = kind;
    file->flags = flags & ~ONLY_FOR_OPENING;
    file->number = ++file_count;
    file->real = -1;
    if (kind != &real_file) {
        file->next = simulated_files;
        simulated_files = file;
    }
    return file;
}

void drop_file(File *file) {
    if (--file->uses > 0) {
        return;
    }
    notice_file(file, may_write(file) ? IN_CLOSE_WRITE : IN_CLOSE_NOWRITE);
    if (file->kind->close) {
        file->kind->close(file);
    }
    while (file->first) {
        dequeue(file);
    }
    if (file->kind != &real_file) {
        File **at = &simulated_files;
        while (*at != file) {
            at = &(*at)->next;
        }
        *at = file->next;
        forget_watches_of(file);
    }
    release(file);
}

void hold(File *file) {
    file->uses++;
    current->held_file = file;
}

void drop_held_file(Thread *thread) {
    if (thread->held_file) {
        drop_file(thread->held_file);
        thread->held_file = NULL;
    }
}

void note_event(File *file) {
    file->version++;
    has_news = true;
    if (!(file->flags & O_ASYNC) || !file->owner) {
        return;
    }
    for (Process *process = processes; process; process = process->next) {
        if (file->owner == process->pid || file->owner == -process->group) {
            post_signal(process, NULL, SIGIO, (Cause){.code = SI_KERNEL});
        }
    }
}

/* ---- descriptors ---- */

static u32 descriptor_limit(void) {
    return MIN(self->limits[RLIMIT_NOFILE].rlim_cur, FILES_MAX);
}

File *file_at(int fd) {
    return fd >= 0 && fd < FILES_MAX ? self->files[fd] : NULL;
}

static long install_from(File *file, u32 least, bool closes_on_exec) {
    file->uses++;
    for (u32 fd = least; fd < descriptor_limit(); fd++) {
        if (!self->files[fd]) {
            self->files[fd] = file;
            self->closes_on_exec[fd] = closes_on_exec;
            return fd;
        }
    }
    drop_file(file);
    return -EMFILE;
}

long install_file(File *file, int flags) {
    return install_from(file, 0, flags & O_CLOEXEC);
}

long close_descriptor(int fd) {
    File *file = file_at(fd);
    if (!file) {
        return -EBADF;
    }
    self->files[fd] = NULL;
    release_locks(file->inode, self); /* POSIX: closing any descriptor of the file does that */
    drop_file(file);
    return 0;
}

static long sys_close_range(u32 first, u32 last, int flags) {
    if (first > last) {
        return -EINVAL;
    }
    if (flags & ~RANGE_CLOSES_ON_EXEC) {
        return not_simulated(-EINVAL, "flags", flags);
    }
    for (u32 fd = first; fd <= last && fd < FILES_MAX; fd++) {
        if (flags) {
            self->closes_on_exec[fd] = true;
        } else {
            close_descriptor(fd);
        }
    }
    return 0;
}

static long sys_dup(File *file) {
    return install_file(file, 0);
}

static long sys_dup3(int fd, u32 target, int flags) {
    File *file = file_at(fd);
    if (flags & ~O_CLOEXEC || (u32)fd == target) {
        return -EINVAL;
    }
    if (!file || target >= descriptor_limit()) {
        return -EBADF;
    }
    close_descriptor(target);
    has_news = true; /* another thread may poll that descriptor */
    return install_from(file, target, flags);
}

static long sys_dup2(int fd, int target) {
    if (fd == target) {
        return file_at(fd) ? fd : -EBADF;
    }
    return sys_dup3(fd, target, 0);
}

static long set_flags(File *file, int flags) {
    file->flags = (file->flags & ~CHANGEABLE_FLAGS) | (flags & CHANGEABLE_FLAGS);
    return file->kind == &real_file ? HOST(fcntl, file->real, F_SETFL, flags & O_APPEND) : 0;
}

static long sys_fcntl(File *file, int command, long value) {
    int fd = current->registers.rdi;
    switch (command) {
    case F_DUPFD:
    case F_DUPFD_CLOEXEC:
        return (u32)value < descriptor_limit()
                   ? install_from(file, value, command == F_DUPFD_CLOEXEC)
                   : -EINVAL;
    case F_GETFD:
        return self->closes_on_exec[fd];
    case F_SETFD:
        self->closes_on_exec[fd] = value & FD_CLOEXEC;
        return 0;
    case F_GETFL:
        return file->flags;
    case F_SETFL:
        return set_flags(file, value);
    case F_SETOWN:
        file->owner = value;
        return 0;
    case F_GETOWN_EX: /* which the C library asks for F_GETOWN */
        *(struct f_owner_ex *)value = (struct f_owner_ex){
            file->owner < 0 ? F_OWNER_PGRP : F_OWNER_PID, MAX(file->owner, -file->owner)};
        return 0;
    case F_GETLK:
    case F_SETLK:
    case F_SETLKW:
    case F_OFD_GETLK:
    case F_OFD_SETLK:
    case F_OFD_SETLKW:
        return lock_range(file, command, (struct flock *)value);
    case F_GETPIPE_SZ:
    case F_SETPIPE_SZ:
        return size_pipe(file, command == F_SETPIPE_SZ ? MAX((int)value, 1) : 0);
    case F_ADD_SEALS:
    case F_GET_SEALS:
        return file->kind == &real_file ? HOST(fcntl, file->real, command, value) : -EINVAL;
    case F_SET_RW_HINT:
        return 0;
    default:
        return not_simulated(-EINVAL, "command", command);
    }
}

static long tell_count(int *to, long count) {
    if (!can_write(to, sizeof *to)) {
        return -EFAULT;
    }
    *to = count;
    return 0;
}

static long switch_flag(File *file, int flag, const int *is_on) {
    return can_read(is_on, sizeof *is_on)
               ? set_flags(file, (file->flags & ~flag) | (*is_on ? flag : 0))
               : -EFAULT;
}

static long sys_ioctl(File *file, u32 command, int *value) {
    int fd = current->registers.rdi;
    switch (command) {
    case FIONBIO:
        return switch_flag(file, O_NONBLOCK, value);
    case FIOCLEX:
    case FIONCLEX:
        self->closes_on_exec[fd] = command == FIOCLEX;
        return 0;
    case FIOASYNC:
        return switch_flag(file, O_ASYNC, value);
    case FIONREAD:
        if (file->kind == &real_file) {
            return HOST(ioctl, file->real, command, value);
        }
        return tell_count(value, file->socket.type == SOCK_DGRAM && file->first
                                     ? file->first->size
                                     : queue_of(file)->queued_bytes);
    case SIOCOUTQ: /* what is sent has left at once */
        return file->socket.family ? tell_count(value, 0) : -ENOTTY;
    default:
        /* True of the others: nothing here is a terminal, a device, or a special file system. */
        return file->socket.family && _IOC_TYPE(command) == SOCK_IOC_TYPE
                   ? ask_interface(command, value)
                   : -ENOTTY;
    }
}

const Call descriptor_calls[] = {
    CALL(close, close_descriptor),
    CALL(close_range, sys_close_range),
    CALL(dup, sys_dup, OPEN_FILE),
    CALL(dup2, sys_dup2),
    CALL(dup3, sys_dup3),
    CALL(fcntl, sys_fcntl, OPEN_FILE),
    CALL(ioctl, sys_ioctl, OPEN_FILE),
    END_OF_CALLS,
};

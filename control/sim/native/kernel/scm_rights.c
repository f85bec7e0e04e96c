/* Open files that are passed through a socket of the node (SCM_RIGHTS). They travel with the first
 * byte of their message, and stay open on the way. */
#include "calls.h"
#include "sockets.h"

#define PARCEL_FILES_MAX 253

typedef struct Parcel {
    int count;
    File *files[PARCEL_FILES_MAX];
} Parcel;

void drop_parcel(Parcel *parcel) {
    if (!parcel) {
        return;
    }
    for (int i = 0; i < parcel->count; i++) {
        drop_file(parcel->files[i]);
    }
    release(parcel);
}

static long add_files(Parcel *parcel, const struct cmsghdr *head, u64 room) {
    if (head->cmsg_len < sizeof *head || head->cmsg_len > room) {
        return -EINVAL;
    }
    if (head->cmsg_level != SOL_SOCKET || head->cmsg_type != SCM_RIGHTS) {
        return not_simulated(-EINVAL, "control data of type", head->cmsg_type);
    }
    const int *fds = (const int *)CMSG_DATA(head);
    for (u64 i = 0; i < (head->cmsg_len - sizeof *head) / sizeof *fds; i++) {
        File *file = file_at(fds[i]);
        if (!file || parcel->count == PARCEL_FILES_MAX) {
            return file ? -EINVAL : -EBADF;
        }
        file->uses++;
        parcel->files[parcel->count++] = file;
    }
    return 0;
}

long pack_parcel(const File *file, const struct msghdr *message, Parcel **parcel) {
    u64 size = message->msg_controllen;
    if (!size) {
        return 0;
    }
    if (file->socket.family != AF_UNIX || file->kind != &stream_socket) {
        return not_simulated(-EINVAL, "control data on a socket of type", file->socket.type);
    }
    if (!can_read(message->msg_control, size)) {
        return -EFAULT;
    }
    *parcel = NEW(Parcel);
    long error = 0;
    for (u64 at = 0; !error && at + sizeof(struct cmsghdr) <= size;) {
        const struct cmsghdr *head = (struct cmsghdr *)((char *)message->msg_control + at);
        error = add_files(*parcel, head, size - at);
        at += CMSG_ALIGN(head->cmsg_len);
    }
    return error;
}

void unpack_parcel(const Parcel *parcel, struct msghdr *message, int flags) {
    struct cmsghdr *head = message->msg_control;
    u64 room = message->msg_controllen;
    int count = 0;
    for (; parcel && count < parcel->count; count++) {
        u64 size = CMSG_LEN((count + 1) * sizeof(int));
        long fd = size <= room && can_write(head, size)
                      ? install_file(parcel->files[count], flags & MSG_CMSG_CLOEXEC ? O_CLOEXEC : 0)
                      : -ENOBUFS;
        if (fd < 0) {
            message->msg_flags |= MSG_CTRUNC;
            break;
        }
        *head =
            (struct cmsghdr){.cmsg_len = size, .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
        ((int *)CMSG_DATA(head))[count] = fd;
    }
    message->msg_controllen = count ? MIN(CMSG_SPACE(count * sizeof(int)), room) : 0;
}

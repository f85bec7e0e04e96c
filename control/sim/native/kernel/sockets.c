/* The calls that make and connect sockets. */
#include "sockets.h"
#include "calls.h"
#include "clocks.h"
#include <linux/netlink.h>

#define TYPE_FLAGS (SOCK_NONBLOCK | SOCK_CLOEXEC)
#define BACKLOG_MAX 4096
/* As in labrys: after so many tries, a second apart, a connection cannot be made. */
#define SYN_TRIES_MAX 7

static u32 any_host_of(int family) {
    return family == AF_INET6 ? ANY_HOST_6 : ANY_HOST;
}

File *new_socket(int family, int type) {
    int plain_type = type & ~TYPE_FLAGS;
    const FileKind *kind = family == AF_NETLINK       ? &netlink_socket
                           : plain_type == SOCK_DGRAM ? &datagram_socket
                                                      : &stream_socket;
    File *file = new_file(kind, O_RDWR | (type & SOCK_NONBLOCK));
    file->socket.family = family;
    file->socket.type = plain_type;
    file->socket.peer_pid = self->pid;
    file->socket.local.address.host = any_host_of(family);
    set_default_options(file);
    return file;
}

static long check_kind(int family, int type, int protocol) {
    if (type < SOCK_STREAM || type > SOCK_PACKET) {
        return -EINVAL;
    }
    switch (family) {
    case AF_UNIX:
        return type == SOCK_STREAM || type == SOCK_DGRAM || type == SOCK_SEQPACKET
                   ? 0
                   : -ESOCKTNOSUPPORT;
    case AF_INET:
    case AF_INET6:
        if (type != SOCK_STREAM && type != SOCK_DGRAM) {
            return type == SOCK_RAW ? -EPERM : -ESOCKTNOSUPPORT;
        }
        return !protocol || protocol == (type == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP)
                   ? 0
                   : -EPROTONOSUPPORT;
    case AF_NETLINK:
        return protocol == NETLINK_ROUTE ? 0 : -EPROTONOSUPPORT;
    default:
        return -EAFNOSUPPORT;
    }
}

static long sys_socket(int family, int type, int protocol) {
    long error = check_kind(family, type & ~TYPE_FLAGS, protocol);
    return error ? error : install_file(new_socket(family, type), type);
}

static long sys_socketpair(int family, int type, int protocol, int fds[2]) {
    long error = check_kind(family, type & ~TYPE_FLAGS, protocol);
    if (error || family != AF_UNIX) {
        return error ? error : -EOPNOTSUPP;
    }
    File *ends[2];
    for (int i = 0; i < 2; i++) {
        ends[i] = new_socket(family, type);
        ends[i]->kind = &stream_socket; /* which can keep the borders of messages */
    }
    return install_twins(ends, type, fds);
}

static long sys_bind(File *file, const void *address, u32 size) {
    Endpoint endpoint;
    long error = read_endpoint(file, address, size, &endpoint);
    return error ? error : bind_socket(file, &endpoint);
}

static long sys_listen(File *file, u32 backlog) {
    Socket *socket = &file->socket;
    if (file->kind != &stream_socket) {
        return -EOPNOTSUPP;
    }
    bind_implicitly(file);
    if ((socket->state != UNCONNECTED && socket->state != LISTENING) || !socket->is_bound) {
        return -EINVAL;
    }
    Address address = socket->local.address;
    if (is_internet(file) && socket->state != LISTENING && is_port_taken(file, address)) {
        return -EADDRINUSE;
    }
    socket->backlog = MIN(backlog, BACKLOG_MAX);
    if (is_internet(file) && is_reached_by_others(file, address.host)) {
        request("listen", "nnhnn", socket->link ? socket->link : new_link(file), (long)address.port,
                (long)host_for_others(file, address.host), (long)socket->backlog, reuse_of(file));
    }
    socket->state = LISTENING;
    return 0;
}

static long sys_accept4(File *listener, void *address, u32 *size, int flags) {
    if (listener->kind != &stream_socket) {
        return -EOPNOTSUPP;
    }
    if (flags & ~TYPE_FLAGS || listener->socket.state != LISTENING) {
        return -EINVAL;
    }
    long error = await_file(listener, POLLIN, 0, listener->socket.receive_timeout_ns);
    if (error || !listener->first) {
        return error ? error : -EINVAL;
    }
    File *file = listener->first->connection;
    error = tell_endpoint(file, &file->socket.peer, address, size);
    long fd = error ? error : install_file(file, flags);
    if (fd >= 0) {
        file->flags |= flags & SOCK_NONBLOCK;
        if (file->socket.link) {
            request("accept", "n", listener->socket.link);
        }
        has_news = true; /* for those who wait for room in the backlog */
        dequeue(listener);
        drop_file(file);
    }
    return fd;
}

static long sys_accept(File *listener, void *address, u32 *size) {
    return sys_accept4(listener, address, size, 0);
}

/* ---- connecting ---- */

/* Linux takes one connection more than it is told. */
static bool is_backlog_full(const File *listener) {
    long count = 0;
    for (const Chunk *chunk = listener->first; chunk; chunk = chunk->next) {
        count++;
    }
    return count > listener->socket.backlog;
}

static long connect_within_node(File *file) {
    File *listener;
    long error = find_receiver(file, &file->socket.peer, &listener);
    if (error || is_backlog_full(listener)) {
        return error ? error : -EAGAIN;
    }
    File *accepted = arrive_at(listener, file->socket.peer.address.host, &file->socket.local);
    accepted->socket.peer_pid = self->pid;
    file->socket.peer = accepted->socket.local;
    file->socket.peer_pid = listener->socket.peer_pid;
    join_twins(file, accepted);
    return 0;
}

void retry_connect(File *file) {
    long error = connect_within_node(file);
    file->due_ns = 0;
    file->socket.connect_tries++;
    if (error == -EAGAIN && file->socket.connect_tries < SYN_TRIES_MAX) {
        file->due_ns = now_ns + SECOND;
        expect_timer(file->due_ns);
    } else if (error) {
        break_stream(file, error == -EAGAIN ? ETIMEDOUT : ECONNREFUSED);
    } else {
        note_event(file);
    }
}

/* Or whether the listener is gone. Its name was looked up by the first try. */
static bool has_room_in_backlog(void *argument) {
    File *file = argument;
    File *listener;
    return find_receiver(file, &file->socket.peer, &listener) || !is_backlog_full(listener);
}

static long connect_by_name(File *file) {
    long timeout_ns = file->socket.send_timeout_ns;
    long until_ns = file->flags & O_NONBLOCK ? 0 : timeout_ns ? now_ns + timeout_ns : NEVER;
    long error;
    while ((error = connect_within_node(file)) == -EAGAIN) {
        long outcome = await(has_room_in_backlog, file, until_ns);
        if (outcome) {
            return outcome == -ETIMEDOUT ? -EAGAIN : timeout_ns ? outcome : restartable(outcome);
        }
    }
    return error;
}

/* Tell how a connect has ended. After a failure the socket can connect again. */
static long finish_connect(File *file) {
    Socket *socket = &file->socket;
    socket->owes_connect_result = false;
    if (socket->state == CONNECTED) {
        return 0;
    }
    if (socket->link) {
        request("close", "n", socket->link);
    }
    socket->link = 0;
    socket->state = UNCONNECTED;
    return socket->error ? take_error(file) : -ECONNABORTED;
}

static void begin_connect(File *file) {
    Socket *socket = &file->socket;
    Address peer = socket->peer.address;
    socket->state = CONNECTING;
    socket->owes_connect_result = true;
    if (!stays_within_node(file, &socket->peer)) {
        request("connect", "nhnn", new_link(file), (long)peer.host, (long)peer.port,
                (long)socket->local.address.port);
    } else {
        file->socket.connect_tries = 0;
        retry_connect(file);
    }
}

static void aim_at(File *file, const Endpoint *peer) {
    file->socket.peer = *peer;
    if (is_internet(file)) {
        bind_implicitly(file);
        file->socket.local.address.host = source_host(file, peer->address.host);
    }
    note_event(file);
}

static long connect_stream(File *file, const Endpoint *peer) {
    Socket *socket = &file->socket;
    bool is_new = socket->state == UNCONNECTED;
    if (!is_new && !socket->owes_connect_result) {
        return -EISCONN;
    }
    if (is_new) {
        aim_at(file, peer);
        if (socket->family == AF_UNIX) {
            return connect_by_name(file);
        }
        begin_connect(file);
        if (file->flags & O_NONBLOCK) {
            return -EINPROGRESS;
        }
    }
    long error = await_file(file, POLLOUT, 0, socket->send_timeout_ns);
    if (error == -EAGAIN) {
        return is_new ? -EINPROGRESS : -EALREADY;
    }
    return error ? error : finish_connect(file);
}

static long sys_connect(File *file, const sa_family_t *address, u32 size) {
    if (size >= sizeof *address && *address == AF_UNSPEC) {
        if (file->kind == &stream_socket) {
            return not_simulated(-EAFNOSUPPORT, "family", AF_UNSPEC);
        }
        file->socket.state = UNCONNECTED;
        file->socket.local.address.host = any_host_of(file->socket.family);
        return 0;
    }
    Endpoint peer;
    long error = read_endpoint(file, address, size, &peer);
    if (!error && is_internet(file)) {
        error = route(file, &peer.address.host);
    }
    if (error) {
        return error;
    }
    if (file->kind == &stream_socket) {
        return connect_stream(file, &peer);
    }
    File *receiver;
    error = file->socket.family == AF_UNIX ? find_receiver(file, &peer, &receiver) : 0;
    if (!error) {
        aim_at(file, &peer);
        file->socket.state = CONNECTED;
    }
    return error;
}

static long sys_shutdown(File *file, u32 how) {
    if (how > SHUT_RDWR) {
        return -EINVAL;
    }
    if (file->kind == &stream_socket) {
        return shut_stream(file, how);
    }
    file->socket.is_at_end |= how != SHUT_WR;
    file->socket.is_shut |= how != SHUT_RD;
    note_event(file);
    return file->socket.state == CONNECTED ? 0 : -ENOTCONN;
}

static long sys_getsockname(File *file, void *address, u32 *size) {
    return tell_endpoint(file, &file->socket.local, address, size);
}

static long sys_getpeername(File *file, void *address, u32 *size) {
    return file->socket.state == CONNECTED ? tell_endpoint(file, &file->socket.peer, address, size)
                                           : -ENOTCONN;
}

const Call socket_calls[] = {
    CALL(socket, sys_socket),
    CALL(socketpair, sys_socketpair, VALUE, VALUE, VALUE, OUT(int[2])),
    CALL(bind, sys_bind, SOCKET),
    CALL(listen, sys_listen, SOCKET),
    CALL(accept, sys_accept, SOCKET),
    CALL(accept4, sys_accept4, SOCKET),
    CALL(connect, sys_connect, SOCKET, IN(sa_family_t)),
    CALL(shutdown, sys_shutdown, SOCKET),
    CALL(getsockname, sys_getsockname, SOCKET),
    CALL(getpeername, sys_getpeername, SOCKET),
    END_OF_CALLS,
};

/* The calls that make and connect sockets. The machine has IPv4, but no IPv6. */
#include "sockets.h"
#include "calls.h"
#include <linux/netlink.h>

#define TYPE_FLAGS (SOCK_NONBLOCK | SOCK_CLOEXEC)

File *new_socket(int family, int type) {
    int plain_type = type & ~TYPE_FLAGS;
    const FileKind *kind = family == AF_NETLINK       ? &netlink_socket
                           : plain_type == SOCK_DGRAM ? &datagram_socket
                                                      : &stream_socket;
    File *file = new_file(kind, O_RDWR | (type & SOCK_NONBLOCK));
    file->socket.family = family;
    file->socket.type = plain_type;
    file->socket.peer_pid = self->pid;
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

/* The backlog has no limit. */
static long sys_listen(File *file) {
    Socket *socket = &file->socket;
    if (file->kind != &stream_socket) {
        return -EOPNOTSUPP;
    }
    if (socket->state == LISTENING) {
        return 0;
    }
    bind_implicitly(file);
    if (socket->state != UNCONNECTED || !socket->is_bound) {
        return -EINVAL;
    }
    if (socket->family == AF_INET) {
        Address address = socket->local.address;
        if (is_port_taken(file, address)) {
            return -EADDRINUSE;
        }
        if (!is_loopback(address.host)) {
            request("listen", "nn", new_link(file), (long)address.port);
        }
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
        dequeue(listener);
        drop_file(file);
    }
    return fd;
}

static long sys_accept(File *listener, void *address, u32 *size) {
    return sys_accept4(listener, address, size, 0);
}

/* ---- connecting ---- */

static long connect_within_node(File *file) {
    File *listener;
    long error = find_receiver(file, &file->socket.peer, &listener);
    if (error) {
        return error;
    }
    File *accepted = arrive_at(listener, file->socket.peer.address.host, &file->socket.local);
    accepted->socket.peer_pid = self->pid;
    file->socket.peer = accepted->socket.local;
    file->socket.peer_pid = listener->socket.peer_pid;
    join_twins(file, accepted);
    return 0;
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
    if (!is_own_host(peer.host)) {
        request("connect", "nhnn", new_link(file), (long)peer.host, (long)peer.port,
                (long)socket->local.address.port);
    } else if (connect_within_node(file)) {
        break_stream(file, ECONNREFUSED);
    }
}

static void aim_at(File *file, const Endpoint *peer) {
    file->socket.peer = *peer;
    if (file->socket.family == AF_INET) {
        u32 *host = &file->socket.peer.address.host;
        *host = *host == ANY_HOST ? LOOPBACK_HOST : *host;
        bind_implicitly(file);
        file->socket.local.address.host = source_host(file, *host);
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
            return connect_within_node(file);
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
        file->socket.local.address.host = ANY_HOST;
        return 0;
    }
    Endpoint peer;
    long error = read_endpoint(file, address, size, &peer);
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

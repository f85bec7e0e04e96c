/* The options of sockets. One that is not named here is refused. */
#include "calls.h"
#include "clocks.h"
#include "sockets.h"
#include <netinet/tcp.h>

#define LINUX_BUFFER_BYTES 212992
#define SEND_BUFFER_BYTES_MIN 4608
#define RECEIVE_BUFFER_BYTES_MIN 2304

typedef struct {
    int level;
    int name;
    bool is_switch;
    int initial;
} Option;

/* Options that are a number. The first group has an effect; the others only tune speed on Linux,
 * and are just kept. */
static const Option known_options[] = {
    [SEND_BUFFER] = {SOL_SOCKET, SO_SNDBUF, false, LINUX_BUFFER_BYTES},
    [RECEIVE_BUFFER] = {SOL_SOCKET, SO_RCVBUF, false, LINUX_BUFFER_BYTES},
    [LOW_WATER] = {SOL_SOCKET, SO_RCVLOWAT, false, 1},
    [ONLY_6] = {IPPROTO_IPV6, IPV6_V6ONLY, true, 0},
    {SOL_SOCKET, SO_REUSEADDR, true, 0},
    {SOL_SOCKET, SO_REUSEPORT, true, 0},
    {SOL_SOCKET, SO_KEEPALIVE, true, 0},
    {IPPROTO_TCP, TCP_KEEPIDLE, false, 7200},
    {IPPROTO_TCP, TCP_KEEPINTVL, false, 75},
    {IPPROTO_TCP, TCP_KEEPCNT, false, 9},
    {IPPROTO_TCP, TCP_USER_TIMEOUT, false, 0},
    {IPPROTO_IP, IP_FREEBIND, true, 0},

    {SOL_SOCKET, SO_BROADCAST, true, 0},
    {SOL_SOCKET, SO_OOBINLINE, true, 0},
    {SOL_SOCKET, SO_PRIORITY, false, 0},
    {IPPROTO_TCP, TCP_NODELAY, true, 0},
    {IPPROTO_TCP, TCP_CORK, true, 0},
    {IPPROTO_TCP, TCP_QUICKACK, true, 1},
    {IPPROTO_TCP, TCP_DEFER_ACCEPT, false, 0},
    {IPPROTO_TCP, TCP_FASTOPEN, false, 0},
    {IPPROTO_TCP, TCP_MAXSEG, false, 1448},
    {IPPROTO_TCP, TCP_NOTSENT_LOWAT, false, 0},
    {IPPROTO_TCP, TCP_SYNCNT, false, 6},
    {IPPROTO_TCP, TCP_LINGER2, false, 60},
    {IPPROTO_TCP, TCP_WINDOW_CLAMP, false, 0},
    {IPPROTO_IP, IP_TOS, false, 0},
    {IPPROTO_IP, IP_TTL, false, 64},
    {IPPROTO_IP, IP_MTU_DISCOVER, false, IP_PMTUDISC_WANT},
    {IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, true, 0},
    {IPPROTO_IP, IP_MULTICAST_ALL, true, 1},
    {IPPROTO_IP, IP_RECVERR, true, 0}, /* glibc's resolver sets it, and reads no error queue */
    {IPPROTO_IP, IP_MULTICAST_LOOP, true, 1},
    {IPPROTO_IP, IP_MULTICAST_TTL, false, 1},
    {IPPROTO_IPV6, IPV6_TCLASS, false, 0},
    {IPPROTO_IPV6, IPV6_UNICAST_HOPS, false, 64},
    {IPPROTO_IPV6, IPV6_MULTICAST_HOPS, false, 1},
    {IPPROTO_IPV6, IPV6_MULTICAST_ALL, true, 1},
    {IPPROTO_IPV6, IPV6_MTU_DISCOVER, false, IPV6_PMTUDISC_WANT},
    {IPPROTO_IPV6, IPV6_RECVERR, true, 0},
};
_Static_assert(COUNT(known_options) <= SOCKET_OPTIONS_MAX, "a socket keeps each option");

static int option_index(int level, int name) {
    for (int i = 0; i < COUNT(known_options); i++) {
        if (known_options[i].level == level && known_options[i].name == name) {
            return i;
        }
    }
    return -1;
}

static bool is_tcp(const File *file) {
    return is_internet(file) && file->socket.type == SOCK_STREAM;
}

void set_default_options(File *file) {
    for (int i = 0; i < COUNT(known_options); i++) {
        file->socket.options[i] = known_options[i].initial;
    }
    if (is_tcp(file)) {
        file->socket.options[SEND_BUFFER] = TCP_BUFFER_BYTES;
        file->socket.options[RECEIVE_BUFFER] = TCP_BUFFER_BYTES;
    }
}

int option_of(const File *file, int level, int name) {
    return file->socket.options[option_index(level, name)];
}

long reuse_of(const File *file) {
    return option_of(file, SOL_SOCKET, SO_REUSEADDR) | option_of(file, SOL_SOCKET, SO_REUSEPORT)
                                                           << 1;
}

static bool is_open_link(const File *file) {
    return file->kind == &stream_socket && file->socket.link && file->socket.state == CONNECTED;
}

static void tell_buffers(File *file) {
    tell_consumed(file); /* it may be more than half of the new size */
    request("set_buffers", "nnn", file->socket.link, (long)file->socket.options[SEND_BUFFER],
            (long)file->socket.options[RECEIVE_BUFFER]);
}

static void tell_timeouts(const File *file) {
    long idle_ns = option_of(file, SOL_SOCKET, SO_KEEPALIVE)
                       ? option_of(file, IPPROTO_TCP, TCP_KEEPIDLE) * SECOND
                       : 0;
    request("set_timeouts", "nnnnn", file->socket.link, idle_ns,
            option_of(file, IPPROTO_TCP, TCP_KEEPINTVL) * SECOND,
            (long)option_of(file, IPPROTO_TCP, TCP_KEEPCNT),
            option_of(file, IPPROTO_TCP, TCP_USER_TIMEOUT) * MS);
}

void tell_options(File *file) {
    const int *options = file->socket.options;
    tell_timeouts(file);
    if (options[SEND_BUFFER] != TCP_BUFFER_BYTES || options[RECEIVE_BUFFER] != TCP_BUFFER_BYTES) {
        tell_buffers(file);
    }
}

static long check_level(const File *file, int level) {
    if (level != SOL_SOCKET && file->socket.family == AF_UNIX) {
        return -EOPNOTSUPP;
    }
    bool is_foreign = (level == IPPROTO_TCP && !is_tcp(file)) ||
                      (level == IPPROTO_IPV6 && file->socket.family != AF_INET6);
    return is_foreign ? -ENOPROTOOPT : 0;
}

static long refuse_option(int level, int name) {
    /* Libraries try these, and do without. */
    bool is_optional = (level == SOL_SOCKET && (name == SO_ZEROCOPY || name == SO_INCOMING_CPU ||
                                                name == SO_INCOMING_NAPI_ID)) ||
                       (level == IPPROTO_TCP && (name == TCP_INQ || name == TCP_FASTOPEN_CONNECT));
    return is_optional
               ? -ENOPROTOOPT
               : not_simulated(-ENOPROTOOPT, "level and option", (long)level << 16 | (u16)name);
}

static long *timeout_option(File *file, int level, int name) {
    if (level != SOL_SOCKET) {
        return NULL;
    }
    return name == SO_RCVTIMEO   ? &file->socket.receive_timeout_ns
           : name == SO_SNDTIMEO ? &file->socket.send_timeout_ns
                                 : NULL;
}

static void set_buffer(File *file, int index, u32 wanted_bytes) {
    int *options = file->socket.options;
    int least = index == SEND_BUFFER ? SEND_BUFFER_BYTES_MIN : RECEIVE_BUFFER_BYTES_MIN;
    options[index] = MAX(2 * (int)MIN(wanted_bytes, LINUX_BUFFER_BYTES), least);
    options[LOW_WATER] = MIN(options[LOW_WATER], options[RECEIVE_BUFFER] / 2);
    if (is_open_link(file)) {
        tell_buffers(file);
    }
    note_event(file);
    if (file->socket.twin) {
        note_event(file->socket.twin);
    }
}

static long set_low_water(File *file, u32 least_bytes) {
    /* More might never arrive; Linux would let the buffer grow. */
    u32 most_bytes = is_tcp(file) ? file->socket.options[RECEIVE_BUFFER] / 2 : 1;
    if (least_bytes > most_bytes) {
        return refuse_option(SOL_SOCKET, SO_RCVLOWAT);
    }
    file->socket.options[LOW_WATER] = MAX(least_bytes, 1);
    note_event(file);
    return 0;
}

/* These can only be off. Erlang copies them from a listener to each connection. */
static bool tells_header(int level, int name) {
    return (level == IPPROTO_IP && (name == IP_RECVTTL || name == IP_RECVTOS)) ||
           (level == IPPROTO_IPV6 && name == IPV6_RECVTCLASS);
}

static long set_number(File *file, int level, int name, int value) {
    int index = option_index(level, name);
    if (index < 0) {
        return tells_header(level, name) && !value ? 0 : refuse_option(level, name);
    }
    if (index == SEND_BUFFER || index == RECEIVE_BUFFER) {
        set_buffer(file, index, value);
        return 0;
    }
    if (index == LOW_WATER) {
        return set_low_water(file, value);
    }
    bool is_keep_alive_time = level == IPPROTO_TCP && name >= TCP_KEEPIDLE && name <= TCP_KEEPCNT;
    bool is_user_timeout = level == IPPROTO_TCP && name == TCP_USER_TIMEOUT;
    if ((is_keep_alive_time && value < 1) || (is_user_timeout && value < 0) ||
        (index == ONLY_6 && file->socket.is_bound)) {
        return -EINVAL;
    }
    file->socket.options[index] = known_options[index].is_switch ? value != 0 : value;
    bool is_keep_alive = level == SOL_SOCKET && name == SO_KEEPALIVE;
    if ((is_keep_alive_time || is_user_timeout || is_keep_alive) && is_open_link(file)) {
        tell_timeouts(file);
    }
    return 0;
}

static long sys_setsockopt(File *file, int level, int name, const void *value, u32 size) {
    long *timeout_ns = timeout_option(file, level, name);
    bool is_linger = level == SOL_SOCKET && name == SO_LINGER;
    u32 needed = timeout_ns  ? sizeof(struct timeval)
                 : is_linger ? sizeof(struct linger)
                             : sizeof(int);
    long error = check_level(file, level);
    if (error || size < needed) {
        return error ? error : -EINVAL;
    }
    if (!can_read(value, needed)) {
        return -EFAULT;
    }
    if (timeout_ns) {
        *timeout_ns = from_timeval(value);
    } else if (is_linger) {
        file->socket.linger = *(const struct linger *)value;
    } else {
        return set_number(file, level, name, *(const int *)value);
    }
    return 0;
}

static long tell_option(void *to, u32 *room, const void *value, u32 size) {
    *room = MIN(*room, size);
    if (!can_write(to, *room)) {
        return -EFAULT;
    }
    memcpy(to, value, *room);
    return 0;
}

static long tell_number(void *to, u32 *room, int value) {
    return tell_option(to, room, &value, sizeof value);
}

static long tell_tcp_info(const Socket *socket, void *to, u32 *room) {
    struct tcp_info info = {.tcpi_state = TCP_CLOSE};
    if (socket->state == CONNECTED) {
        info.tcpi_state = socket->is_at_end ? TCP_CLOSE_WAIT
                          : socket->is_shut ? TCP_FIN_WAIT2
                                            : TCP_ESTABLISHED;
    } else if (socket->state == LISTENING || socket->state == CONNECTING) {
        info.tcpi_state = socket->state == LISTENING ? TCP_LISTEN : TCP_SYN_SENT;
    }
    return tell_option(to, room, &info, sizeof info);
}

static long sys_getsockopt(File *file, int level, int name, void *to, u32 *room) {
    const Socket *socket = &file->socket;
    long error = check_level(file, level);
    if (error) {
        return error;
    }
    if (option_index(level, name) >= 0) {
        return tell_number(to, room, option_of(file, level, name));
    }
    if (level == IPPROTO_TCP && name == TCP_INFO) {
        return tell_tcp_info(socket, to, room);
    }
    if (level == IPPROTO_IP && name == IP_OPTIONS) {
        return tell_option(to, room, "", 0);
    }
    if (tells_header(level, name)) {
        return tell_number(to, room, 0);
    }
    switch (level == SOL_SOCKET ? name : 0) {
    case SO_ERROR:
        return tell_number(to, room, -take_error(file));
    case SO_TYPE:
        return tell_number(to, room, socket->type);
    case SO_DOMAIN:
        return tell_number(to, room, socket->family);
    case SO_PROTOCOL:
        return tell_number(to, room,
                           is_tcp(file)        ? IPPROTO_TCP
                           : is_internet(file) ? IPPROTO_UDP
                                               : 0);
    case SO_ACCEPTCONN:
        return tell_number(to, room, socket->state == LISTENING);
    case SO_LINGER:
        return tell_option(to, room, &socket->linger, sizeof socket->linger);
    case SO_PEERCRED: {
        const Process *process = find_process(socket->peer_pid);
        const Identity *ids = &(process ? process : self)->ids;
        struct ucred peer = {socket->peer_pid, ids->user[EFFECTIVE], ids->group[EFFECTIVE]};
        return tell_option(to, room, &peer, sizeof peer);
    }
    case SO_RCVTIMEO:
    case SO_SNDTIMEO: {
        struct timeval timeout = to_timeval(*timeout_option(file, level, name));
        return tell_option(to, room, &timeout, sizeof timeout);
    }
    default:
        return refuse_option(level, name);
    }
}

const Call option_calls[] = {
    CALL(setsockopt, sys_setsockopt, SOCKET),
    CALL(getsockopt, sys_getsockopt, SOCKET, VALUE, VALUE, VALUE, OUT(u32)),
    END_OF_CALLS,
};

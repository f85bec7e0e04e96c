/* Sockets: sizes of addresses, flags, and signals during a wait. */
#include "cases.h"

static struct sockaddr_in address;
static socklen_t address_size = sizeof address;

static int bound_socket(int type) {
    int end = CALL(socket, AF_INET, type, 0);
    address = (struct sockaddr_in){AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {0}};
    CALL(bind, end, &address, sizeof address);
    CALL(getsockname, end, &address, &address_size);
    return end;
}

static int new_listener(int flags) {
    int door = bound_socket(SOCK_STREAM | flags);
    CALL(listen, door, 8);
    return door;
}

static int new_client(void) {
    int end = socket(AF_INET, SOCK_STREAM, 0);
    CALL(connect, end, &address, sizeof address);
    return end;
}

CASE(kinds_that_do_not_exist) {
    int ends[2];
    TRY(socket, 200, SOCK_STREAM, 0);
    TRY(socket, AF_INET, SOCK_STREAM, IPPROTO_UDP);
    TRY(socket, AF_INET, 99, 0);
    TRY(socketpair, AF_INET, SOCK_STREAM, 0, ends);
}

CASE(foreign_address_needs_freebind) {
    int end = CALL(socket, AF_INET, SOCK_STREAM, 0), on = 1;
    struct sockaddr_in foreign = {AF_INET, 0, {htonl(0xc0000201)}, {0}};
    TRY(bind, end, &foreign, sizeof foreign);
    TRY(setsockopt, end, IPPROTO_IP, IP_FREEBIND, &on, sizeof on);
    TRY(bind, end, &foreign, sizeof foreign);
}

CASE(file_is_no_socket) {
    TRY(listen, file_with("file", ""), 1);
    TRY(shutdown, new_pipe().writer, SHUT_WR);
    TRY(sendto, CLOSED, "a", 1, 0, NULL, 0);
}

CASE(address_is_cut_to_its_room) {
    int door = new_listener(0), near = new_client();
    char room[32] = "abcdefgh";
    socklen_t size = 4;
    TRY(getpeername, near, room, &size);
    SEE(size);
    SEE_TEXT(room + 4);
    size = sizeof room;
    SEE(CALL(accept, door, room, &size) > 0);
    SEE(size);
}

CASE(address_is_too_short) {
    new_listener(0);
    TRY(bind, socket(AF_INET, SOCK_STREAM, 0), &address, 4);
    TRY(connect, socket(AF_INET, SOCK_STREAM, 0), &address, 4);
}

CASE(accepted_socket_has_its_own_flags) {
    int door = new_listener(SOCK_NONBLOCK | SOCK_CLOEXEC);
    TRY(accept4, door, NULL, NULL, 0);
    for (int flags = 0, i = 0; i < 2; i++, flags = SOCK_NONBLOCK | SOCK_CLOEXEC) {
        new_client();
        poll(&(struct pollfd){door, POLLIN, 0}, 1, 3000);
        int far = CALL(accept4, door, NULL, NULL, flags);
        TRY(fcntl, far, F_GETFL);
        TRY(fcntl, far, F_GETFD);
    }
}

CASE(option_tells_its_size) {
    int end = socket(AF_INET, SOCK_STREAM, 0), values[4] = {1, 7};
    socklen_t size = sizeof values;
    TRY(setsockopt, end, SOL_SOCKET, SO_KEEPALIVE, values, 1);
    TRY(setsockopt, end, SOL_SOCKET, SO_KEEPALIVE, values, 4);
    TRY(getsockopt, end, SOL_SOCKET, SO_KEEPALIVE, values, &size);
    SEE(size);
    SEE(values[1]);
}

CASE(connection_tells_its_state) {
    struct tcp_info info = {0};
    int unsent = 7;
    new_listener(0);
    int near = new_client();
    TRY(getsockopt, near, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    SEE(info.tcpi_state);
    TRY(ioctl, near, TIOCOUTQ, &unsent);
    SEE(unsent);
}

CASE(send_after_shutdown_raises_sigpipe) {
    new_listener(0);
    int near = new_client();
    TRY(shutdown, near, SHUT_WR);
    TRY(sendto, near, "a", 1, MSG_NOSIGNAL, NULL, 0);
    SEE(end_of(CHILD(CALL(write, near, "a", 1))));
}

CASE(datagram_tells_its_whole_size) {
    int end = bound_socket(SOCK_DGRAM);
    char text[4] = "";
    struct iovec part = {"abc", 3}, room = {text, 2};
    struct msghdr sent = {&address, sizeof address, &part, 1, NULL, 0, 0};
    struct msghdr got = {.msg_iov = &room, .msg_iovlen = 1};
    TRY(sendmsg, end, &sent, 0);
    TRY(recvfrom, end, text, 1, MSG_PEEK | MSG_TRUNC, NULL, NULL);
    TRY(recvmsg, end, &got, 0);
    SEE(got.msg_flags);
    SEE_TEXT(text);
}

CASE(headers_of_packets_are_not_told) {
    int end = bound_socket(SOCK_STREAM), is_on = 1;
    TRY(getsockopt, end, IPPROTO_IP, IP_RECVTTL, &is_on, &(socklen_t){sizeof is_on});
    SEE(is_on);
    TRY(setsockopt, end, IPPROTO_IP, IP_RECVTTL, &is_on, sizeof is_on);
}

CASE(ipv6_traffic_class_is_not_reported) {
    int end = socket(AF_INET6, SOCK_STREAM, 0), is_on = end >= 0;
    if (end >= 0) { /* the host may lack IPv6 */
        getsockopt(end, IPPROTO_IPV6, IPV6_RECVTCLASS, &is_on, &(socklen_t){sizeof is_on});
    }
    SEE(is_on);
    SEE(end < 0 ? 0 : CALL(setsockopt, end, IPPROTO_IPV6, IPV6_RECVTCLASS, &is_on, sizeof is_on));
}

CASE(several_datagrams_at_once) {
    int end = bound_socket(SOCK_DGRAM);
    char text[2] = "a";
    struct iovec part = {text, 1};
    struct mmsghdr one = {{&address, sizeof address, &part, 1, NULL, 0, 0}, 0};
    struct mmsghdr two[] = {one, one};
    TRY(sendmmsg, end, two, 2, 0);
    TRY(recvmmsg, end, two, 2, 0, NULL);
}

CASE(signal_interrupts_a_socket) {
    int door = new_listener(0), near = new_client();
    accept(door, NULL, NULL);
    keep_interrupting(0);
    TRY(accept, door, NULL, NULL);
    TRY(recvfrom, near, &(char){0}, 1, 0, NULL, NULL);
}

CASE(socket_with_a_timeout_is_not_restarted) {
    new_listener(0);
    int near = new_client();
    setsockopt(near, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){3, 0}, sizeof(struct timeval));
    keep_interrupting(SA_RESTART);
    TRY(read, near, &(char){0}, 1);
}

CASE(interrupted_send_tells_its_part) {
    int ends[2];
    TRY(socketpair, AF_UNIX, SOCK_STREAM, 0, ends);
    keep_interrupting(SA_RESTART);
    long sent = CALL(write, ends[0], map_pages(2048, MAP_PRIVATE), 2048 * PAGE);
    SEE(sent > 0 && sent < 2048 * PAGE);
}

CASE(child_shares_a_listener) {
    int door = new_listener(0);
    CHILD(CALL(write, accept(door, NULL, NULL), "a", 1));
    close(door);
    int near = new_client();
    TRY(read, near, &(char){0}, 1);
    TRY(read, near, &(char){0}, 1);
}

CASE(interfaces_have_the_loopback_address) {
    struct ifaddrs *each;
    SEE(getifaddrs(&each));
    for (; each; each = each->ifa_next) {
        struct sockaddr_in *own = (void *)each->ifa_addr;
        if (own && own->sin_family == AF_INET && own->sin_addr.s_addr == htonl(INADDR_LOOPBACK)) {
            SEE_TEXT(each->ifa_name);
        }
    }
}

typedef union {
    struct cmsghdr head;
    char bytes[CMSG_SPACE(sizeof(int))];
} OneFile;

/* Send the writer of a new pipe, and close it here; return the reader. */
static int send_a_pipe(int end) {
    Pipe ends = new_pipe();
    OneFile file = {{CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS}};
    struct msghdr sent = {NULL, 0, &(struct iovec){"a", 1}, 1, &file, sizeof file, 0};
    memcpy(CMSG_DATA(&file.head), &ends.writer, sizeof(int));
    TRY(sendmsg, end, &sent, 0);
    close(ends.writer);
    fcntl(ends.reader, F_SETFL, O_NONBLOCK);
    return ends.reader;
}

CASE(passed_file_ends_a_read) {
    int ends[2], writer;
    char text[9];
    OneFile file;
    struct msghdr got = {NULL, 0, &(struct iovec){text, 9}, 1, &file, sizeof file, 0};
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    int reader = send_a_pipe(ends[0]);
    CALL(write, ends[0], "b", 1);
    TRY(read, reader, text, 1);
    TRY(recvmsg, ends[1], &got, MSG_CMSG_CLOEXEC);
    SEE(got.msg_controllen);
    memcpy(&writer, CMSG_DATA(&file.head), sizeof writer);
    TRY(fcntl, writer, F_GETFD);
    TRY(close, writer);
    TRY(read, reader, text, 1);
}

CASE(passed_file_that_is_not_taken_is_closed) {
    int ends[2];
    char byte;
    struct msghdr got = {.msg_iov = &(struct iovec){&byte, 1}, .msg_iovlen = 1};
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    int first = send_a_pipe(ends[0]), second = send_a_pipe(ends[0]);
    TRY(recvmsg, ends[1], &got, 0);
    SEE(got.msg_flags);
    TRY(read, first, &byte, 1);
    close(ends[1]);
    TRY(read, second, &byte, 1);
}

"""TCP connections that are made: their data, their ends and their readiness."""

import fcntl
import os
import select
import socket
import struct
import termios
from socket import MSG_DONTWAIT, MSG_PEEK, MSG_WAITALL, SHUT_RD, SHUT_RDWR, SHUT_WR, SOL_SOCKET

from seeing import (
    LONG_S,
    MOMENT_S,
    case,
    error_of,
    events,
    fill,
    later,
    named,
    opened,
    settle,
    tried,
)

_BRIEFLY = struct.pack("ll", 0, 20_000)


def _reset(end):
    end.setsockopt(SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    end.close()
    settle()


@case
def addresses_agree(near, far):
    yield near.getsockname() == far.getpeername(), near.getpeername() == far.getsockname()


@case
def writes_have_no_borders(near, far):
    yield far.send(b"ab"), far.send(b""), far.send(b"cde")
    yield near.recv(1), near.recv(4, MSG_WAITALL)


@case
def nothing_to_read(near, far):
    yield tried(near.recv, 1, MSG_DONTWAIT), near.recv(0)
    near.settimeout(MOMENT_S)
    yield tried(near.recv, 1)
    near.setblocking(False)
    yield tried(near.recv, 1), tried(os.read, near.fileno(), 1)


@case
def peek_leaves_the_data(near, far):
    far.send(b"abc")
    yield near.recv(1, MSG_PEEK), near.recv(3, MSG_PEEK | MSG_WAITALL), near.recv(3, MSG_WAITALL)


@case
def wait_for_all(near, far):
    far.send(b"a")
    sender = later(far.send, b"b")
    yield near.recv(2, MSG_WAITALL)
    sender.join()
    far.send(b"c")
    later(far.close)
    yield near.recv(2, MSG_WAITALL)


@case
def peek_waits_for_all(near, far):
    far.send(b"a")
    later(far.send, b"b")
    yield near.recv(2, MSG_PEEK | MSG_WAITALL)


@case
def recvmsg_waits_for_all(near, far):
    far.send(b"a")
    later(far.send, b"b")
    yield near.recvmsg(2, 0, MSG_WAITALL)


@case
def scatter_and_gather(near, far):
    yield near.sendmsg([b"a", b"", b"bc"]), os.writev(near.fileno(), [b"d", b"e"])
    yield far.recv(5, MSG_WAITALL)
    far.send(b"vwxyz")
    settle()
    parts = [bytearray(1), bytearray(0), bytearray(2)]
    yield near.recvmsg_into(parts)[0], parts
    yield os.readv(near.fileno(), parts), parts


@case
def stream_has_no_sender(near, far):
    far.send(b"a")
    yield near.recvfrom(1)


@case
def count_of_unread_bytes(near, far):
    far.send(b"abc")
    near.recv(1)
    settle()
    yield struct.unpack("i", fcntl.ioctl(near, termios.FIONREAD, bytes(4)))


@case
def file_is_sent(near, far):
    file = opened(b"abcdef")
    yield os.sendfile(near.fileno(), file, 1, 2), os.sendfile(near.fileno(), file, None, 1)
    yield os.sendfile(near.fileno(), file, 6, 1), os.lseek(file, 0, os.SEEK_CUR)
    yield far.recv(3, MSG_WAITALL)


@case
def megabyte_arrives_in_order(near, far):
    data = bytes(range(251)) * 4200
    sender = later(near.sendall, data)
    yield far.recv(len(data), MSG_WAITALL) == data
    sender.join()


@case
def blocking_send_takes_all(near, far):
    reader = later(far.recv, 600_000, MSG_WAITALL)
    yield near.send(bytes(600_000))
    reader.join()


@case
def send_takes_only_a_part(near, far):
    near.setblocking(False)
    yield 0 < near.send(bytes(32 << 20)) < 32 << 20


@case
def sendall_to_a_peer_that_never_reads(near, far):
    near.settimeout(MOMENT_S)
    yield tried(near.sendall, bytes(32 << 20))


@case
def room_returns_when_the_peer_reads(near, far):
    near.setblocking(False)
    size = fill(near.send)
    with select.epoll() as poll:
        poll.register(near, select.EPOLLOUT | select.EPOLLET)
        yield len(far.recv(size, MSG_WAITALL)) == size
        yield [named(found) for _, found in poll.poll(LONG_S)], near.send(b"x")


@case
def reset_wakes_a_blocked_sender(near, far):
    later(far.close)
    yield tried(near.sendall, bytes(32 << 20)) in ("ECONNRESET", "EPIPE")


@case
def receive_timeout_by_option(near, far):
    near.setsockopt(SOL_SOCKET, socket.SO_RCVTIMEO, _BRIEFLY)
    yield tried(near.recv, 1)
    yield near.getsockopt(SOL_SOCKET, socket.SO_RCVTIMEO, 16) == _BRIEFLY


@case
def send_timeout_by_option(near, far):
    near.setsockopt(SOL_SOCKET, socket.SO_SNDTIMEO, _BRIEFLY)
    yield fill(near.send) > 0


@case
def data_before_the_end(near, far):
    far.send(b"ab")
    far.close()
    settle()
    yield events(near), near.recv(9), near.recv(9), near.recv(9), events(near)


@case
def send_to_a_closed_peer(near, far):
    far.close()
    settle()
    yield tried(near.send, b"a")
    settle()
    yield events(near), tried(near.send, b"b"), tried(near.recv, 1)


@case
def close_with_unread_data_resets(near, far):
    near.send(b"ab")
    far.recv(1)
    settle()
    far.close()
    yield tried(near.recv, 1), tried(near.recv, 1), tried(near.send, b"x")


@case
def own_close_with_unread_data_resets(near, far):
    far.send(b"a")
    near.recv(1, MSG_PEEK)
    near.close()
    yield tried(far.recv, 1)


@case
def linger_of_zero_resets(near, far):
    _reset(far)
    yield events(near), tried(near.send, b"x"), tried(near.send, b"x"), events(near)


@case
def error_is_taken_once(near, far):
    _reset(far)
    yield [near.getsockopt(SOL_SOCKET, socket.SO_ERROR) for _ in range(2)], tried(near.recv, 1)
    yield error_of(near.getpeername), tried(near.shutdown, SHUT_RDWR)


@case
def data_before_a_reset(near, far):
    far.send(b"ab")
    settle()
    _reset(far)
    yield tried(near.recv, 9), tried(near.recv, 9), tried(near.recv, 9)


@case
def answer_after_half_close(near, far):
    near.send(b"a")
    near.shutdown(SHUT_WR)
    yield far.recv(2, MSG_WAITALL), tried(near.send, b"b"), events(near)
    yield far.send(b"c"), near.recv(1)
    far.shutdown(SHUT_WR)
    yield near.recv(1), events(near)


@case
def shutdown_for_reading(near, far):
    near.shutdown(SHUT_RD)
    yield near.recv(1), events(near), near.send(b"a"), far.recv(1)


@case
def second_shutdown(near, far):
    yield [tried(near.shutdown, how) for how in (SHUT_WR, SHUT_WR, SHUT_RDWR)]


@case
def shutdown_in_an_unknown_way(near, far):
    yield tried(near.shutdown, 7)


@case
def shutdown_wakes_a_reader(near, far):
    later(near.shutdown, SHUT_RDWR)
    yield near.recv(1)


@case
def use_after_own_close(near, far):
    near.close()
    yield tried(near.recv, 1), tried(near.send, b"a"), tried(near.getsockname), near.fileno()


@case
def duplicate_keeps_it_open(near, far):
    twin = near.dup()
    near.close()
    yield twin.send(b"a"), far.recv(1), tried(far.recv, 1, MSG_DONTWAIT)
    twin.close()
    yield far.recv(1)


@case
def connected_socket_does_nothing_else(near, far):
    yield tried(near.connect, near.getpeername()), tried(near.listen), error_of(near.accept)


@case
def edge_for_each_arrival(near, far):
    poll = select.epoll()
    poll.register(near, select.EPOLLIN | select.EPOLLRDHUP | select.EPOLLET)
    for act in (lambda: far.send(b"a"), lambda: far.send(b"b"), far.close):
        act()
        yield [named(found) for _, found in poll.poll(LONG_S)], poll.poll(0)


@case
def urgent_data(near, far):
    near.send(b"ab", socket.MSG_OOB)
    settle()
    yield tried(far.recv, 1, socket.MSG_OOB), far.recv(9)


@case
def refused_where_the_listener_was(near, far):
    blocking, eager = socket.socket(), socket.socket()
    eager.setblocking(False)
    yield tried(blocking.connect, far.getsockname()), tried(eager.connect, far.getsockname())
    select.select([], [eager], [], LONG_S)
    yield events(eager), [eager.getsockopt(SOL_SOCKET, socket.SO_ERROR) for _ in range(2)]


@case
def least_size_for_readiness(near, far):
    near.setsockopt(SOL_SOCKET, socket.SO_RCVLOWAT, 2)
    far.send(b"a")
    settle()
    yield events(near)


@case
def least_size_for_a_read(near, far):
    near.setsockopt(SOL_SOCKET, socket.SO_RCVLOWAT, 3)
    far.send(b"ab")
    settle()
    yield near.recv(1), near.recv(9, socket.MSG_DONTWAIT | socket.MSG_PEEK)
    later(far.send, b"cde")
    yield near.recv(9)

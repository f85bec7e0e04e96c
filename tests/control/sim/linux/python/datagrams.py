"""UDP, and sockets of the family Unix."""

import os
import socket
import stat
import struct
from socket import AF_UNIX, MSG_DONTWAIT, SOCK_DGRAM, SOCK_SEQPACKET

from seeing import (
    HERE,
    LONG_S,
    bound,
    case,
    content,
    error_of,
    events,
    fill,
    later,
    opened,
    settle,
    tried,
)


def _udp():
    end = bound(SOCK_DGRAM)
    end.settimeout(LONG_S)
    return end


def _unix_listener(name):
    door = socket.socket(AF_UNIX)
    door.bind(name)
    door.listen()
    return door


@case
def udp_keeps_borders():
    one, other = _udp(), _udp()
    for data in (b"abc", b"", b"de"):
        one.sendto(data, other.getsockname())
        settle()
    yield other.recv(2), other.recv(9), other.recv(9, socket.MSG_PEEK), events(other)
    yield other.recvfrom(9) == (b"de", one.getsockname()), events(other)


@case
def udp_by_messages():
    one, other = _udp(), _udp()
    yield one.sendmsg([b"a", b"bc"], [], 0, other.getsockname())
    yield other.recvmsg(2)[:3]


@case
def udp_too_large():
    one, other = _udp(), _udp()
    yield [tried(one.sendto, bytes(size), other.getsockname()) for size in (65_507, 65_508)]
    yield len(other.recv(70_000))


@case
def udp_without_a_peer():
    end = socket.socket(type=SOCK_DGRAM)
    yield tried(end.send, b"a"), tried(end.getpeername), tried(end.listen)
    yield tried(end.recv, 1, MSG_DONTWAIT)


@case
def udp_answers_an_unbound_sender():
    one, other = socket.socket(type=SOCK_DGRAM), _udp()
    one.sendto(b"a", other.getsockname())
    sender = other.recvfrom(1)[1]
    yield sender[0], one.getsockname()[0], other.sendto(b"b", sender), one.recv(1)


@case
def udp_connect_chooses_an_address():
    end, other = socket.socket(type=SOCK_DGRAM), _udp()
    end.connect(other.getsockname())
    yield end.getsockname()[0], end.getpeername() == other.getsockname()


@case
def udp_connect_ignores_others():
    one, other, third = _udp(), _udp(), _udp()
    one.connect(other.getsockname())
    third.sendto(b"a", one.getsockname())
    settle()
    other.sendto(b"b", one.getsockname())
    yield one.recv(1)


@case
def udp_to_a_closed_port():
    one, other = _udp(), _udp()
    with _udp() as gone:
        address = gone.getsockname()
    one.connect(address)
    yield one.send(b"a"), other.sendto(b"a", address), tried(one.recv, 1), events(other)


@case
def udp_port_is_taken():
    with bound(SOCK_DGRAM) as first:
        address = first.getsockname()
        yield tried(socket.socket(type=SOCK_DGRAM).bind, address)
    yield tried(socket.socket(type=SOCK_DGRAM).bind, address)


@case
def udp_on_all_addresses():
    one, other = _udp(), bound(SOCK_DGRAM, "")
    one.sendto(b"a", (HERE, other.getsockname()[1]))
    yield other.recv(1)


@case
def unix_pair_half_closed():
    near, far = socket.socketpair()
    near.shutdown(socket.SHUT_WR)
    yield far.recv(1), far.send(b"a"), near.recv(1), tried(near.send, b"b"), events(far)


@case
def unix_pair_closed():
    near, far = socket.socketpair()
    yield near.getsockname(), near.getpeername(), near.family
    far.close()
    yield events(near), near.recv(1), tried(near.send, b"a")


@case
def unix_pair_closed_with_unread_data():
    near, far = socket.socketpair()
    near.send(b"a")
    far.close()
    yield tried(near.recv, 1), tried(near.recv, 1)


@case
def unix_pair_fills_up():
    near, far = socket.socketpair()
    near.setblocking(False)
    size = fill(near.send)
    yield events(near), len(far.recv(size, socket.MSG_WAITALL)) == size, events(near)


@case
def unix_pair_keeps_borders():
    for kind in (SOCK_DGRAM, SOCK_SEQPACKET):
        near, far = socket.socketpair(type=kind)
        yield near.send(b"ab"), near.send(b"c"), far.recv(9), tried(far.recv, 9, MSG_DONTWAIT)


@case
def unix_listener():
    door, near = _unix_listener("door"), socket.socket(AF_UNIX)
    near.connect("door")
    far, address = door.accept()
    yield near.send(b"a"), far.recv(1), stat.S_ISSOCK(os.stat("door").st_mode)
    yield address, door.getsockname(), near.getpeername(), far.getsockname()


@case
def unix_listener_by_another_path():
    with _unix_listener("door"):
        yield tried(socket.socket(AF_UNIX).connect, os.path.abspath("door"))
        os.unlink("door")
        yield tried(socket.socket(AF_UNIX).connect, "door")


@case
def unix_name_outlives_its_listener():
    yield tried(socket.socket(AF_UNIX).connect, "door"), error_of(_unix_listener, "no/door")
    _unix_listener("door").close()
    yield tried(socket.socket(AF_UNIX).connect, "door"), error_of(_unix_listener, "door")
    os.unlink("door")
    yield error_of(_unix_listener, "door")


@case
def unix_abstract_name():
    name = f"\0labrys-{os.urandom(8).hex()}"
    with _unix_listener(name):
        yield tried(socket.socket(AF_UNIX).connect, name), error_of(_unix_listener, name)
    yield tried(socket.socket(AF_UNIX).connect, name), os.listdir()


@case
def unix_datagrams_by_name():
    one, other = socket.socket(AF_UNIX, SOCK_DGRAM), socket.socket(AF_UNIX, SOCK_DGRAM)
    other.bind("other")
    yield one.sendto(b"a", "other"), other.recv(9), tried(one.sendto, b"a", "missing")


@case
def unix_peer_has_a_pid():
    near, _far = socket.socketpair()
    pid, user, _ = struct.unpack("iii", near.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    yield pid == os.getpid(), user == os.getuid()


@case
def unix_passes_a_file():
    near, far = socket.socketpair()
    socket.send_fds(near, [b"a"], [opened()])
    data, files, *_ = socket.recv_fds(far, 1, 1)
    yield data, [os.write(file, b"b") for file in files], content()


@case
def small_buffer_drops_datagrams():
    end = bound(socket.SOCK_DGRAM)
    end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    for _ in range(2):
        for _ in range(40):
            end.sendto(bytes(1000), end.getsockname())
        settle()
        taken = iter(lambda: tried(end.recv, 1000, socket.MSG_DONTWAIT), "EAGAIN")
        yield 2 < len(list(taken)) < 12


@case
def ipv6_datagrams():
    both, four = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM), bound(socket.SOCK_DGRAM)
    both.bind(("::", 0))
    four.sendto(b"a", (HERE, both.getsockname()[1]))
    data, sender = both.recvfrom(9)
    yield data, sender[0], both.sendto(b"b", sender), four.recvfrom(9)[1][0]
    yield both.sendto(b"c", ("::1", both.getsockname()[1])), both.recvfrom(9)[1][0]


@case
def unix_full_backlog():
    door, clients = socket.socket(socket.AF_UNIX), [socket.socket(socket.AF_UNIX) for _ in range(3)]
    door.bind("door")
    door.listen(1)
    for end in clients:
        end.setblocking(False)
        yield tried(end.connect, "door")
    clients[-1].setblocking(True)
    later(door.accept)
    yield tried(clients[-1].connect, "door")

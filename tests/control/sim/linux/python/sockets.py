"""Addresses, listeners and options of TCP sockets, and names of hosts."""

import errno
import os
import select
import socket
import stat
import struct
from socket import AF_INET6, IPPROTO_TCP, SO_ERROR, SO_REUSEADDR, SOL_SOCKET

from seeing import (
    HERE,
    LONG_S,
    MOMENT_S,
    bound,
    case,
    error_of,
    events,
    fill,
    later,
    listener,
    pair,
    settle,
    tried,
)


def _connecting(address):
    end = socket.socket()
    end.setblocking(False)
    began = errno.errorcode.get(end.connect_ex(address))
    select.select([], [end], [], LONG_S)
    return end, began


@case
def port_is_free_after_close():
    for make in (bound, listener):
        with make() as first:
            address = first.getsockname()
        yield error_of(socket.create_server, address)


@case
def port_of_a_listener_is_taken():
    door = listener()
    port = door.getsockname()[1]
    yield [error_of(socket.create_server, (host, port)) for host in (HERE, "", "127.0.0.2")]


@case
def listener_on_all_addresses_takes_each():
    door = listener("")
    yield error_of(socket.create_server, (HERE, door.getsockname()[1]))


@case
def bound_port_is_taken():
    first = bound()
    yield tried(socket.socket().bind, first.getsockname())


@case
def reused_address_has_one_listener():
    first, second = socket.socket(), socket.socket()
    for end in (first, second):
        end.setsockopt(SOL_SOCKET, SO_REUSEADDR, 1)
    first.bind((HERE, 0))
    yield tried(second.bind, first.getsockname()), tried(first.listen), tried(second.listen)


@case
def reused_port_has_two_listeners():
    first = socket.create_server((HERE, 0), reuse_port=True)
    yield error_of(socket.create_server, first.getsockname(), reuse_port=True)
    yield error_of(socket.create_server, first.getsockname())


@case
def restart_beside_an_open_connection():
    with listener() as door:
        address = door.getsockname()
        near, (far, _) = socket.create_connection(address), door.accept()
    yield error_of(socket.create_server, address), near.send(b"a"), far.recv(1)


@case
def restart_without_reuse_of_the_address():
    with bound() as door:
        door.listen()
        address = door.getsockname()
        near = socket.create_connection(address)
        door.accept()[0].close()
    yield near.recv(1), near.close(), tried(socket.socket().bind, address)


def _served(*, reuses):
    """Return the address of a listener that has closed, and both ends of its connection."""
    with socket.socket() as door:
        door.setsockopt(SOL_SOCKET, SO_REUSEADDR, reuses)
        door.bind((HERE, 0))
        door.listen()
        return door.getsockname(), socket.create_connection(door.getsockname()), door.accept()[0]


@case
def both_lives_must_reuse_the_address():
    for reuses in (False, True):
        address, near, far = _served(reuses=reuses)
        yield tried(socket.socket().bind, address)
        yield far.close(), near.recv(1), near.close(), settle()
        yield [tried(socket.socket().bind, (host, address[1])) for host in (HERE, "", "127.0.0.2")]
        yield error_of(socket.create_server, address)


@case
def who_closes_second_keeps_no_port():
    address, near, far = _served(reuses=False)
    yield near.close(), far.recv(1), far.close(), settle(), tried(socket.socket().bind, address)


@case
def reset_keeps_no_port():
    address, near, far = _served(reuses=False)
    yield near.send(b"a"), settle(), far.close(), settle(), tried(socket.socket().bind, address)


@case
def tcp_and_udp_have_their_own_ports():
    door = listener("127.0.0.3")
    yield tried(socket.socket(type=socket.SOCK_DGRAM).bind, door.getsockname())


@case
def each_address_has_its_listener():
    first = listener()
    port = first.getsockname()[1]
    yield error_of(socket.create_connection, ("127.0.0.2", port))
    second = socket.create_server(("127.0.0.2", port))
    near = socket.create_connection(("127.0.0.2", port))
    yield second.accept()[0].getsockname()[0], near.getpeername()[0], events(first)


@case
def second_bind():
    yield tried(bound().bind, (HERE, 0))


@case
def bind_to_a_foreign_address():
    yield tried(socket.socket().bind, ("192.0.2.1", 0))


@case
def listen_without_bind():
    door = socket.socket()
    yield door.getsockname(), door.listen(), door.listen()
    yield door.getsockname()[0], door.getsockname()[1] > 0


@case
def client_binds_first():
    door, near = listener(), bound(host="127.0.0.2")
    address = near.getsockname()
    near.connect(door.getsockname())
    yield door.accept()[1] == address == near.getsockname()


@case
def chosen_ports_differ():
    ends = [bound() for _ in range(40)]
    ports = {end.getsockname()[1] for end in ends}
    yield len(ports), all(1024 <= port < 65536 for port in ports)


@case
def chosen_ports_are_used_again():
    highest = 0
    for _ in range(34_000):
        with bound() as end:
            highest = max(highest, end.getsockname()[1])
    yield highest < 65536


@case
def ipv6_beside_ipv4():
    door = listener("")
    yield error_of(socket.create_server, ("::", door.getsockname()[1]), family=AF_INET6)


@case
def ipv6_loopback():
    door = socket.create_server(("::1", 0), family=AF_INET6)
    near = socket.create_connection(door.getsockname()[:2])
    yield door.accept()[1][0], near.getpeername()[::2]


@case
def ipv6_listener_takes_ipv4():
    door = socket.create_server(("::", 0), family=AF_INET6, dualstack_ipv6=True)
    near = socket.create_connection((HERE, door.getsockname()[1]))
    yield door.accept()[1][0], near.getpeername()[0]


@case
def ipv6_only_listener():
    door = socket.create_server(("::", 0), family=AF_INET6)
    port = door.getsockname()[1]
    yield [error_of(socket.create_connection, (host, port)) for host in (HERE, "::1")]


@case
def ipv6_client_reaches_ipv4():
    door, near = listener(), socket.socket(AF_INET6)
    yield near.getsockname(), near.connect((f"::ffff:{HERE}", door.getsockname()[1]))
    yield door.accept()[1][0], near.getsockname()[0], near.getpeername()[0]


@case
def ipv6_listener_on_both_takes_the_port():
    door = socket.create_server(("::", 0), family=AF_INET6, dualstack_ipv6=True)
    yield error_of(socket.create_server, (HERE, door.getsockname()[1]))
    yield tried(door.setsockopt, socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)


@case
def new_socket_is_not_connected():
    end = socket.socket()
    yield events(end), tried(end.getpeername), tried(end.send, b"a"), tried(end.recv, 1)
    yield error_of(end.accept), tried(end.shutdown, socket.SHUT_RDWR)


@case
def listener_is_not_connected():
    door = listener()
    yield events(door), tried(door.getpeername), tried(door.send, b"a"), tried(door.recv, 1)


@case
def refused():
    closed, end = bound(), socket.socket()
    yield tried(end.connect, closed.getsockname()), tried(end.getpeername)
    closed.listen()
    yield tried(end.connect, closed.getsockname())


@case
def refused_without_blocking():
    closed = bound()
    end, began = _connecting(closed.getsockname())
    yield began, events(end), [end.getsockopt(SOL_SOCKET, SO_ERROR) for _ in range(2)]


@case
def connected_without_blocking():
    door = listener()
    end, began = _connecting(door.getsockname())
    yield began, events(end), end.getsockopt(SOL_SOCKET, SO_ERROR)
    yield [tried(end.connect, door.getsockname()) for _ in range(2)]


@case
def accept_without_a_client():
    door = listener()
    door.setsockopt(SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 20_000))
    yield error_of(door.accept)
    for timeout_s in (MOMENT_S, 0):
        door.settimeout(timeout_s)
        yield error_of(door.accept)


@case
def clients_are_accepted_in_order():
    door, clients = listener(), []
    for word in (b"a", b"b", b"c"):
        clients.append(socket.create_connection(door.getsockname()))
        clients[-1].send(word)
        settle()
    yield events(door), [door.accept()[0].recv(1) for _ in clients], events(door)


@case
def client_leaves_before_accept():
    door = listener()
    with socket.create_connection(door.getsockname()) as near:
        near.send(b"a")
    settle()
    far = door.accept()[0]
    yield far.recv(9), far.recv(9)


@case
def listener_closes_before_accept():
    with listener() as door:
        near = socket.create_connection(door.getsockname())
        settle()
    yield tried(near.recv, 1)


@case
def shutdown_wakes_accept():
    door = listener()
    address = door.getsockname()
    later(door.shutdown, socket.SHUT_RDWR)
    yield error_of(door.accept), error_of(socket.create_connection, address)


@case
def full_backlog_lets_clients_wait():
    door = socket.create_server((HERE, 0), backlog=1)
    clients = [socket.socket() for _ in range(6)]
    for end in clients:
        end.setblocking(False)
        end.connect_ex(door.getsockname())
    settle()
    yield [events(end) for end in clients]


@case
def client_gets_in_once_the_backlog_has_room():
    door = socket.create_server((HERE, 0), backlog=0)
    with socket.create_connection(door.getsockname()):
        settle()
        later(door.accept)
        yield error_of(socket.create_connection, door.getsockname(), LONG_S)


@case
def flags_of_a_new_socket():
    end = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    yield end.getblocking(), os.get_blocking(end.fileno()), end.get_inheritable()
    yield stat.S_ISSOCK(os.fstat(end.fileno()).st_mode)


@case
def socket_describes_itself():
    names = (socket.SO_TYPE, socket.SO_DOMAIN, socket.SO_PROTOCOL, socket.SO_ACCEPTCONN)
    for end in (socket.socket(), listener(), bound(socket.SOCK_DGRAM), socket.socketpair()[0]):
        yield [end.getsockopt(SOL_SOCKET, name) for name in names]


@case
def options_are_kept():
    end = socket.socket()
    for level, name, value in (
        (SOL_SOCKET, SO_REUSEADDR, 5),
        (SOL_SOCKET, socket.SO_KEEPALIVE, 1),
        (IPPROTO_TCP, socket.TCP_NODELAY, 1),
        (socket.IPPROTO_IP, socket.IP_TOS, 16),
        (IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 9000),
    ):
        before = end.getsockopt(level, name)
        end.setsockopt(level, name, value)
        yield before, end.getsockopt(level, name)


@case
def times_of_keepalive_and_linger_are_kept():
    end = socket.socket()
    for name in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT):
        end.setsockopt(IPPROTO_TCP, name, 7)
        yield end.getsockopt(IPPROTO_TCP, name)
    end.setsockopt(SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 3))
    yield struct.unpack("ii", end.getsockopt(SOL_SOCKET, socket.SO_LINGER, 8))


@case
def options_are_inherited():
    door = listener()
    door.setsockopt(IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with socket.create_connection(door.getsockname()):
        yield door.accept()[0].getsockopt(IPPROTO_TCP, socket.TCP_NODELAY)


@case
def sizes_of_buffers():
    end = pair()[0]
    for name in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        yield end.getsockopt(SOL_SOCKET, name) > 0
        end.setsockopt(SOL_SOCKET, name, 50_000)
        yield end.getsockopt(SOL_SOCKET, name) >= 50_000


@case
def buffers_decide_how_much_is_taken():
    for size in (4096, 200_000):
        door, near = listener(), socket.socket()
        door.setsockopt(SOL_SOCKET, socket.SO_RCVBUF, size)
        near.setsockopt(SOL_SOCKET, socket.SO_SNDBUF, size)
        near.connect(door.getsockname())
        far = door.accept()[0]
        near.setblocking(False)
        settle()
        taken = fill(near.send)
        yield taken < 40_000, taken > 300_000, far.getsockopt(SOL_SOCKET, socket.SO_RCVBUF)


@case
def small_buffers_carry_everything(near, far):
    data = bytes(range(251)) * 200
    near.setsockopt(SOL_SOCKET, socket.SO_SNDBUF, 1)
    far.setsockopt(SOL_SOCKET, socket.SO_RCVBUF, 8000)
    settle()
    later(near.sendall, data)
    yield far.recv(len(data), socket.MSG_WAITALL) == data
    yield near.getsockopt(SOL_SOCKET, socket.SO_SNDBUF)


@case
def unknown_option():
    end = socket.socket()
    yield tried(end.setsockopt, SOL_SOCKET, 999, 1), tried(end.getsockopt, SOL_SOCKET, 999)


@case
def wrong_options():
    yield tried(socket.socket().setsockopt, IPPROTO_TCP, socket.TCP_KEEPIDLE, 0)
    yield tried(socket.socketpair()[0].setsockopt, IPPROTO_TCP, socket.TCP_NODELAY, 1)


@case
def socket_from_its_number():
    near, far = pair()
    again = socket.socket(fileno=near.detach())
    yield again.family, again.type, again.send(b"a"), far.recv(1)
    yield error_of(socket.socket, fileno=os.pipe()[0])


@case
def names_of_hosts():
    yield socket.gethostbyname("localhost"), socket.gethostname() == os.uname().nodename
    yield socket.getaddrinfo(HERE, 80, type=socket.SOCK_STREAM)
    yield socket.getaddrinfo(None, 80, socket.AF_INET, socket.SOCK_DGRAM, 0, socket.AI_PASSIVE)
    yield socket.getnameinfo((HERE, 80), socket.NI_NUMERICHOST | socket.NI_NUMERICSERV)


@case
def loopback_is_an_interface():
    yield socket.if_nameindex()[0], tried(socket.if_nametoindex, "lo")

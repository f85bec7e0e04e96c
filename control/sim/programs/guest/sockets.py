"""Sockets of the simulated network. Implements the module `_socket`, below `socket`.

There is no socket of the file system.
"""

import _socket as real
import errno
import sys
from collections.abc import Iterable
from types import ModuleType
from typing import Any, Final

from labrys.control.sim.programs.guest import kernel, ports, transfer
from labrys.control.sim.programs.guest import options as _options
from labrys.control.sim.programs.guest.addresses import (
    EVERYWHERE,
    EVERYWHERE_6,
    Host,
    address_of,
    getaddrinfo,
    is_loopback,
    resolved,
    route,
    shown,
)
from labrys.control.sim.programs.guest.clock import facts
from labrys.control.sim.programs.guest.endpoints import (
    Endpoint,
    fail,
    files,
    free_port,
    inheritable,
)
from labrys.control.sim.programs.guest.escapes import refuse

Address = tuple[Any, ...]

_INTERFACES: Final = {1: "lo", 2: "eth0"}
_FLAGS: Final = real.SOCK_NONBLOCK | real.SOCK_CLOEXEC

_default_timeout: float | None = None


class Socket:
    """Implements `_socket.socket`."""

    # `socket.socket` has properties `family` and `type` on top of these.
    __slots__ = ("_family", "_file", "_timeout", "_type", "proto")

    def __init__(
        self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None
    ) -> None:
        type = int(real.SOCK_STREAM if type == -1 else type)
        if fileno is None:
            family, kind = int(real.AF_INET if family == -1 else family), type & ~_FLAGS
            is_internet = family in (real.AF_INET, real.AF_INET6)
            if not is_internet or kind not in (real.SOCK_STREAM, real.SOCK_DGRAM):
                refuse(
                    "opens a Unix domain socket, or another socket that is neither TCP nor UDP"
                )()
            end = Endpoint(takes_datagrams=kind == real.SOCK_DGRAM)
            if end.takes_datagrams:
                end.take_linux_buffers()
            end.family, fileno = family, end.add_file()
        elif fileno not in files:
            refuse("creates a socket from a real file descriptor")()
        elif files[fileno].pipe is not None:
            fail(errno.ENOTSOCK)
        self._file = fileno
        self._family = self._end.family
        self._type = real.SOCK_DGRAM if self._end.takes_datagrams else real.SOCK_STREAM
        self.proto = max(proto, 0)
        self._timeout = 0.0 if type & real.SOCK_NONBLOCK else _default_timeout
        if self._timeout is not None:
            self._end.is_blocking = False

    @property
    def _end(self) -> Endpoint:
        return files.get(self._file) or fail(errno.EBADF)

    # ---- settings: for these methods, and those below, see `socket.socket` ---------------------

    @property
    def family(self) -> int:
        return self._family

    @property
    def type(self) -> int:
        return self._type

    @property
    def timeout(self) -> float | None:
        return self._timeout

    def fileno(self) -> int:
        return self._file

    def settimeout(self, timeout: float | None) -> None:
        if timeout is not None and timeout < 0:
            raise ValueError("Timeout value out of range")
        self._timeout = None if timeout is None else float(timeout)
        self._end.is_blocking = timeout is None

    def gettimeout(self) -> float | None:
        return self._timeout

    def setblocking(self, flag: bool) -> None:
        Socket.settimeout(self, None if flag else 0.0)

    def getblocking(self) -> bool:
        return self._timeout != 0.0

    def setsockopt(self, level: int, option: int, value: Any, size: int | None = None) -> None:
        end, key = self._end, (int(level), int(option))
        if key == _options.MULTICAST:
            refuse("joins a multicast group")()
        self._check_option(*key)
        if (key == _options.ONLY_6 and end.local[1]) or not _options.put(end.options, key, value):
            fail(errno.EINVAL)
        if key in _options.OF_TIMEOUTS or key in (_options.SEND_BUFFER, _options.RECEIVE_BUFFER):
            end.apply_options()

    def getsockopt(self, level: int, option: int, size: int | None = None) -> int | bytes:
        end = self._end
        if level == real.SOL_SOCKET:
            protocol = real.IPPROTO_UDP if end.takes_datagrams else real.IPPROTO_TCP
            about = {
                real.SO_ERROR: end.error,
                real.SO_TYPE: self._type,
                real.SO_DOMAIN: self._family,
                real.SO_PROTOCOL: 0 if end.twin is not None else protocol,
                real.SO_ACCEPTCONN: int(end.state == "listening"),
            }
            if option == real.SO_ERROR:
                end.error = 0
            if option in about:
                return about[option] if size is None else about[option].to_bytes(4, sys.byteorder)
        self._check_option(level, option)
        known: int | bytes = _options.get(end.options, (level, option), size)
        return known

    def _check_option(self, level: int, option: int) -> None:
        if level != real.SOL_SOCKET and self._family == real.AF_UNIX:
            fail(errno.EOPNOTSUPP)
        if (level == real.IPPROTO_TCP and self._type != real.SOCK_STREAM) or (
            level == real.IPPROTO_IPV6 and self._family != real.AF_INET6
        ):
            fail(errno.ENOPROTOOPT)
        if (level, option) not in _options.KNOWN:
            refuse(f"uses the socket option {option:d} of level {level:d}")()

    def getsockname(self) -> Any:
        return shown(self._end.local, self._family)

    def getpeername(self) -> Any:
        end = self._end
        if end.peer is None or end.state == "connecting":
            fail(errno.ENOTCONN)
        return shown(end.peer, self._family)

    # ---- connections --------------------------------------------------------------------------

    def bind(self, address: Address) -> None:
        ports.bind(self._end, *resolved(address, self._family))

    def listen(self, backlog: int = 128) -> None:
        ports.listen(self._end, max(int(backlog), 0))

    def _accept(self) -> tuple[int, Address]:
        end = self._end
        if end.takes_datagrams:
            fail(errno.EOPNOTSUPP)
        transfer.wait(
            end,
            lambda: end.inbox or end.state != "listening",
            self._timeout,
            _options.RECEIVE_TIMEOUT,
        )
        if end.state != "listening":
            fail(errno.EINVAL)
        made: Endpoint = end.inbox.popleft()
        kernel.requests.append(("accept", end.link))
        return made.add_file(), shown(made.caller, self._family)

    def connect(self, address: Address) -> None:
        error = self._connect(address)
        if error:
            fail(error)

    def connect_ex(self, address: Address) -> int:
        try:
            return self._connect(address)
        except TimeoutError:
            return errno.EAGAIN

    def _connect(self, address: Address) -> int:
        end = self._end
        host, port = resolved(address, self._family)
        here, target = route(host)
        if (
            end.local[0] not in (EVERYWHERE, EVERYWHERE_6)
            and end.peer is None
            and end.state == "new"
        ):
            here = end.local[0]
        if is_loopback(here) and not is_loopback(target) and target != Host.address:
            return errno.EINVAL
        if end.takes_datagrams:
            if end.link is None:
                ports.bind(end, EVERYWHERE, 0)
            end.local, end.peer = (here, end.local[1]), (target, port)
            return 0
        if end.state == "open" and end.is_in_progress:
            end.is_in_progress = False
            return 0
        if end.state in ("open", "listening", "connecting"):
            return errno.EALREADY if end.state == "connecting" else errno.EISCONN
        if not end.error:
            end.hang_up()
            end.local, end.peer = (here, end.local[1] or free_port()), (target, port)
            end.state, end.is_at_end, end.is_shut = "connecting", False, False
            kernel.requests.append(("connect", end.connect_to_labrys(), *end.peer, end.local[1]))
        try:
            transfer.wait(
                end, lambda: end.state != "connecting", self._timeout, _options.SEND_TIMEOUT
            )
        except BlockingIOError:
            end.is_in_progress = True
            return errno.EINPROGRESS
        error, end.error = end.error, 0
        return error

    def shutdown(self, how: int) -> None:
        end = self._end
        if how not in (real.SHUT_RD, real.SHUT_WR, real.SHUT_RDWR):
            fail(errno.EINVAL)
        reads, writes = how != real.SHUT_WR, how != real.SHUT_RD
        if end.state == "listening":
            if reads:
                end.hang_up()
                end.state = "new"
                end.changed()
            return
        if end.state == "open" or end.takes_datagrams:
            if end.twin is not None:
                end.twin.is_at_end |= writes
                end.twin.is_shut |= reads
                end.twin.changed()
            elif writes and not end.is_shut:
                kernel.requests.append(("end", end.link))
            end.is_at_end |= reads
            end.is_shut |= writes
            end.changed()
        if end.peer is None or end.state == "connecting":
            fail(errno.ENOTCONN)

    def detach(self) -> int:
        file, self._file = self._file, -1
        return file

    def close(self) -> None:
        close_file(self.detach())

    def __del__(self) -> None:
        if getattr(self, "_file", -1) >= 0:
            self.close()

    # ---- data ---------------------------------------------------------------------------------

    def recv(self, size: int, flags: int = 0) -> bytes:
        return transfer.read(self._end, size, self._timeout, flags)

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Address | None]:
        data, _, _, sender = Socket.recvmsg(self, size, 0, flags)
        return data, sender

    def recv_into(self, buffer: Any, size: int = 0, flags: int = 0) -> int:
        return self.recvfrom_into(buffer, size, flags)[0]

    def recvfrom_into(
        self, buffer: Any, size: int = 0, flags: int = 0
    ) -> tuple[int, Address | None]:
        with memoryview(buffer).cast("B") as view:
            data, sender = self.recvfrom(size or len(view), flags)
            view[: len(data)] = data
        return len(data), sender

    def recvmsg(
        self, size: int, ancillary: int = 0, flags: int = 0
    ) -> tuple[bytes, list[Any], int, Address | None]:
        end = self._end
        if not end.takes_datagrams:
            return transfer.read(end, size, self._timeout, flags), [], 0, None
        data, sender = transfer.read_datagram(end, self._timeout, flags)
        return data[:size], [], real.MSG_TRUNC * (len(data) > size), shown(sender, self._family)

    def recvmsg_into(
        self, buffers: Iterable[Any], ancillary: int = 0, flags: int = 0
    ) -> tuple[int, list[Any], int, Address | None]:
        views = [memoryview(buffer).cast("B") for buffer in buffers]
        data, _, told, sender = self.recvmsg(sum(map(len, views)), ancillary, flags)
        return transfer.scatter(data, views), [], told, sender

    def send(self, data: Any, flags: int = 0) -> int:
        return transfer.write(self._end, data, self._timeout, flags)

    def sendall(self, data: Any, flags: int = 0) -> None:
        left, timeout, began_ns = transfer.as_bytes(data), self._timeout, facts.mono_ns
        while left := left[transfer.write(self._end, left, timeout, flags) :]:
            if self._timeout:  # it is for the whole call
                timeout = max(self._timeout - (facts.mono_ns - began_ns) / 1e9, 1e-9)

    def sendmsg(self, buffers: Iterable[Any], *more: Any) -> int:
        return self._send_message(b"".join(buffers), *more)

    def _send_message(
        self, data: bytes, ancillary: Iterable[Any] = (), flags: int = 0, to: Address | None = None
    ) -> int:
        if list(ancillary):
            refuse("sends files or other ancillary data on a socket")()
        return self.send(data, flags) if to is None else self.sendto(data, flags, to)

    def sendto(self, data: Any, *flags_and_address: Any) -> int:
        *flags, address = flags_and_address
        if not self._end.takes_datagrams:
            return self.send(data, *flags)
        to = resolved(address, self._family)
        return transfer.write_datagram(self._end, transfer.as_bytes(data), to)


def socketpair(*kind: int) -> tuple[Socket, Socket]:
    """See `socket.socketpair`."""
    type = kind[1] if kind[1:] else real.SOCK_STREAM
    if type & ~_FLAGS != real.SOCK_STREAM:
        refuse("opens a datagram socket pair")()
    one, other = (Socket(type=type, fileno=end.add_file()) for end in twins())
    return one, other


def twins() -> tuple[Endpoint, Endpoint]:
    """Return two endpoints that are connected within this process."""
    one, other = Endpoint(), Endpoint()
    for mine, its in ((one, other), (other, one)):
        mine.twin, mine.state, mine.peer, mine.family = its, "open", its.local, real.AF_UNIX
        mine.take_linux_buffers()
    return one, other


def close_file(file: int) -> None:
    """Close a simulated file."""
    end = files.pop(file, None)
    if end is None:
        return
    inheritable.discard(file)
    for poll in [poll for poll, number in end.polls if number == file]:
        if poll.watches_open_files and end.uses > 1:
            refuse("closes a socket or pipe that epoll watches, while a duplicate is open")()
        poll.forget(file, end)
    end.uses -= 1
    if not end.uses:
        end.close()


def _index_of_interface(name: str) -> int:
    return next((at for at, known in _INTERFACES.items() if known == name), 0) or fail(errno.ENODEV)


def _set_default_timeout(timeout: float | None) -> None:
    global _default_timeout
    _default_timeout = timeout


def install() -> None:
    """Replace `_socket`."""
    fake: Any = ModuleType("_socket")
    for name, value in vars(real).items():
        if not name.startswith("__"):
            setattr(fake, name, value)
    fake.socket = fake.SocketType = Socket
    fake.socketpair, fake.close = socketpair, close_file
    fake.dup = lambda file: files[file].add_file()
    fake.getaddrinfo = getaddrinfo
    fake.gethostbyname = address_of
    fake.gethostbyaddr = fake.gethostbyname_ex = lambda name: (
        name,
        [],
        [address_of(name, real.AF_UNSPEC)],
    )
    fake.getnameinfo = lambda address, flags: (address[0], str(address[1]))
    fake.gethostname = lambda: Host.name
    fake.if_nameindex = lambda: list(_INTERFACES.items())
    fake.if_indextoname = lambda index: _INTERFACES.get(index) or fail(errno.ENXIO)
    fake.if_nametoindex = _index_of_interface
    fake.getdefaulttimeout = lambda: _default_timeout
    fake.setdefaulttimeout = _set_default_timeout
    sys.modules["_socket"] = fake

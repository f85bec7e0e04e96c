"""The ends of simulated connections in this process, and what labrys reports about them."""

import errno
import os
from _socket import AF_INET
from collections import deque
from select import EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP
from typing import TYPE_CHECKING, Any, Final, NoReturn

from labrys.control.sim.programs.guest import kernel
from labrys.control.sim.programs.guest import options as _options
from labrys.control.sim.programs.guest.threads import Wait

if TYPE_CHECKING:
    from labrys.control.sim.programs.guest.polls import Epoll

_FIRST_FILE: Final = 1000
"""Simulated files have larger numbers than real ones."""
_FREE_PORTS: Final = range(40_001, 61_000)
_PIPE_BYTES: Final = 64 << 10
ATOMIC_BYTES: Final = 4096
"""A write to a pipe up to this size is never partial."""

files: dict[int, "Endpoint"] = {}
"""The simulated files, by number. Several may be one endpoint, after `dup`."""
inheritable: set[int] = set()
"""Those without FD_CLOEXEC."""
_by_link: dict[int, "Endpoint"] = {}
"""The endpoints that labrys knows, by the number of the connection in this process."""
bound: dict[int, list["Endpoint"]] = {}
"""By port: who has bound it."""
_links = 0
_ports = 0


class Endpoint:
    """What a socket or the end of a pipe reads from and writes to."""

    def __init__(self, *, takes_datagrams: bool = False) -> None:
        self.takes_datagrams = takes_datagrams
        self.uses = 0
        """How many files it is."""
        self.inbox: deque[Any] = deque()
        """What has come: bytes, or datagrams with their senders, or accepted connections."""
        self.is_at_end = False
        """Whether nothing more will come."""
        self.error = 0
        self.state = "new"
        """new, listening, connecting, open or closed."""
        self.options: dict[tuple[int, int], Any] = {}
        """By level and number; see `_options`."""
        self.local: tuple[str, int] = ("0.0.0.0", 0)
        self.peer: tuple[str, int] | None = None
        self.link: int | None = None
        """The number by which labrys knows it."""
        self.twin: Endpoint | None = None
        """The other end, if both are in this process and labrys does not know them."""
        self.waits: list[Wait] = []
        self.polls: dict[tuple[Epoll, int], None] = {}
        """Who wants to know when it changes, and by which number it knows it."""
        self.family: int = AF_INET
        self.pipe: int | None = None
        """For the end of a pipe: O_RDONLY or O_WRONLY."""
        self.caller = self.local
        """Who has connected to it; unlike `peer` it outlasts a reset."""
        self.is_blocking = True
        self.is_in_progress = False
        """Whether the next `connect` tells the outcome of the one before."""
        self.is_shut = False
        """Whether nothing more can be written."""
        self._send_bytes = self._receive_bytes = _options.BUFFER_BYTES
        """The sizes of its buffers."""
        self._unread_bytes = 0
        """Of what it has written, less what its peer's buffer holds more than is usual."""
        self.datagram_bytes = 0
        """The size of the datagrams in its inbox."""
        self._untold_bytes = 0
        """What it has read since it last made room."""

    def take_linux_buffers(self) -> None:
        """Give it the buffers of a socket that is not for TCP."""
        for key in (_options.SEND_BUFFER, _options.RECEIVE_BUFFER):
            self.options[key] = _options.LINUX_BUFFER_BYTES
        self.apply_options()

    def connect_to_labrys(self) -> int:
        """Return the number by which labrys will know it."""
        global _links
        _links += 1
        self.link = 2 * _links + 1  # labrys itself chooses even ones, for accepted connections
        _by_link[self.link] = self
        return self.link

    def add_file(self) -> int:
        """Return a new file that is this endpoint."""
        number = _FIRST_FILE
        while number in files:
            number += 1
        files[number] = self
        self.uses += 1
        return number

    def changed(self) -> None:
        """Let everybody look who waits for it."""
        for poll, number in self.polls:
            poll.look_at(number)
        if self.waits:
            waits, self.waits = self.waits, []
            for wait in waits:
                wait.end()

    def has_news(self) -> bool:
        """Whether a read returns at once."""
        return bool(self.inbox or self.is_at_end or self.error)

    def has_all(self, size: int) -> bool:
        """Whether a read returns so many bytes, or as many as will ever come."""
        return self.is_at_end or bool(self.error) or sum(map(len, self.inbox)) >= size

    def events(self) -> int:
        """Return what `epoll` would report."""
        found = EPOLLIN if self.inbox else 0
        if self.pipe == os.O_RDONLY:
            return found | (EPOLLHUP if self.is_at_end else 0)
        if self.pipe == os.O_WRONLY:
            return (EPOLLOUT if self.room() >= ATOMIC_BYTES else 0) | EPOLLERR * self.is_shut
        if self.state in ("listening", "connecting"):
            return found
        if self.is_shut or self.room() > 0:
            found |= EPOLLOUT
        if self.is_at_end:
            found |= EPOLLIN | EPOLLRDHUP | EPOLLHUP * self.is_shut
        if self.state == "new" and not self.takes_datagrams:
            found |= EPOLLHUP
        return found | (EPOLLERR if self.error else 0)

    def raise_error(self) -> None:
        """Raise the error of the connection, once."""
        if self.error:
            error, self.error = self.error, 0
            fail(error)

    def close(self) -> None:
        """Close it, after its last file."""
        if self in bound.get(self.local[1], ()):
            bound[self.local[1]].remove(self)
            if not bound[self.local[1]]:
                del bound[self.local[1]]
        if self.twin is not None:
            if self.inbox and self.pipe is None:
                self.twin.error = errno.ECONNRESET
            self.twin.is_at_end = self.twin.is_shut = True
            self.twin.changed()
        self.hang_up()
        self.state = "closed"

    def hang_up(self, *, resets: bool = False) -> None:
        """Let labrys forget it. Data or connections that nobody has taken cause a reset."""
        if self.state == "listening":
            while self.inbox:
                self.inbox.popleft().hang_up(resets=True)
        if self.link is not None:
            resets = resets or bool(self.inbox) or _options.resets_at_close(self.options)
            is_reset = resets and self.state == "open"
            kernel.requests.append(("reset" if is_reset else "close", self.link))
            _by_link.pop(self.link, None)
            self.link = None

    def takes_writes(self) -> bool:
        return self.state == "open" and not self.is_shut

    def room(self) -> int:
        if self.twin is None:
            return self._send_bytes + _options.BUFFER_BYTES - self._unread_bytes
        return (self._send_bytes if self.pipe is None else _PIPE_BYTES) - self._unread_bytes

    def put(self, data: memoryview) -> int:
        """Send as much as there is room for; return how much."""
        part = bytes(data[: max(self.room(), 0)])
        self._unread_bytes += len(part)
        if part and self.twin is None:
            kernel.requests.append(("send", self.link, part))
        elif part and self.twin is not None:
            self.twin.inbox.append(part)
            self.twin.changed()
        return len(part)

    def take(self, size: int) -> bytes:
        """Remove at most so many bytes from the inbox, and make room for the sender."""
        data: bytes = self.inbox.popleft()
        while self.inbox and len(data) < size:
            data += self.inbox.popleft()
        if len(data) > size:
            self.inbox.appendleft(data[size:])
            data = data[:size]
        self._untold_bytes += len(data)
        if self.twin is not None:
            self.twin._make_room(len(data))
        elif 2 * self._untold_bytes >= self._receive_bytes:
            self._tell_consumed()
        return data

    def _tell_consumed(self) -> None:
        kernel.requests.append(("consumed", self.link, self._untold_bytes))
        self._untold_bytes = 0

    def _make_room(self, size: int) -> None:
        was_full = self.room() < ATOMIC_BYTES
        self._unread_bytes -= size
        if was_full:
            self.changed()

    def apply_options(self) -> None:
        """Let its options have their effect, after they have changed or it has connected."""
        options, is_linked = self.options, self.state == "open" and self.twin is None
        if is_linked and not _options.OF_TIMEOUTS.isdisjoint(options):
            kernel.requests.append(("set_timeouts", self.link, *_options.timeouts(options)))
        if _options.SEND_BUFFER in options or _options.RECEIVE_BUFFER in options:
            self._send_bytes = _options.get(options, _options.SEND_BUFFER)
            self._receive_bytes = _options.get(options, _options.RECEIVE_BUFFER)
            if is_linked:
                self._tell_consumed()
                sizes = self._send_bytes, self._receive_bytes
                kernel.requests.append(("set_buffers", self.link, *sizes))
            self.changed()


def free_port() -> int:
    """Return a port for a socket that asked for none."""
    global _ports
    for _ in _FREE_PORTS:
        port = _FREE_PORTS[_ports % len(_FREE_PORTS)]
        _ports += 1
        if port not in bound:
            return port
    fail(errno.EADDRINUSE)


def fail(error: int) -> NoReturn:
    """Raise OSError by its number."""
    raise OSError(error, os.strerror(error))


# ---- events --------------------------------------------------------------------------------------


def _has_connected(link: int, error: int) -> None:
    if error:
        _has_broken(link, error)
    elif link in _by_link:
        end = _by_link[link]
        end.state = "open"
        end.apply_options()
        end.changed()


def _has_accepted(listener: int, link: int, host: str, peer: tuple[str, int]) -> None:
    if listener not in _by_link:
        kernel.requests.append(("reset", link))
        return
    end = _by_link[listener]
    made, peer = Endpoint(), _exact(peer, takes_datagrams=False)
    made.state, made.link, made.peer, made.local = "open", link, peer, (host, end.local[1])
    made.family, made.caller, made.options = end.family, peer, dict(end.options)
    made.apply_options()
    _by_link[link] = made
    end.inbox.append(made)
    end.changed()


def _has_received(link: int, data: Any) -> None:
    end = _by_link.get(link)
    if end is None:
        return
    if end.takes_datagrams:
        data = data[0], _exact(data[1], takes_datagrams=True)
        if end.peer not in (None, data[1]) or end.datagram_bytes > end._receive_bytes:
            return
        end.datagram_bytes += len(data[0])
    end.inbox.append(data)
    end.changed()


def _exact(sender: tuple[str, int], *, takes_datagrams: bool) -> tuple[str, int]:
    """Return the address to which a sender is bound: labrys tells all of 127/8 as 127.0.0.1."""
    for end in bound.get(sender[1], ()) if sender[0] == "127.0.0.1" else ():
        if end.takes_datagrams == takes_datagrams and end.local[0].startswith("127."):
            return end.local
    return sender


def _has_room(link: int, size: int) -> None:
    if link in _by_link:
        _by_link[link]._make_room(size)


def _has_ended(link: int) -> None:
    if link in _by_link:
        _by_link[link].is_at_end = True
        _by_link[link].changed()


def _has_broken(link: int, error: int) -> None:
    end = _by_link.get(link)
    if end is None:
        return
    end.error = errno.EPIPE if end.is_at_end and error == errno.ECONNRESET else error
    if not end.takes_datagrams:
        end.state, end.peer = "closed", None
        end.is_at_end = end.is_shut = True
    end.changed()


kernel.handlers |= {
    "connected": _has_connected,
    "accepted": _has_accepted,
    "received": _has_received,
    "room": _has_room,
    "ended": _has_ended,
    "broken": _has_broken,
}

"""Reading and writing on endpoints, and how long that waits.

`timeout` is always that of a socket in Python: with one, each call waits until the endpoint is
ready, and then does not block.
"""

import _socket as real
import errno
import os
from collections.abc import Callable, Iterable
from typing import Any, Final

from labrys.control.sim.programs.guest import kernel, ports
from labrys.control.sim.programs.guest import options as _options
from labrys.control.sim.programs.guest.addresses import EVERYWHERE, is_loopback, route
from labrys.control.sim.programs.guest.clock import facts
from labrys.control.sim.programs.guest.endpoints import ATOMIC_BYTES, Endpoint, fail
from labrys.control.sim.programs.guest.escapes import refuse
from labrys.control.sim.programs.guest.threads import Wait, pause, polled_in_vain

_DATAGRAM_BYTES_MAX: Final = 65_507
_AT_ONCE_BYTES: Final = 256 << 10
"""The most that a write takes which must not block."""
_WHOLE_BYTES: Final = 16 << 10
"""The buffer with which Linux begins a connection; it grows. A larger write may be partial."""


def wait(
    end: Endpoint,
    is_ready: Callable[[], object],
    timeout: float | None,
    option: tuple[int, int],
    flags: int = 0,
) -> None:
    """Wait as long as the endpoint's settings allow; raises TimeoutError or EAGAIN."""
    if is_ready():
        return
    if not timeout and not _blocks(end, timeout, flags):
        polled_in_vain()
        fail(errno.EAGAIN)
    limit_s = timeout or _options.wait_s(end.options, option)
    until_ns = None if limit_s is None else facts.mono_ns + limit_s * 1e9
    while not is_ready():
        end.waits.append(waiting := Wait())
        if not pause(waiting, None if until_ns is None else (until_ns - facts.mono_ns) / 1e9):
            end.waits = [each for each in end.waits if each is not waiting]
            if timeout:
                raise TimeoutError("timed out")
            fail(errno.EAGAIN)


def read(end: Endpoint, size: int, timeout: float | None = None, flags: int = 0) -> bytes:
    """Return at most so many bytes, or the next datagram."""
    if size < 0:
        raise ValueError("negative buffersize in recv")
    if not size:
        return b""
    if end.takes_datagrams:
        return read_datagram(end, timeout, flags)[0][:size]
    _check(end, flags, os.O_WRONLY)
    if end.state in ("new", "listening"):
        fail(errno.ENOTCONN)
    wait(end, end.has_news, timeout, _options.RECEIVE_TIMEOUT, flags)
    if not end.inbox:
        if end.error != errno.EPIPE:  # that is for writers: the peer has closed in order
            end.raise_error()
        return b""
    wants_all = flags & real.MSG_WAITALL and _blocks(end, timeout, flags)
    if flags & real.MSG_PEEK:
        if wants_all:
            _wait_for_more(end, lambda: end.has_all(size), _options.RECEIVE_TIMEOUT)
        return b"".join(end.inbox)[:size]
    data = end.take(size)
    while wants_all and len(data) < size:
        _wait_for_more(end, end.has_news, _options.RECEIVE_TIMEOUT)
        if not end.inbox:
            break
        data += end.take(size - len(data))
    return data


def write(end: Endpoint, buffer: Any, timeout: float | None = None, flags: int = 0) -> int:
    """Write as many bytes as there is room for, or all if the endpoint blocks; return how many."""
    blocks = _blocks(end, timeout, flags)
    data = as_bytes(buffer, None if blocks else _AT_ONCE_BYTES)
    if end.takes_datagrams:
        return write_datagram(end, data, end.peer or fail(errno.EDESTADDRREQ))
    _check(end, flags, os.O_RDONLY)
    least = len(data) if end.pipe is not None and len(data) <= ATOMIC_BYTES else 1

    def is_ready() -> bool:
        return end.state != "connecting" and (not end.takes_writes() or end.room() >= least)

    wait(end, is_ready, timeout, _options.SEND_TIMEOUT, flags)
    if not end.takes_writes():
        end.raise_error()
        fail(errno.EPIPE)
    if not blocks:
        return end.put(data[: _part(end, len(data))])
    written = end.put(data)
    while written < len(data):
        if not _wait_for_more(end, is_ready, _options.SEND_TIMEOUT) or not end.takes_writes():
            break
        written += end.put(data[written:])
    return written


def read_datagram(
    end: Endpoint, timeout: float | None, flags: int
) -> tuple[bytes, tuple[str, int]]:
    """Return the next datagram and its sender."""
    wait(end, end.has_news, timeout, _options.RECEIVE_TIMEOUT, flags)
    end.raise_error()
    if not end.inbox:  # after a shutdown
        return b"", (EVERYWHERE, 0)
    found: tuple[bytes, tuple[str, int]] = end.inbox[0]
    if not flags & real.MSG_PEEK:
        end.datagram_bytes -= len(end.inbox.popleft()[0])
    return found


def write_datagram(end: Endpoint, data: memoryview, to: tuple[str, int]) -> int:
    """Send a datagram; return its size."""
    if len(data) > _DATAGRAM_BYTES_MAX:
        fail(errno.EMSGSIZE)
    end.raise_error()
    if end.link is None:
        ports.bind(end, EVERYWHERE, 0)
    told = end.link if to == end.peer else None
    kernel.requests.append(
        ("send_datagram", end.local[1], route(to[0])[1], to[1], bytes(data), told)
    )
    return len(data)


def as_bytes(buffer: Any, most: int | None = None) -> memoryview:
    """Return the first bytes of any buffer.

    They are a copy if it can change: a view in a traceback would keep it from being resized.
    """
    view = memoryview(buffer)
    part = view.cast("B")[:most] if view.nbytes else memoryview(b"")
    return part if isinstance(part.obj, bytes) else memoryview(bytes(part))


def scatter(data: bytes, views: Iterable[memoryview]) -> int:
    """Fill buffers one after the other; return with how many bytes."""
    left = data
    for view in views:
        view[: len(left)] = left[: len(view)]
        left = left[len(view) :]
    return len(data)


def _check(end: Endpoint, flags: int, wrong_end: int) -> None:
    if end.pipe == wrong_end:
        fail(errno.EBADF)
    if flags & real.MSG_OOB:
        refuse("uses TCP urgent data")()


def _blocks(end: Endpoint, timeout: float | None, flags: int) -> bool:
    return timeout is None and end.is_blocking and not flags & real.MSG_DONTWAIT


def _wait_for_more(end: Endpoint, is_ready: Callable[[], object], option: tuple[int, int]) -> bool:
    """Wait in a call that has done a part, so that a timeout is no error; False after one."""
    try:
        wait(end, is_ready, None, option)
    except BlockingIOError:
        return False
    return True


def _part(end: Endpoint, size: int) -> int:
    """Return how much of a write to another machine the buffer takes this time, by the seed."""
    if size <= _WHOLE_BYTES or end.twin is not None or is_loopback(end.local[0]):
        return size
    end.changed()  # who waits for an edge takes a partial write for a full buffer
    return min(size, _WHOLE_BYTES + int.from_bytes(os.urandom(4)) % (2 * (size - _WHOLE_BYTES)))

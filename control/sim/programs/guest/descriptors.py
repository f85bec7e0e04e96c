"""Sockets and pipes by number: the functions of `os` and `fcntl` on simulated files."""

import builtins
import errno
import fcntl
import io
import os
import posix
import stat
import struct
from collections.abc import Callable
from contextlib import suppress
from termios import FIONREAD
from typing import Any, Final

from labrys.control.sim.programs.guest import transfer
from labrys.control.sim.programs.guest.endpoints import fail, files, inheritable
from labrys.control.sim.programs.guest.escapes import refuse
from labrys.control.sim.programs.guest.sockets import close_file, twins

_TAKE_OBJECTS: Final = frozenset({"fcntl", "ioctl", "fsync"})
"""Functions for which an object with `fileno` is a file too."""


def _pipe(flags: int = os.O_CLOEXEC) -> tuple[int, int]:
    reader, writer = twins()
    reader.pipe, writer.pipe = os.O_RDONLY, os.O_WRONLY
    reader.is_blocking = writer.is_blocking = not flags & os.O_NONBLOCK
    ends = reader.add_file(), writer.add_file()
    if not flags & os.O_CLOEXEC:
        inheritable.update(ends)
    return ends


def _read(file: int, size: int) -> bytes:
    return transfer.read(files[file], size)


def _read_into(file: int, buffers: Any) -> int:
    views = [memoryview(buffer).cast("B") for buffer in buffers]
    return transfer.scatter(_read(file, sum(map(len, views))), views)


def _write(file: int, data: Any) -> int:
    return transfer.write(files[file], data)


def _send_file(file: int, source: int, offset: int | None, count: int) -> int:
    data = os.read(source, count) if offset is None else os.pread(source, count, offset)
    return _write(file, data)


def _name_of(raw: Any) -> int:
    """Implements `name` below a buffered file, and notices when two threads meet in that file.

    The second should wait. But its lock sees only one real thread, and raises an error, for whose
    message it asks for the name.
    """
    file: int = -1 if raw.closed else raw.fileno()
    if file in files and files[file].waits:
        refuse("uses one buffered file object, such as sock.makefile(), in two threads at once")()
    return file


class _Raw(io.RawIOBase):
    """What `io.FileIO` is for a real file."""

    name = property(_name_of)

    def __init__(self, file: int, mode: str, *, owns: bool) -> None:
        self._file, self.mode, self._owns = file, mode, owns

    def fileno(self) -> int:
        return self._file

    def readable(self) -> bool:
        return "r" in self.mode or "+" in self.mode

    def writable(self) -> bool:
        return "r" not in self.mode or "+" in self.mode

    def readinto(self, buffer: Any) -> int | None:
        with suppress(BlockingIOError):
            return _read_into(self._file, [buffer])
        return None

    def write(self, data: Any) -> int | None:
        with suppress(BlockingIOError):
            return _write(self._file, data)
        return None

    def close(self) -> None:
        if self._owns and not self.closed:
            close_file(self._file)
        super().close()


def _open(
    file: int, mode: str = "r", buffering: int = -1, *args: Any, closefd: bool = True, **more: Any
) -> Any:
    raw = _Raw(file, mode, owns=closefd)
    if not buffering:
        return raw
    buffered: Any = io.BufferedReader(raw) if raw.readable() else io.BufferedWriter(raw)
    if raw.readable() and raw.writable():
        buffered = io.BufferedRWPair(buffered.detach(), raw)
    if "b" in mode:
        return buffered
    return io.TextIOWrapper(buffered, line_buffering=buffering == 1, **_named(*args, **more))


def _named(
    encoding: str | None = None, errors: str | None = None, newline: str | None = None
) -> dict[str, Any]:
    return {"encoding": encoding, "errors": errors, "newline": newline}


def _describe(file: int) -> os.stat_result:
    kind = stat.S_IFSOCK if files[file].pipe is None else stat.S_IFIFO
    return os.stat_result((kind | 0o600, *[0] * 9))


def _set_blocking(file: int, flag: bool) -> None:
    files[file].is_blocking = bool(flag)


def _set_inheritable(file: int, flag: bool) -> None:
    (inheritable.add if flag else inheritable.discard)(file)


def _control(file: int, what: int, value: int = 0) -> int:
    end = files[file]
    if what == fcntl.F_SETFL:
        _set_blocking(file, not value & os.O_NONBLOCK)
    elif what == fcntl.F_GETFL:
        access = os.O_RDWR if end.pipe is None else end.pipe
        return access | (0 if end.is_blocking else os.O_NONBLOCK)
    elif what == fcntl.F_SETFD:
        _set_inheritable(file, not value & fcntl.FD_CLOEXEC)
    elif what == fcntl.F_GETFD:
        return 0 if file in inheritable else fcntl.FD_CLOEXEC
    else:
        refuse(f"calls fcntl {what} on a socket or pipe")()
    return 0


def _ask(file: int, what: int, into: Any = 0, mutate: bool = True) -> int | bytes:
    """Implements `fcntl.ioctl`."""
    end = files[file]
    if what != FIONREAD or end.takes_datagrams or end.state == "listening":
        refuse(f"calls ioctl {what:#x} on a socket or pipe")()
    count, view = struct.pack("i", sum(map(len, end.inbox))), memoryview(into).cast("B")
    if view.readonly or not mutate:
        return count + view[len(count) :]
    view[: len(count)] = count
    return 0


class _Either:
    """Calls `simulated` for simulated files, and `real` for others.

    Like a built-in function it does not become a method in a class.
    """

    def __init__(self, real: Callable[..., Any], simulated: Callable[..., Any]) -> None:
        self._real, self._simulated = real, simulated
        self.__name__ = real.__name__

    def __call__(self, *args: Any, **more: Any) -> Any:
        file: Any = args[0] if args else None
        if self.__name__ in _TAKE_OBJECTS and hasattr(file, "fileno"):
            file = file.fileno()
        if isinstance(file, int) and file in files:
            return self._simulated(file, *args[1:], **more)
        return self._real(*args, **more)


def install() -> None:
    """Replace them."""
    import socket  # here, because it imports what has been replaced

    socket.SocketIO.name = property(_name_of)  # type: ignore[assignment, method-assign]
    os.pipe = os.pipe2 = posix.pipe = posix.pipe2 = _pipe
    os.read = _Either(os.read, _read)
    os.readv = _Either(os.readv, _read_into)
    os.write = _Either(os.write, _write)
    os.close = _Either(os.close, close_file)
    os.dup = _Either(os.dup, lambda file: files[file].add_file())
    os.fstat = _Either(os.fstat, _describe)
    os.dup2 = _Either(
        os.dup2, refuse("duplicates a socket or pipe onto the descriptor of another file")
    )
    os.lseek = _Either(os.lseek, lambda *_: fail(errno.ESPIPE))
    for name in ("pread", "pwrite"):
        setattr(os, name, _Either(getattr(os, name), lambda *_: fail(errno.ESPIPE)))
    os.fsync = _Either(os.fsync, lambda *_: fail(errno.EINVAL))
    os.writev = _Either(os.writev, lambda file, data: _write(file, b"".join(data)))
    os.sendfile = _Either(os.sendfile, _send_file)
    builtins.open = io.open = _Either(open, _open)  # os.fdopen uses it
    os.set_blocking = _Either(os.set_blocking, _set_blocking)
    os.get_blocking = _Either(os.get_blocking, lambda file: files[file].is_blocking)
    os.set_inheritable = _Either(os.set_inheritable, _set_inheritable)
    os.get_inheritable = _Either(os.get_inheritable, lambda file: file in inheritable)
    fcntl.fcntl = _Either(fcntl.fcntl, _control)
    fcntl.ioctl = _Either(fcntl.ioctl, _ask)

"""The functions of `os`, `fcntl`, `time` and `signal` that would leave the simulation.

Files on disk are real ones. Simulated files are sockets and pipes; a program may also read and
write them by number.
"""

import builtins
import errno
import fcntl
import io
import os
import posix
import signal
import stat
import sys
import time
from collections.abc import Callable
from types import ModuleType
from typing import Any, Final

from labrys.control.sim.own.guest import kernel, output, threads
from labrys.control.sim.own.guest.endpoints import fail, files
from labrys.control.sim.own.guest.escapes import refuse
from labrys.control.sim.own.guest.sockets import Host, Socket, close_file, socketpair

_DEADLY: Final = frozenset(
    getattr(signal, f"SIG{name}")
    for name in ("HUP", "INT", "QUIT", "ILL", "ABRT", "BUS", "FPE", "KILL", "SEGV", "TERM")
)
"""Signals that end a process which has no handler for them."""
_PID: Final = 100
_CORES: Final = 4

_DISK: Final = os.statvfs_result((4096, 4096, *[1 << 25] * 3, *[1 << 20] * 3, 0, 255))
"""An empty disk of 128 GiB: how much the real one has left differs between runs."""

_not_blocking: set[int] = set()
"""Pipes whose reads do not wait. Sockets know this themselves."""
_wakeup_file = -1
"""Gets the number of each signal; see `signal.set_wakeup_fd`."""


def _pipe(flags: int = 0) -> tuple[int, int]:
    reader, writer = socketpair()
    return reader.detach(), writer.detach()


def _read(file: int, size: int) -> bytes:
    if file in _not_blocking and not files[file].has_news():
        fail(errno.EAGAIN)
    end = Socket(fileno=file)
    try:
        return end.recv(size)
    finally:
        end.detach()


def _write(file: int, data: Any) -> int:
    end = Socket(fileno=file)
    try:
        return end.send(data)
    finally:
        end.detach()


def _send_file(file: int, source: int, offset: int | None, count: int) -> int:
    data = os.read(source, count) if offset is None else os.pread(source, count, offset)
    return _write(file, data)


def _open(
    file: int, mode: str = "r", buffering: int = -1, *args: Any, closefd: bool = True, **more: Any
) -> Any:
    import socket  # here, because it imports what is replaced

    with socket.socket(fileno=file if closefd else files[file].add_file()) as end:  # stays open
        make: Callable[..., Any] = end.makefile
        return make(mode, None if buffering < 0 else buffering, **_named(*args, **more))


def _named(
    encoding: str | None = None, errors: str | None = None, newline: str | None = None
) -> dict[str, str | None]:
    return {"encoding": encoding, "errors": errors, "newline": newline}


def _set_blocking(file: int, flag: bool) -> None:
    (_not_blocking.discard if flag else _not_blocking.add)(file)


def _control(file: int, what: int, value: int = 0) -> int:
    if what == fcntl.F_SETFL:
        _set_blocking(file, not value & os.O_NONBLOCK)
    return 0


def _set_wakeup_file(file: int, **_: object) -> int:
    global _wakeup_file
    before, _wakeup_file = _wakeup_file, file
    return before


def _kill(pid: int, number: int) -> None:
    """Send a signal to this process, as nobody else is there; the real pid 100 is a stranger."""
    if pid not in (0, _PID):
        fail(errno.ESRCH)
    if number in _DEADLY and signal.getsignal(number) in (signal.SIG_DFL, None):
        kernel.end("exit", 128 + number)
    if number:
        signal.raise_signal(number)
        if _wakeup_file >= 0:
            _write(_wakeup_file, bytes([number]))


def _wait_for_signal(*_: object) -> None:
    """Wait for ever: labrys sends no signal that a program can handle."""
    threads.pause(threads.Wait())


def _either(real: Callable[..., Any], simulated: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that calls `simulated` for simulated files, and `real` for others."""

    def call(file: Any, *args: Any, **more: Any) -> Any:
        is_simulated = isinstance(file, int) and file in files
        return (simulated if is_simulated else real)(file, *args, **more)

    return call


def _write_output(real: Callable[..., Any]) -> Callable[..., Any]:
    def call(file: int, data: Any) -> int:
        written: int = output.write(data) if file in (1, 2) else real(file, data)
        return written

    return call


def install() -> None:
    """Replace them."""
    os.pipe = os.pipe2 = posix.pipe = posix.pipe2 = _pipe
    os.read = _either(os.read, _read)
    os.write = _either(_write_output(os.write), _write)
    os.close = _either(os.close, close_file)
    os.dup = _either(os.dup, lambda file: files[file].add_file())
    os.fstat = _either(os.fstat, lambda file: os.stat_result((stat.S_IFSOCK | 0o600, *[0] * 9)))
    os.writev = _either(os.writev, lambda file, data: _write(file, b"".join(data)))
    os.sendfile = _either(os.sendfile, _send_file)
    builtins.open = io.open = _either(open, _open)  # os.fdopen uses it
    os.statvfs = posix.statvfs = lambda path: _DISK
    os.set_blocking = _either(os.set_blocking, _set_blocking)
    os.get_blocking = _either(os.get_blocking, lambda file: file not in _not_blocking)
    os.set_inheritable = _either(os.set_inheritable, lambda file, flag: None)
    os.get_inheritable = _either(os.get_inheritable, lambda file: False)
    fcntl.fcntl = _either(fcntl.fcntl, _control)
    time.sleep = threads.sleep  # type: ignore[assignment]
    signal.set_wakeup_fd = _set_wakeup_file
    signal.pause = signal.sigwait = signal.sigwaitinfo = _wait_for_signal  # type: ignore[assignment]
    signal.sigtimedwait = lambda signals, timeout: threads.sleep(timeout)
    signal.setitimer = signal.alarm = refuse("uses a timer that sends signals")
    os.kill = os.killpg = posix.kill = posix.killpg = _kill
    os.getpid = posix.getpid = os.getpgrp = lambda: _PID
    os.getppid = posix.getppid = lambda: 1
    os.getloadavg = posix.getloadavg = lambda: (0.0, 0.0, 0.0)
    os.cpu_count = os.process_cpu_count = lambda: _CORES  # type: ignore[attr-defined]
    os.sched_getaffinity = lambda pid: set(range(_CORES))
    # What the process has said and sent before it ends like this was on its way already.
    os._exit = posix._exit = lambda status: kernel.end("exit", status)
    os.abort = posix.abort = lambda: kernel.end("exit", 128 + signal.SIGABRT)
    machine = os.uname().machine
    os.uname = posix.uname = lambda: os.uname_result(("Linux", Host.name, "6", "1", machine))
    another = "starts another program"
    for name in ("fork", "forkpty", "posix_spawn", "posix_spawnp", "execv", "execve", "system"):
        for module in (os, posix):
            setattr(module, name, refuse(another))
    import subprocess  # here, because it imports what has been replaced

    subprocess.Popen.__init__ = refuse(another)  # type: ignore[method-assign]
    fake: Any = ModuleType("_posixsubprocess")  # multiprocessing uses it directly
    fake.fork_exec = refuse(another)
    sys.modules["_posixsubprocess"] = fake
    # C code that asks the real machine. Programs fall back to uuid's and asyncio's own.
    sys.modules["_uuid"] = sys.modules["uvloop"] = None  # type: ignore[assignment]

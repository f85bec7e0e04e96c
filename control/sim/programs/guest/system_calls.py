"""The functions of `os`, `fcntl`, `time` and `signal` that would leave the simulation.

Files on disk are real ones. Simulated files are sockets and pipes; see `descriptors`.
"""

import _thread
import errno
import fcntl
import os
import posix
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from types import ModuleType
from typing import Any, Final

from labrys.control.sim.programs.guest import descriptors, kernel, output, threads
from labrys.control.sim.programs.guest.addresses import Host
from labrys.control.sim.programs.guest.endpoints import fail
from labrys.control.sim.programs.guest.escapes import refuse

_DEADLY: Final = frozenset(
    getattr(signal, f"SIG{name}")
    for name in ("HUP", "INT", "QUIT", "ILL", "ABRT", "BUS", "FPE", "KILL", "SEGV", "TERM")
)
"""Signals that end a process which has no handler for them."""
_CORES: Final = 4

_DISK: Final = os.statvfs_result((4096, 4096, *[1 << 25] * 3, *[1 << 20] * 3, 0, 255))
"""An empty disk of 128 GiB: how much the real one has left differs between runs."""

_LOCK_RETRY_S: Final = 0.001

_real_raise, _real_set_handler = signal.raise_signal, signal.signal
_real_interrupt_main = _thread.interrupt_main

_signal_waits: list[threads.Wait] = []
_wakeup_file = -1
"""Gets the number of each signal; see `signal.set_wakeup_fd`."""


def _describe_disk(path: Any) -> os.statvfs_result:
    os.stat(path)  # for its errors
    return _DISK


def _lock(real: Callable[[Any, int], None]) -> Callable[[Any, int], None]:
    """Return a `fcntl.flock` that waits in simulated time."""

    def call(file: Any, how: int) -> None:
        while not how & fcntl.LOCK_NB:
            with suppress(BlockingIOError):
                return real(file, how | fcntl.LOCK_NB)
            threads.sleep(_LOCK_RETRY_S)
        return real(file, how)

    return call


def _set_wakeup_file(file: int, **_: object) -> int:
    global _wakeup_file
    before, _wakeup_file = _wakeup_file, file
    return before


def _kill(pid: int, number: int) -> None:
    """Send a signal to this process, as nobody else is there; the real pid is a stranger's."""
    if pid not in (0, threads.PID):
        fail(errno.ESRCH)
    is_blocked = number in signal.pthread_sigmask(signal.SIG_BLOCK, ())
    if number in _DEADLY and not is_blocked and signal.getsignal(number) in (signal.SIG_DFL, None):
        kernel.end("exit", 128 + number)
    if number:
        if not is_blocked:
            _check_handler_runs_here(number)
        _real_raise(number)
        while _signal_waits:
            _signal_waits.pop().end()
        if _wakeup_file >= 0 and not is_blocked:
            os.write(_wakeup_file, bytes([number]))


def _check_handler_runs_here(number: int) -> None:
    """Python runs a handler in its main thread, which here is the one that sends the signal."""
    if threads.get_ident() != 1 and callable(signal.getsignal(number)):
        refuse("sends a signal to its main thread from another thread")()


def _interrupt_main(number: signal.Signals = signal.SIGINT) -> None:
    _check_handler_runs_here(number)
    _real_interrupt_main(number)


def _set_handler(signalnum: int, handler: Any) -> Any:
    if threads.get_ident() != 1:
        raise ValueError("signal only works in main thread of the main interpreter")
    return _real_set_handler(signalnum, handler)


def _wait_for_signal(timeout_s: float | None = None) -> bool:
    """Wait until the process sends itself one, as nobody else does; False if the time is over."""
    _signal_waits.append(wait := threads.Wait())
    is_in_time = threads.pause(wait, timeout_s)
    if not is_in_time and wait in _signal_waits:
        _signal_waits.remove(wait)
    return is_in_time


def _taking_signal(real: Callable[[Any], Any]) -> Callable[..., Any]:
    """Return a `signal.sigwait` or `sigwaitinfo` that waits in simulated time, with a timeout."""

    def call(signals: Any, timeout_s: float | None = None) -> Any:
        wanted = {*signals}
        while not wanted & signal.sigpending():
            if not _wait_for_signal(timeout_s):
                return None
        return real(wanted)

    return call


def _write_output(real: Callable[..., Any]) -> Callable[..., Any]:
    def call(file: int, data: Any) -> int:
        written: int = output.write(data) if file in (1, 2) else real(file, data)
        return written

    return call


def install() -> None:
    """Replace them."""
    descriptors.install()
    os.write = _write_output(os.write)
    os.statvfs = posix.statvfs = _describe_disk
    fcntl.flock = _lock(fcntl.flock)
    os.mkfifo = os.eventfd = refuse("makes a named pipe or an eventfd")
    signal.pthread_kill = lambda thread, number: _kill(threads.PID, number)
    signal.raise_signal = lambda number: _kill(threads.PID, number)
    signal.signal = _set_handler
    sys.modules["_thread"].interrupt_main = _interrupt_main  # type: ignore[attr-defined]
    time.sleep = threads.sleep  # type: ignore[assignment]
    signal.set_wakeup_fd = _set_wakeup_file
    signal.pause = _wait_for_signal  # type: ignore[assignment]
    signal.sigwait = _taking_signal(signal.sigwait)
    signal.sigwaitinfo = signal.sigtimedwait = _taking_signal(signal.sigwaitinfo)
    signal.setitimer = signal.alarm = refuse("uses a timer that sends signals")
    os.kill = os.killpg = posix.kill = posix.killpg = _kill
    os.getpid = posix.getpid = os.getpgrp = lambda: threads.PID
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

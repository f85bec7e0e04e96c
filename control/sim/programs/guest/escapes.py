"""What would leave the simulation, and is refused: other programs, real sockets and threads.

Python code is stopped at the call. C code does not pass there: the real kernel ends the process at
the system call (seccomp), and `faulthandler` writes down the line in Python that called it. Both
work only because a simulated process never needs such a call itself.
"""

import ctypes
import errno
import faulthandler
import os
import signal
import struct
import sys
from collections.abc import Callable, Iterable, Iterator
from types import FrameType
from typing import Any, Final

from labrys.control.sim.programs.guest import kernel
from labrys.control.sim.programs.guest.clock import facts

_MACHINE: Final = os.uname().machine
_FORBIDDEN: Final = (
    *(41, 42, 49),  # socket, connect, bind
    *(56, 57, 58, 435, 59, 322),  # clone, fork, vfork, clone3, execve, execveat
    *(7, 271, 23, 270, 232, 281, 441),  # poll, ppoll, select, pselect6, epoll_wait and its like
    *(35, 230),  # nanosleep, clock_nanosleep
    *(318, 425),  # getrandom, io_uring_setup
)
"""System calls of x86-64."""
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_ALLOW, _TRAP = 0x7FFF0000, 0x00030000
_FILTER: Final = (
    (_LOAD, 0, 0, 0),  # the number of the system call
    *((_JUMP_IF_EQUAL, len(_FORBIDDEN) - at, 0, call) for at, call in enumerate(_FORBIDDEN)),
    *((_RETURN, 0, 0, _ALLOW), (_RETURN, 0, 0, _TRAP)),
)
_CODE: Final = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *word) for word in _FILTER))
_PROGRAM: Final = struct.pack("HP", len(_FILTER), ctypes.addressof(_CODE))
"""A `sock_fprog`."""
_PR_SET_PDEATHSIG = 1
_PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS, _MODE_FILTER = 22, 38, 2
_CURIOUS: Final = frozenset({"ctypes.util", "platform", "uuid"})
"""Modules that ask other programs about the machine, and do without an answer."""

_prctl = ctypes.CDLL(None).prctl
_said: set[str] = set()


def refuse(what: str) -> Callable[..., Any]:
    """Return a function that ends the process and the run, because it cannot be simulated.

    Before the program itself runs, while modules are imported, it raises an error instead: many
    modules look for programs that they can do without.
    """

    def refused(*_args: object, **_more: object) -> None:
        frames = list(frames_from(sys._getframe(1)))
        is_curious = any(frame.f_globals.get("__name__") in _CURIOUS for frame in frames)
        if facts.kernel < 0 or is_curious:
            raise OSError(errno.ENOSYS, f"{what}: not supported in a simulation")
        kernel.end("escape", what, _lines(frames))

    return refused


def prefer_native(what: str) -> None:
    """Like `refuse`, but without the native kernel labrys lets the program continue."""
    if what not in _said:
        _said.add(what)
        kernel.requests.append(("escape", what, _lines(frames_from(sys._getframe(1)))))


def _lines(frames: Iterable[FrameType]) -> list[tuple[str, int]]:
    return [(frame.f_code.co_filename, frame.f_lineno) for frame in frames]


def frames_from(frame: FrameType | None) -> Iterator[FrameType]:
    """Yield all calls, the innermost first."""
    while frame is not None:
        yield frame
        frame = frame.f_back


def bar(where: str) -> None:
    """Let the real kernel end this process at a forbidden system call; the file `where` gets the
    lines."""
    file = os.open(where, os.O_CREAT | os.O_WRONLY | os.O_TRUNC)
    faulthandler.register(signal.SIGUSR1, file)  # labrys asks where a process hangs
    faulthandler.register(signal.SIGSYS, file, chain=True)
    faulthandler.enable(file, all_threads=False)  # labrys is not the parent, which gets the signal
    _prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)  # it may compute for ever, and labrys be gone
    if _MACHINE == "x86_64":
        _prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
        _prctl(_PR_SET_SECCOMP, _MODE_FILTER, _PROGRAM, 0, 0)

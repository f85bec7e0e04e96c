"""Operations of the disk for which labrys decides how they end, and when.

`guest.c` sees them, also those of C code, and calls `_operate`. So what the program has sent before
leaves before. Other threads run meanwhile only if the call came from `os`: all threads are one real
thread, so a lock of C code, such as SQLite's, would not keep them out.

While a fault waits for an event, each change or flush of the data is reported before it begins.
"""

import ctypes
import os
import sys
from collections.abc import Callable
from typing import Any, Final

from labrys.control.sim.programs.guest import escapes, kernel, stalls, threads
from labrys.control.sim.programs.guest.clock import facts

_HOLD_NO_LOCK: Final = ("fsync", "fdatasync", "write", "writev", "pwrite", "pwritev")
"""Functions of `os` that may flush."""
_VERBS: Final = {b"W": "write", b"F": "flush", b"D": "flush"}
"""By the letters of `guest.c` for operations on an open file."""
_ROOM: Final = {b"z": "resize", b"a": "reserve", b"p": "punch"}
"""By the letters for changes that have happened."""
_NAMINGS: Final = {
    **{"os.rename": "rename", "os.remove": "remove", "os.rmdir": "remove"},
    **{"os.mkdir": "create", "open": "create"},
}
"""By Python's audit events."""
_fstat, _readlink = os.fstat, os.readlink  # `system_calls` replaces them


class State:
    home = ""
    is_node = False
    has_failed = False
    """Whether a flush has failed, so that labrys has to see the bytes of each write."""
    is_faulty = is_watched = was_watched = False
    naming: tuple[str, bytes, bool] | None = None
    """What Python is about to do with a name: verb, path, and whether it truncates."""


_waits: dict[int, threads.Wait] = {}
_answers: dict[int, int] = {}
"""By thread, like `_waits`."""
_in_os: set[int] = set()
"""The threads that are in one of `_HOLD_NO_LOCK`."""


class _LetsOthersRun:
    """A function of `os`; unlike a function in Python it does not become a method in a class."""

    def __init__(self, real: Callable[..., Any]) -> None:
        self._real = real
        self.__name__ = real.__name__

    def __call__(self, *args: Any, **more: Any) -> Any:
        thread = threads.get_ident()
        _in_os.add(thread)
        try:
            return self._real(*args, **more)
        finally:
            _in_os.discard(thread)


def _operate(letter: bytes, file: int, more: int, low: int, high: int) -> int:
    """Return the answer of labrys; see `OwnProcess._on_disk`."""
    if letter == b"T":
        if State.is_node:
            escapes.prefer_native("writes outside its home and its TMPDIR")
        return 0
    if letter in _ROOM:
        kernel.requests.append(("file_room", _fstat(file).st_ino, _ROOM[letter], more, low, high))
        return 0
    if letter == b"C":
        inode = _fstat(file).st_ino
        kernel.requests.append(("file_room", inode, "write", more, low, high))
        kernel.requests.append(("wrote", inode, _path(file)))
        if not State.has_failed:
            return 0
    elif State.is_watched and (operation := _operation(letter, file, more, grows=high > more)):
        _ask("operation", *operation)
    if letter in b"RWNOAZ" and not State.is_faulty:
        return high - low  # a sound disk admits all of it
    answer = _ask("disk", letter.decode(), file, more, low, high)
    if letter in b"FDS" and threads.get_ident() not in _in_os and threads.others_are_due():
        escapes.prefer_native("flushes in C code while another thread could run")
    State.has_failed |= letter in b"FD" and answer < 0
    return answer


def _operation(letter: bytes, file: int, more: int, *, grows: bool) -> tuple[str, bytes] | None:
    """Return verb and path of a change or flush of the data."""
    if letter == b"Z" and not more:  # Otherwise it punches a hole, and the size stays.
        return "truncate", _path(file)
    if letter in b"AZ":
        return ("truncate", _path(file)) if letter == b"A" and grows else None
    if letter == b"W" or (letter in b"FD" and more):
        return _VERBS[letter], _path(file)
    (verb, path, truncates), State.naming = State.naming or ("change", b"a name", False), None
    if letter == b"N":
        return verb, path
    return ("truncate", path) if letter == b"O" and truncates else None


def _path(file: int) -> bytes:
    return _readlink(b"/proc/self/fd/%d" % file)


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if State.is_watched and event in _NAMINGS and not isinstance(args[0], int):
        flags = args[2] if event == "open" else os.O_CREAT
        path = os.path.abspath(os.fsencode(args[0]))
        is_change = flags & (os.O_CREAT | os.O_TRUNC) and path.startswith(facts.data)
        State.naming = (_NAMINGS[event], path, bool(flags & os.O_TRUNC)) if is_change else None


def _watch(files: int, calls: int) -> None:
    if not State.was_watched:
        sys.addaudithook(_audit)  # it cannot be removed, so only a watched process gets it
    State.is_watched, State.was_watched, State.naming = bool(files), True, None
    facts.asks = State.is_faulty or State.is_watched
    if calls:
        stalls.watch(State.home, lambda place: _ask("stalled", place, lets_others_run=True))
    else:
        stalls.unwatch()


def _spoil(is_faulty: int) -> None:
    State.is_faulty = bool(is_faulty)
    facts.asks = State.is_faulty or State.is_watched


def _ask(word: str, *args: Any, lets_others_run: bool = False) -> int:
    """Send a request for this thread, and wait for the event `operated`."""
    thread = threads.get_ident()
    kernel.requests.append((word, thread, *args))
    if lets_others_run or thread in _in_os:
        threads.hand_over()  # a flush does not cover what other threads write next
        if thread not in _answers:
            _waits[thread] = threads.Wait()
            threads.pause(_waits[thread])
    while thread not in _answers:
        threads.handle(kernel.exchange(-1))
    return _answers.pop(thread)


def _has_operated(thread: int, answer: int) -> None:
    _answers[thread] = answer
    if thread in _waits:
        _waits.pop(thread).end()


_callback = ctypes.CFUNCTYPE(ctypes.c_int64, ctypes.c_char, *[ctypes.c_int64] * 4)(_operate)


def begin(wish: dict[str, Any]) -> None:
    """Take the disk of a new process."""
    _spoil(wish["asks"])
    facts.data = wish["data"].encode()
    facts.tells = bool(wish["data"])
    State.home, State.has_failed = wish["home"], wish["tells"]
    State.is_node = wish["is_node"]


def install() -> None:
    """Let `guest.c` and `os` ask labrys."""
    facts.operate = ctypes.cast(_callback, ctypes.c_void_p).value or 0
    kernel.handlers |= {"disk": _spoil, "operated": _has_operated, "watch": _watch}
    for name in _HOLD_NO_LOCK:
        if hasattr(os, name):
            setattr(os, name, _LetsOthersRun(getattr(os, name)))

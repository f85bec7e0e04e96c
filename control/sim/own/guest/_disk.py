"""Operations of the disk for which labrys decides how they end, and when.

`guest.c` sees them, also those of C code, and calls `_operate`. So what the program has sent before
leaves before. Other threads run meanwhile only if the call came from `os`: all threads are one real
thread, so a lock of C code, such as SQLite's, would not keep them out.
"""

import ctypes
import os
from collections.abc import Callable
from typing import Any, Final

from labrys.control.sim.own.guest import escapes, kernel, threads
from labrys.control.sim.own.guest.clock import facts

_HOLD_NO_LOCK: Final = ("fsync", "fdatasync", "write", "writev", "pwrite", "pwritev")
"""Functions of `os` that may flush."""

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


def _operate(letter: bytes, file: int, more: int, at: int) -> int:
    """Return the answer of labrys; see `OwnProcess._on_disk`."""
    thread = threads.get_ident()
    kernel.requests.append(("disk", thread, letter.decode(), file, more, at))
    if thread in _in_os:
        threads._hand_over()  # a flush does not cover what other threads write next
        if thread not in _answers:
            _waits[thread] = threads.Wait()
            threads.pause(_waits[thread])
    while thread not in _answers:
        threads._handle(kernel.exchange(-1))
    if letter in b"FS" and thread not in _in_os and threads.others_are_due():
        escapes.prefer_native("flushes in C code while another thread could run")
    return _answers.pop(thread)


def _has_operated(thread: int, answer: int) -> None:
    _answers[thread] = answer
    if thread in _waits:
        _waits.pop(thread).end()


_callback = ctypes.CFUNCTYPE(ctypes.c_int64, ctypes.c_char, *[ctypes.c_int64] * 3)(_operate)


def install() -> None:
    """Let `guest.c` and `os` ask labrys."""
    facts.operate = ctypes.cast(_callback, ctypes.c_void_p).value or 0
    kernel.handlers["operated"] = _has_operated
    for name in _HOLD_NO_LOCK:
        if hasattr(os, name):
            setattr(os, name, _LetsOthersRun(getattr(os, name)))

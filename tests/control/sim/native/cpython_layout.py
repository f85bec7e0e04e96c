"""Measures a row of `LAYOUTS` in `stacks/cpython.py`: run this file with the interpreter.

It finds each field by looking for a known value in the interpreter's own memory.
"""

import ctypes
import os
import struct
import sys
import threading
from contextlib import suppress
from types import CodeType, FrameType

_TAGS = 0b11
_INTERPRETER_FRAME = 24
"""The offset at which a frame object points to the interpreter's frame."""


def measure() -> dict[str, object]:
    """Return the fields of the layout of this interpreter."""
    return _measure(sys._getframe())


def _measure(caller: FrameType) -> dict[str, object]:
    state = ctypes.PYFUNCTYPE(ctypes.c_size_t)(("PyThreadState_Get", ctypes.pythonapi))()
    mine, callers = (_words(id(f) + _INTERPRETER_FRAME, 1)[0] for f in (sys._getframe(), caller))
    code = caller.f_code
    places = [word - id(code) - CodeType.__basicsize__ for word in _words(callers, 12)]
    marked = code.replace(co_firstlineno=0x12345678, co_qualname="marked")
    return {
        "thread_id": _offset(state, threading.get_ident()),
        "to_frame": _way_to_frame(state),
        "code": _offset(callers, id(code)),
        "previous": _offset(mine, callers),
        "instruction": 8 * next(n for n, at in enumerate(places) if 0 <= at < len(code.co_code)),
        "first_line": ctypes.string_at(id(marked), 128).index(struct.pack("<I", 0x12345678)),
        "file": _offset(id(code), id(code.co_filename)),
        "name": _offset(id(marked), id(marked.co_qualname)),
        "lines": _offset(id(code), id(code.co_linetable)),
        "bytecode": CodeType.__basicsize__,
        "ascii_text": "".__sizeof__() - 1,
        "other_text": (2 * "é").__sizeof__() - 3,
    }


def _words(at: int, count: int) -> tuple[int, ...]:
    return struct.unpack(f"{count}Q", ctypes.string_at(at, 8 * count))


def _offset(at: int, wanted: int) -> int:
    return next(n for n in range(0, 256, 8) if _words(at + n, 1)[0] & ~_TAGS == wanted)


def _way_to_frame(state: int) -> tuple[int, ...]:
    """Return how this thread's state leads to its current frame: directly, or by a `cframe`."""
    # No Python function may be called here, because that would change the current frame.
    here = ctypes.c_size_t.from_address(id(sys._getframe()) + _INTERPRETER_FRAME).value
    with open("/proc/self/mem", "rb", buffering=0) as file:
        for n, word in enumerate(struct.unpack("16Q", os.pread(file.fileno(), 128, state))):
            if word == here:
                return (8 * n,)
            with suppress(OSError, OverflowError, ValueError, struct.error):  # not a cframe
                cframe = struct.unpack("2Q", os.pread(file.fileno(), 16, word))
                return 8 * n, 8 * cframe.index(here)
    raise LookupError("the thread state does not lead to the current frame")


if __name__ == "__main__":
    sys.stdout.write(f"{measure()}\n")

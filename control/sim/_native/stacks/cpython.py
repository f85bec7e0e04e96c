"""The Python frames of a thread, read from the memory of its interpreter.

The structures of CPython differ from version to version. So this works for the interpreter that
runs labrys, and finds where each field is by looking at its own.
"""

import ctypes
import os
import struct
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import cache
from itertools import islice
from types import CodeType, FrameType
from typing import Final, NamedTuple

from labrys.control.sim._native.stacks.memory import Memory, Unreadable
from labrys.control.sim._native.stacks.unwind import SP, Registers
from labrys.control.store._files.inspection import Frame

_STACK_BYTES: Final = 1 << 15
"""How much of a thread's stack is searched for its state."""
_DEPTH_MAX: Final = 200
_TAGS: Final = 0b11
"""Bits of a reference that are no part of the address."""
_SIZE, _STATE, _BYTES = 16, 32, 32
"""Offsets in strings and bytes."""
_IS_ASCII: Final = 0x40
_ENCODINGS: Final = {1: "latin-1", 2: "utf-16-le", 4: "utf-32-le"}


class _Layout(NamedTuple):
    """Offsets in the state of a thread, in a frame, and in a code object."""

    thread_id: int
    to_frame: tuple[int, ...]
    """One for each pointer on the way to the current frame."""
    code: int
    previous: int
    instruction: int
    name: int
    file: int
    lines: int
    first_line: int


def runs_this_python(memory: Memory) -> bool:
    """Whether a process is the same interpreter as labrys."""
    return any(each.path == os.path.realpath(sys.executable) for each in memory.mappings)


def python_frames(memory: Memory, registers: Registers, thread_id: int) -> list[Frame]:
    """Return the frames of a thread, the innermost first; none if they cannot be found."""
    with suppress(Unreadable):
        layout = _layout()
        stack = memory.words(registers[SP], registers[SP] + _STACK_BYTES)
        for state in dict.fromkeys([*registers.values(), *stack]):
            with suppress(Unreadable):
                if memory.word(state + layout.thread_id) == thread_id:
                    newest = _follow(memory, state, layout.to_frame)
                    return [*_frames(memory, layout, newest)]
    return []


def _frames(memory: Memory, layout: _Layout, newest: int) -> Iterator[Frame]:
    kind = None
    for frame in islice(_chain(memory, newest, layout.previous), _DEPTH_MAX):
        code = memory.word(frame + layout.code) & ~_TAGS
        kind = kind or memory.word(code + 8)
        # Where C code calls Python there is a frame without code, or with that of a "<shim>".
        if (
            memory.word(code + 8) == kind
            and (file := _text(memory, code + layout.file)) != "<shim>"
        ):
            offset = memory.word(frame + layout.instruction) - code - CodeType.__basicsize__
            name = _text(memory, code + layout.name)
            yield Frame(name, file, _line(memory, layout, code, offset))


def _line(memory: Memory, layout: _Layout, code: int, offset: int) -> int:
    table = memory.word(code + layout.lines)
    twin = _line.__code__.replace(
        co_linetable=memory.read(table + _BYTES, memory.word(table + _SIZE)),
        co_firstlineno=max(memory.unpack("i", code + layout.first_line)[0], 0),
    )
    return next((line or 0 for start, end, line in twin.co_lines() if start <= offset < end), 0)


def _text(memory: Memory, reference: int) -> str:
    text = memory.word(reference)
    state = memory.unpack("B", text + _STATE)[0]
    width = state >> 2 & 0b111
    if width not in _ENCODINGS:
        raise Unreadable
    head = "".__sizeof__() - 1 if state & _IS_ASCII else (2 * "é").__sizeof__() - 3
    data = memory.read(text + head, width * memory.word(text + _SIZE))
    return data.decode(_ENCODINGS[width], errors="replace")


def _chain(memory: Memory, frame: int, previous: int) -> Iterator[int]:
    while frame:
        yield frame
        frame = memory.word(frame + previous)


def _follow(memory: Memory, at: int, offsets: tuple[int, ...]) -> int:
    for offset in offsets:
        at = memory.word(at + offset)
    return at


@cache
def _layout() -> _Layout:
    with closing(Memory(os.getpid())) as memory:
        try:
            return _measure(memory, sys._getframe())
        except (ValueError, StopIteration) as error:  # an interpreter of another make
            raise Unreadable from error


def _measure(memory: Memory, caller: FrameType) -> _Layout:
    def offset(at: int, wanted: int) -> int:
        return 8 * [word & ~_TAGS for word in memory.words(at, at + 256)].index(wanted)

    state = ctypes.PYFUNCTYPE(ctypes.c_size_t)(("PyThreadState_Get", ctypes.pythonapi))()
    # Behind its head and `f_back` a frame object points to the interpreter's frame.
    mine, callers = memory.word(id(sys._getframe()) + 24), memory.word(id(caller) + 24)
    code, instruction = caller.f_code, id(caller.f_code) + CodeType.__basicsize__
    places = [word - instruction for word in memory.words(callers, callers + 96)]
    marked = code.replace(co_firstlineno=0x12345678, co_qualname="marked")
    return _Layout(
        thread_id=offset(state, threading.get_ident()),
        to_frame=_way_to_frame(state),
        code=offset(callers, id(code)),
        previous=offset(mine, callers),
        instruction=8 * next(n for n, at in enumerate(places) if 0 <= at < len(code.co_code)),
        name=offset(id(marked), id(marked.co_qualname)),
        file=offset(id(code), id(code.co_filename)),
        lines=offset(id(code), id(code.co_linetable)),
        first_line=memory.read(id(marked), 256).index(struct.pack("<I", 0x12345678)),
    )


def _way_to_frame(state: int) -> tuple[int, ...]:
    """Return how this thread's state leads to its current frame: at once, or by a `cframe`."""
    # Without a call of Python, which would change the current frame.
    here = ctypes.c_size_t.from_address(id(sys._getframe()) + 24).value
    with open("/proc/self/mem", "rb", buffering=0) as file:
        for at, word in enumerate(struct.unpack("16Q", os.pread(file.fileno(), 128, state))):
            if word == here:
                return (8 * at,)
            with suppress(OSError, OverflowError, ValueError, struct.error):
                return 8 * at, 8 * struct.unpack("2Q", os.pread(file.fileno(), 16, word)).index(
                    here
                )
    raise Unreadable

"""The Python frames of a thread, read from the memory of its interpreter.

The structures of CPython differ between minor versions. The interpreter may belong to another
root file system, so it is never executed: the names of its mapped files give the version, and a
table gives the offsets. A name can mislead (a free-threaded build is also installed as
`python3.13`), so the type of every object is checked before its fields are read.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from labrys.control.sim.native.stacks.memory import Memory, Unreadable
from labrys.control.sim.native.stacks.unwind import SP, Registers
from labrys.control.store.files.inspection import Frame

_STACK_BYTES: Final = 1 << 15
"""How much of a thread's stack is searched for its state."""
_DEPTH_MAX: Final = 200
_BUILD: Final = re.compile(r"(?:/python3\.|/libpython3\.|\.cpython-3)(\d+[a-z]*)[^/]*$")
"""The minor version and the ABI flags in the name of the program, its library or an extension."""
_TAGS: Final = 0b11
"""Bits of a reference that are no part of the address."""
_TYPE, _TYPE_NAME = 8, 24
"""Offsets in any object, and in a type."""
_SIZE, _STATE, _BYTES = 16, 32, 32
"""Offsets in strings and bytes."""
_IS_ASCII: Final = 0x40
_ENCODINGS: Final = {1: "latin-1", 2: "utf-16-le", 4: "utf-32-le"}
_SHIMS: Final = ("<shim>", "__init__")
"""The file names of the code that the interpreter inserts around calls, and hides in tracebacks."""


class Layout(NamedTuple):
    """Offsets in the state of a thread, in a frame, in a code object, and in a string."""

    thread_id: int
    to_frame: tuple[int, ...]
    """One for each pointer on the way to the current frame."""
    code: int
    previous: int
    instruction: int
    first_line: int
    file: int
    name: int
    lines: int
    bytecode: int
    ascii_text: int
    other_text: int


LAYOUTS: Final = {
    "3.11": Layout(152, (56, 8), 32, 48, 56, 72, 112, 128, 136, 184, 48, 72),
    "3.12": Layout(136, (56, 0), 0, 8, 56, 68, 112, 128, 136, 192, 40, 56),
    "3.13": Layout(152, (72,), 0, 8, 56, 68, 112, 128, 136, 200, 40, 56),
    "3.14": Layout(152, (72,), 0, 8, 56, 68, 112, 128, 136, 208, 40, 56),
}
"""For x86-64. To measure a row, run `tests/control/sim/native/cpython_layout.py`."""


def layout_of(paths: Iterable[str]) -> Layout | None:
    """Return the layout of the interpreter that has mapped these files; None if it is unknown."""
    builds = {found[1] for found in map(_BUILD.search, paths) if found}
    return LAYOUTS.get(f"3.{builds.pop()}") if len(builds) == 1 else None


def python_frames(
    memory: Memory, layout: Layout, registers: Registers, thread_id: int
) -> list[Frame]:
    """Return the frames of a thread, the innermost first; none if they cannot be found."""
    with suppress(Unreadable):
        stack = memory.words(registers[SP], registers[SP] + _STACK_BYTES)
        for state in dict.fromkeys([*registers.values(), *stack]):
            with suppress(Unreadable):
                is_own = memory.word(state + layout.thread_id) == thread_id
                if is_own and (frames := [*_frames(memory, layout, state)]):
                    return frames
    return []


def _frames(memory: Memory, layout: Layout, state: int) -> Iterator[Frame]:
    frame = state
    for offset in layout.to_frame:
        frame = memory.word(frame + offset)
    for _ in range(_DEPTH_MAX):
        if not frame:
            return
        code = memory.word(frame + layout.code) & ~_TAGS
        # Since 3.13 the frame in which C code calls Python has None as its code.
        if _type(memory, code, "code", "NoneType") == "code":
            file = _text(memory, layout, code + layout.file)
            if file not in _SHIMS:
                offset = memory.word(frame + layout.instruction) - code - layout.bytecode
                name = _text(memory, layout, code + layout.name)
                yield Frame(name, file, _line(memory, layout, code, offset))
        frame = memory.word(frame + layout.previous)


def _line(memory: Memory, layout: Layout, code: int, offset: int) -> int:
    table = memory.word(code + layout.lines)
    _type(memory, table, "bytes")
    # The format of the table is the same since 3.11, so the Python that runs labrys can decode it.
    twin = _line.__code__.replace(
        co_linetable=memory.read(table + _BYTES, memory.word(table + _SIZE)),
        co_firstlineno=max(memory.unpack("i", code + layout.first_line)[0], 0),
    )
    return next((line or 0 for start, end, line in twin.co_lines() if start <= offset < end), 0)


def _text(memory: Memory, layout: Layout, reference: int) -> str:
    text = memory.word(reference)
    _type(memory, text, "str")
    state = memory.unpack("B", text + _STATE)[0]
    width = state >> 2 & 0b111
    if width not in _ENCODINGS:
        raise Unreadable
    head = layout.ascii_text if state & _IS_ASCII else layout.other_text
    data = memory.read(text + head, width * memory.word(text + _SIZE))
    return data.decode(_ENCODINGS[width], errors="replace")


def _type(memory: Memory, at: int, *expected: str) -> str:
    """Return the name of an object's type. Raises Unreadable unless it is an expected one."""
    name = memory.text(memory.word(memory.word(at + _TYPE) + _TYPE_NAME))
    if name not in expected:
        raise Unreadable
    return name

"""The goroutines of a Go program, and its functions and lines.

The runtime needs them for its own tracebacks, so even a stripped program has the tables. They are
read as `runtime/symtab.go` lays them out since Go 1.18. Without symbols, the two variables that
lead to them are found by what they hold.
"""

import re
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from labrys.control.sim.native.stacks.memory import Memory, Reader, Unreadable
from labrys.control.sim.native.stacks.unwind import PC, SP, Registers
from labrys.control.store.files.inspection import Frame

_MARK: Final = b"\xff Go buildinf:"
_HEADERS: Final = {b"\xf0\xff\xff\xff\0\0\x01\x08": False, b"\xf1\xff\xff\xff\0\0\x01\x08": True}
"""How the tables begin, and whether that is Go 1.20 or newer."""
_NAMES, _UNITS, _FILES, _VALUES, _FUNCTIONS, _INDEX, _TEXT, _BSS = 1, 4, 7, 10, 13, 16, 22, 28
"""The places of words in `moduledata`."""
_MODULE_WORDS: Final = 41
_SAVED_SP, _SAVED_PC, _ITSELF = 56, 64, 72
"""Offsets in a `g`."""
_ID_OFFSETS: Final = (152, 160, 168)
"""Where versions of Go have the id in a `g`; the status is in the word before it."""
_RUNNABLE, _DEAD = 1, 6
_ENDS_STACK: Final = 0b11
"""The flags of a function that begins a stack or changes to another one."""
_INLINE_INDEX, _INLINE_TREE = 2, 3
_INLINED_MAX: Final = 32
_TABLE_BYTES_MAX: Final = 1 << 15
_LIBRARY: Final = re.compile(r"(bufio|context|crypto|encoding|internal|io|net|os|sync|syscall)[./]")
"""The packages of the standard library in which goroutines wait."""


class Goroutine(NamedTuple):
    """One that has not ended."""

    id: int
    is_ready: bool
    stack: range
    registers: Registers
    """As it last left its thread."""


class _Function(NamedTuple):
    """`_func` of the runtime."""

    start: int
    name: int
    frame_sizes: int
    files: int
    lines: int
    unit: int
    flags: int
    tables: Sequence[int]
    data: Sequence[int]


class Go:
    """The runtime of one process. Its methods raise Unreadable."""

    def __init__(self, memory: Memory, module: Sequence[int], *, is_new: bool) -> None:
        self._memory = memory
        self._module = module
        self._is_new = is_new
        self.code = range(module[_TEXT], module[_TEXT + 1])

    @classmethod
    def of(cls, memory: Memory) -> "Go | None":
        """Return the runtime, if this is a program in Go."""
        for each in memory.mappings:
            if each.permissions != "rw-p" or not each.path.startswith("/"):
                continue
            with suppress(Unreadable):
                if _MARK not in memory.read(each.start, each.end - each.start):
                    continue
                words = memory.words(each.start, each.end)
                for at in range(len(words) - _MODULE_WORDS):
                    # The header of the tables, and right behind it the names as a slice.
                    if 64 <= words[at + 1] - words[at] <= 128 and words[at + 2] == words[at + 3]:
                        with suppress(Unreadable, KeyError):
                            is_new = _HEADERS[memory.read(words[at], 8)]
                            return cls(memory, words[at : at + _MODULE_WORDS], is_new=is_new)
        return None

    def goroutines(self) -> Iterator[Goroutine]:
        """Yield the goroutines."""
        memory, every = self._memory, self._all_goroutines()

        def has_ids(offset: int) -> bool:
            ids = [memory.word(g + offset) for g in every[:8]]
            return ids[:1] == [1] and len({*ids}) == len(ids)

        at_id = next(filter(has_ids, _ID_OFFSETS), 0)
        for g in every if at_id else ():
            if (status := memory.unpack("B", g + at_id - 8)[0]) != _DEAD:
                saved = {SP: memory.word(g + _SAVED_SP), PC: memory.word(g + _SAVED_PC)}
                stack = range(*memory.unpack("QQ", g))
                yield Goroutine(memory.word(g + at_id), status == _RUNNABLE, stack, saved)

    def frames(self, at: int) -> Iterator[Frame]:
        """Yield the function at an address, after those that are inlined there."""
        memory, module, function = self._memory, self._module, self._function(at)
        has_tree = len(function.tables) > _INLINE_INDEX and len(function.data) > _INLINE_TREE
        for _ in range(_INLINED_MAX):
            unit = function.unit + self._value(function.files, function, at)
            file = memory.text(module[_FILES] + memory.unpack("I", module[_UNITS] + 4 * unit)[0])
            line = self._value(function.lines, function, at)
            index = self._value(function.tables[_INLINE_INDEX], function, at) if has_tree else -1
            if index < 0:
                yield _frame(memory.text(module[_NAMES] + function.name), file, line)
                return
            tree = module[40 if self._is_new else 38] + function.data[_INLINE_TREE]
            entry = tree + (16 * index + 4 if self._is_new else 20 * index + 12)
            name, caller = memory.unpack("ii", entry)
            yield _frame(memory.text(module[_NAMES] + name), file, line)
            at = function.start + caller

    def caller(self, registers: Registers, at: int) -> Registers | None:
        """Leave the function that is at the address `at`."""
        function = self._function(at)
        if function.flags & _ENDS_STACK:
            return None
        top = registers[SP] + self._value(function.frame_sizes, function, at)
        return {PC: self._memory.word(top), SP: top + 8}

    def begins_function(self, at: int) -> bool:
        """Whether a function begins at an address."""
        return at in self.code and self._function(at).start == at

    def _all_goroutines(self) -> Sequence[int]:
        """Return `allgs`: the longest slice of pointers to what points to itself as a `g` does."""
        memory = self._memory
        words = memory.words(self._module[_BSS], self._module[_BSS + 1])
        found: Sequence[int] = ()
        for start, count, room in zip(words, words[1:], words[2:], strict=False):
            if len(found) < count <= room < 1 << 24 < start:
                with suppress(Unreadable):
                    ends = memory.word(start), memory.word(start + 8 * count - 8)
                    if all(memory.word(g + _ITSELF) == g for g in ends):
                        found = memory.words(start, start + 8 * count)
        return found

    def _function(self, at: int) -> _Function:
        memory, index, text = self._memory, self._module[_INDEX], self.code.start
        places = range(self._module[_INDEX + 1] - 1)
        place = bisect_right(places, at - text, key=lambda n: memory.unpack("I", index + 8 * n)[0])
        address = self._module[_FUNCTIONS] + memory.unpack("I", index + 8 * place - 4)[0]
        start, name, _, _, sizes, files, lines, table_count, unit = memory.unpack("9I", address)
        address += 40 if self._is_new else 36
        _, flags, _, data_count = memory.unpack("4B", address)
        more = memory.unpack(f"{table_count + data_count}I", address + 4)
        tables, data = more[:table_count], more[table_count:]
        return _Function(text + start, name, sizes, files, lines, unit, flags, tables, data)

    def _value(self, table: int, function: _Function, at: int) -> int:
        """Return what a table says of an address: it has steps of the value and of the address."""
        value, end = -1, function.start
        if table:
            steps = Reader(self._memory.read(self._module[_VALUES] + table, _TABLE_BYTES_MAX))
            while end <= at:
                step = steps.varint()
                if not step and end != function.start:
                    return -1
                value += -(step & 1) ^ (step >> 1)
                end += steps.varint()
        return value


def _frame(function: str, file: str, line: int) -> Frame:
    return Frame(function, file, line, is_library=_LIBRARY.match(function) is not None)

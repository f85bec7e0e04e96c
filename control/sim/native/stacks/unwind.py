"""Finds the caller of a function by `.eh_frame`, which even stripped programs have.

For each function it holds a small program (DWARF 5, section 6.4) that says, for each address, where
the frame begins (the CFA) and where registers are saved. Rules that are expressions are not
followed, so a stack ends at a signal handler.
"""

from bisect import bisect_right
from collections.abc import Mapping
from contextlib import suppress
from typing import Final, NamedTuple

from labrys.control.sim.native.stacks.memory import Memory, Module, Reader, Unreadable

FP, SP, PC = 6, 7, 16
"""DWARF's numbers of rbp, rsp and the return address."""
Registers = Mapping[int, int]

_USUAL_HEADER: Final = b"\x01\x1b\x03\x3b"
"""Of `.eh_frame_hdr`: a sorted table of pairs of 32 bits. Linkers write no other."""
_ADVANCES: Final = {0x02: 1, 0x03: 2, 0x04: 4}
"""By instruction: the size of its operand."""
_FRAME_BYTES_MAX: Final = 1 << 16


class Step(NamedTuple):
    """From a function to its caller."""

    function: int
    """The address at which the function begins; 0 if that is not known."""
    caller: Registers | None


def step(memory: Memory, module: Module, registers: Registers, at: int) -> Step:
    """Leave the function that is at the address `at`; without a rule, by the frame pointer."""
    with suppress(Unreadable):
        return _by_rules(memory, module, registers, at)
    frame = registers.get(FP, 0)
    with suppress(Unreadable):
        if 0 <= frame - registers[SP] < _FRAME_BYTES_MAX:
            return Step(0, {FP: memory.word(frame), PC: memory.word(frame + 8), SP: frame + 16})
    return Step(0, None)


def _by_rules(memory: Memory, module: Module, registers: Registers, at: int) -> Step:
    address = _description(memory, module.unwind_table, at)
    size, back, start, length = memory.unpack("IIiI", address)
    start += address + 8
    if not start <= at < start + length:
        raise Unreadable
    rules = _Rules(_common_part(memory, address + 4 - back))
    program = Reader(memory.read(address + 16, size - 12))
    program.take(program.varint())  # for exceptions
    rules.follow(program, at - start)
    if rules.base not in registers or PC not in rules.saved:
        return Step(start, None)
    frame = registers[rules.base] + rules.offset
    saved = {number: memory.word(frame + offset) for number, offset in rules.saved.items()}
    return Step(start, {**registers, **saved, SP: frame})


def _description(memory: Memory, header: int, at: int) -> int:
    """Return the address of the FDE of the last function that begins at or before `at`."""
    if not header or memory.read(header, 4) != _USUAL_HEADER:
        raise Unreadable
    table, places = header + 12, range(memory.unpack("I", header + 8)[0])
    place = bisect_right(places, at - header, key=lambda n: memory.unpack("i", table + 8 * n)[0])
    if not place:
        raise Unreadable
    return header + memory.unpack("i", table + 8 * place - 4)[0]


def _common_part(memory: Memory, address: int) -> Reader:
    """Return a CIE from its version on."""
    return Reader(memory.read(address + 8, memory.unpack("I", address)[0] - 4))


class _Rules:
    """A row of the table that the program describes."""

    def __init__(self, common: Reader) -> None:
        self.base, self.offset = -1, 0
        """The frame begins at the value of this register, plus the offset."""
        self.saved: dict[int, int] = {}
        """By register: where it is in the frame."""
        self._first: dict[int, int] = {}
        self._remembered: list[tuple[int, int, dict[int, int]]] = []
        common.take(1)
        while common.number(1):  # letters that say what is skipped below
            pass
        self._code_factor, self._data_factor = common.varint(), common.varint(is_signed=True)
        common.take(1)
        common.take(common.varint())
        self.follow(common, 0)
        self._first = dict(self.saved)

    def follow(self, program: Reader, until: int) -> None:
        """Run a program up to this offset in its function."""
        while program and until >= 0:
            code = program.number(1)
            if code >> 6 == 1:
                until -= (code & 0x3F) * self._code_factor
            elif code in _ADVANCES:
                until -= program.number(_ADVANCES[code]) * self._code_factor
            elif code >> 6 == 2:
                self.saved[code & 0x3F] = program.varint() * self._data_factor
            elif code >> 6 == 3:
                self._restore(code & 0x3F)
            else:
                self._change(code, program)

    def _restore(self, register: int) -> None:
        self.saved.pop(register, None)
        if register in self._first:
            self.saved[register] = self._first[register]

    def _change(self, code: int, program: Reader) -> None:
        match code:
            case 0x00:  # nop
                pass
            case 0x05 | 0x11:  # offset_extended, offset_extended_sf
                register = program.varint()
                self.saved[register] = program.varint(is_signed=code == 0x11) * self._data_factor
            case 0x06:  # restore_extended
                self._restore(program.varint())
            case 0x07 | 0x08:  # undefined, same_value
                self.saved.pop(program.varint(), None)
            case 0x0A:  # remember_state
                self._remembered.append((self.base, self.offset, dict(self.saved)))
            case 0x0B if self._remembered:  # restore_state
                self.base, self.offset, self.saved = self._remembered.pop()
            case 0x0C:  # def_cfa
                self.base, self.offset = program.varint(), program.varint()
            case 0x0D:  # def_cfa_register
                self.base = program.varint()
            case 0x0E:  # def_cfa_offset
                self.offset = program.varint()
            case 0x2E:  # GNU_args_size
                program.varint()
            case _:
                raise Unreadable

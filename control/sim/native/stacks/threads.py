"""The threads of a native program with their stacks, from what `kernel/stacks.c` tells.

Everything else is read from outside, so the program cannot notice.
"""

import os
import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from itertools import groupby, takewhile
from typing import Final, NamedTuple

from msgspec.structs import replace

from labrys.control.sim.native.stacks import cpython, symbols, unwind
from labrys.control.sim.native.stacks.go import Go
from labrys.control.sim.native.stacks.memory import Memory, Unreadable
from labrys.control.sim.native.stacks.symbols import Call
from labrys.control.sim.native.stacks.unwind import FP, PC, SP, Registers
from labrys.control.store.files.inspection import Frame, Thread, Wait

_READY, _WAITS, _WAITS_FOR_LABRYS, _STALLED, _DELAYED = range(5)
_NUMBERS: Final = (*range(8, 16), 5, 4, FP, 3, 1, 0, 2, SP, PC)
"""DWARF's numbers of the registers, in the order of `Registers` in `cpu.h`."""
_VDSO: Final = range(0x700000000000 - 4096, 0x700000000000)
"""See `base.h`."""
_DEPTH_MAX: Final = 64
_IS_READY: Final = "is ready to run"
_BLOCKING_CALLS: Final = ("futex", "flock", "fcntl")
_RUNTIME: Final = ("runtime.", "internal/runtime/")
"""Functions of Go that its own tracebacks leave out too."""

_Stack = list[Frame | Call]


class Told(NamedTuple):
    """The request `thread`."""

    tid: int
    pid: int
    """Of the real process."""
    name: str
    state: int
    call: str
    until_ns: int
    """When its wait ends anyway; 0: never."""
    link: int
    file: int
    """The real descriptor that its call is about; 0: none."""
    thread_pointer: int
    saved: bytes

    @property
    def registers(self) -> Registers:
        """By DWARF's numbers."""
        return dict(zip(_NUMBERS, struct.unpack_from("17Q", self.saved), strict=True))


def threads_of(told: Sequence[Told], more: Callable[[int, int], str]) -> Iterator[Thread]:
    """Yield the threads; `more` has the words for the link and the end of a wait."""
    for pid, together in groupby(sorted(told, key=_order), key=lambda each: each.pid):
        bare = {
            each: Thread(_name(each), _doing(each, more), wait=_wait(each)) for each in together
        }
        try:
            memory = Memory(pid)
        except OSError as error:
            why = (Frame(f"no stack: /proc/{pid}/mem: {error.strerror}"),)
            yield from (replace(each, frames=why) for each in bare.values())
        else:
            with closing(memory):
                yield from _with_stacks(memory, bare)


def _stack_of(memory: Memory, registers: Registers, go: Go | None) -> _Stack:
    """Return the calls that have led to these registers, as far as they can be followed."""
    stack: _Stack = []
    now: Registers | None = registers
    with suppress(Unreadable):
        if registers[PC] in _VDSO:  # its functions have no frames
            now = {**registers, PC: memory.word(registers[SP]), SP: registers[SP] + 8}
        while now is not None and len(stack) < _DEPTH_MAX:
            at = now[PC] - 1  # in the call, not behind it
            if go is not None and at in go.code:
                at += not stack and go.begins_function(now[PC])
                stack += go.frames(at)
                now = go.caller(now, at)
            elif (module := memory.module_at(at)) is None:
                return stack
            else:
                function, now = unwind.step(memory, module, now, at)
                stack.append(Call(module, at, function))
    return stack


def _with_stacks(memory: Memory, bare: dict[Told, Thread]) -> list[Thread]:
    go, python = Go.of(memory), cpython.layout_of(each.path for each in memory.mappings)
    stacks: dict[Thread, _Stack] = {}
    if go is not None:
        with suppress(Unreadable):
            stacks.update(_goroutines(memory, go, bare))
    for told, thread in bare.items():
        registers, thread_id = told.registers, told.thread_pointer
        frames = cpython.python_frames(memory, python, registers, thread_id) if python else []
        stacks[thread] = [*frames] or [*filter(_is_no_runtime, _stack_of(memory, registers, go))]
    calls = {each for stack in stacks.values() for each in stack if isinstance(each, Call)}
    names = symbols.named(memory, calls)

    def named(stack: _Stack) -> Iterator[Frame]:
        for each in stack:
            yield from names[each] if isinstance(each, Call) else [each]

    return [replace(each, frames=(*named(stack),)) for each, stack in stacks.items()]


def _goroutines(
    memory: Memory, go: Go, threads: dict[Told, Thread]
) -> Iterator[tuple[Thread, _Stack]]:
    """Yield those of the program, and take the threads that they run on out of `threads`."""
    for each in sorted(go.goroutines(), key=lambda each: each.id):
        host = next((told for told in threads if told.registers[SP] in each.stack), None)
        stack = _stack_of(memory, each.registers if host is None else host.registers, go)
        inner = [*takewhile(lambda frame: not _is_no_runtime(frame), stack)]
        if host is not None:
            of_host = threads.pop(host)
            doing, wait = of_host.doing, of_host.wait
        elif each.is_ready or not inner:
            doing, wait = _IS_READY if each.is_ready else "is running", Wait.ENDS_BY_ITSELF
        else:
            assert isinstance(inner[-1], Frame)
            doing, wait = f"waits in {inner[-1].function}", _wait_of_goroutine(stack)
        if own := [*filter(_is_no_runtime, stack)]:
            yield Thread(f"goroutine {each.id}", doing, wait=wait), own


def _wait_of_goroutine(stack: _Stack) -> Wait:
    """A `select` or a receive may be waiting for a timer, which cannot be seen here."""
    functions = {frame.function for frame in stack if isinstance(frame, Frame)}
    if "time.Sleep" in functions:
        return Wait.ENDS_BY_ITSELF
    return Wait.OTHER if "runtime.netpollblock" in functions else Wait.FOR_THREAD


def _wait(told: Told) -> Wait:
    if told.state != _WAITS or told.until_ns:
        return Wait.ENDS_BY_ITSELF
    return Wait.FOR_THREAD if told.call in _BLOCKING_CALLS else Wait.OTHER


def _is_no_runtime(frame: Frame | Call) -> bool:
    return isinstance(frame, Call) or not frame.function.startswith(_RUNTIME)


def _order(told: Told) -> tuple[int, int]:
    return told.pid, told.tid


def _name(told: Told) -> str:
    return f"thread {told.tid} ({told.name})" if told.name else f"thread {told.tid}"


def _doing(told: Told, more: Callable[[int, int], str]) -> str:
    if told.state == _READY:
        return _IS_READY
    if told.state == _DELAYED:
        return "is delayed to provoke a race"
    doing = {_WAITS: "waits in", _WAITS_FOR_LABRYS: "is held up in", _STALLED: "is stalled at"}
    words = f"{doing[told.state]} {told.call}"
    if told.file:
        with suppress(OSError):
            words += f" of {os.readlink(f'/proc/{told.pid}/fd/{told.file}')}"
    return words + more(told.link, told.until_ns)

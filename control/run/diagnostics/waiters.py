"""The threads of a node that wait for another thread without a deadline."""

import re
from collections.abc import Sequence, Set
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

from labrys.control.errors import LabrysError
from labrys.control.run.diagnostics import node_waits
from labrys.control.run.diagnostics.waits import own_calls, run_node_waits
from labrys.control.systems.process_system import ProcessSystem

if TYPE_CHECKING:
    from labrys.control.store.files.inspection import Frame, Thread

_INNER_CALLS: Final = 6
_COMPILED_LOCK: Final = re.compile(r"mutex|rwlock", re.IGNORECASE)
_COMPILED_CONDITION: Final = re.compile(r"cond", re.IGNORECASE)
_ASYNCIO_LOCK: Final = "Lock.acquire"


class Place(NamedTuple):
    """Where threads wait."""

    node: str
    where: str
    """In words that continue "blocked"."""
    is_lock: bool = False
    """Whether it is known to be a mutex, instead of a condition, a queue or a future."""


class Waiter(NamedTuple):
    """A thread, goroutine or task."""

    thread: str
    place: Place


def waiters_of(system: ProcessSystem, *, is_real: bool) -> list[Waiter]:
    """Return the waiters of all nodes that can be inspected."""
    found: list[Waiter] = []
    for node in system.env.nodes:
        with suppress(LabrysError):  # without this evidence nothing is convicted
            found += _of_real(system, node) if is_real else _of_simulated(system, node)
    return found


def _of_real(system: ProcessSystem, node: str) -> list[Waiter]:
    lines = (line.partition(" ") for line in run_node_waits(system, node, node_waits.BLOCKED))
    return [Waiter(thread, Place(node, f"in a futex at {where}")) for thread, _, where in lines]


def _of_simulated(system: ProcessSystem, node: str) -> list[Waiter]:
    from labrys.control.sim.base_environment import simulated
    from labrys.control.store.files.inspection import Wait

    threads = simulated(system.env).machines[node].inspect().threads
    working = {
        frame
        for thread in threads
        if thread.wait is Wait.ENDS_BY_ITSELF
        for frame in thread.frames
        if frame.line and not frame.is_library
    }
    found = []
    for thread in threads:
        calls = own_calls(thread)
        if thread.wait is Wait.FOR_THREAD and not _is_behind(calls, working):
            where = f"at {calls[0].place} in {calls[0].function}" if calls else "without a stack"
            found.append(Waiter(thread.name, Place(node, where, _is_for_lock(thread))))
    return found


def _is_behind(calls: Sequence["Frame"], working: Set["Frame"]) -> bool:
    """Whether a thread that is only slow may hold what a thread with these calls waits for.

    That is likely if both were called from the same line, or if they are in the same function.
    """
    functions = {(frame.file, frame.function) for frame in working}
    is_in_same = any((call.file, call.function) in functions for call in calls[:1])
    return is_in_same or not working.isdisjoint(calls)


def _is_for_lock(thread: "Thread") -> bool:
    inner = thread.frames[:_INNER_CALLS]
    if inner and inner[0].file.endswith(".py"):
        # Python's locks are written in C, while its conditions, queues and futures are not.
        return inner[0].function == _ASYNCIO_LOCK or not inner[0].is_library
    functions = " ".join(frame.function for frame in inner)
    return bool(_COMPILED_LOCK.search(functions)) and not _COMPILED_CONDITION.search(functions)

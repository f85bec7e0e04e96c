"""Waits for a condition by the clock of the system, which is virtual in a simulation."""

from collections.abc import Callable
from typing import TypeVar

from labrys.control.environments.process import State
from labrys.control.systems.base import System

T = TypeVar("T")


def poll(
    system: System,
    look: Callable[[], T],
    within_s: float,
    every_s: float,
    until: Callable[[T], bool] = bool,
) -> T:
    """Call `look` until its result satisfies `until` or the time is up; return the last result."""
    deadline = system.monotonic_s() + within_s
    while not until(found := look()) and system.monotonic_s() < deadline:
        system.sleep(every_s)
    return found


def poll_state(system: System, node: str, wanted: State, within_s: float, every_s: float) -> State:
    """Wait until the database of a node is in the `wanted` state; return its last state."""
    return poll(system, lambda: system.state(node), within_s, every_s, lambda now: now is wanted)

"""Waits for a condition by the clock of the system, which is virtual in a simulation."""

from collections.abc import Callable
from functools import partial
from typing import Final, TypeVar

from labrys.control.environments.process import State
from labrys.control.systems.base import System
from labrys.control.systems.process_system import ProcessSystem

T = TypeVar("T")
_HEALTH_EVERY_S: Final = 0.1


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


def poll_health(system: ProcessSystem, node: str, within_s: float) -> str | None:
    """Wait until a node is healthy; return why it is not."""
    health = partial(ProcessSystem._health_or_unavailable, system, node)
    problem = poll(system, health, within_s, _HEALTH_EVERY_S, lambda found: found is None)
    return None if problem is None else f"not healthy after {within_s:g} s: {problem}"


def poll_state(system: System, node: str, wanted: State, within_s: float, every_s: float) -> State:
    """Wait until the database of a node is in the `wanted` state; return its last state."""
    return poll(system, lambda: system.state(node), within_s, every_s, lambda now: now is wanted)

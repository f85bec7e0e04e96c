"""What the nodes of a cluster that hangs wait for: their threads and their connections."""

import re
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from labrys.checkers.logs.frames import Owner, owner_of
from labrys.control.environments.base import on_nodes, rule_addresses
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import Origin, supervisor_of
from labrys.control.errors import LabrysError
from labrys.control.run.diagnostics import node_waits
from labrys.control.run.diagnostics.on_node import run_module, source_of
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.user_code.own_file import in_words

if TYPE_CHECKING:
    from labrys.control.store.files.inspection import Frame, Thread

_WITHIN_S: Final = 10.0
_LINES_MAX: Final = 100
_CHARS_MAX: Final = 400
_CALLS_MAX: Final = 3
_NUMBERED: Final = re.compile(r"^\w+[- ]\d+ \((.+)\)$")
"""The name of a thread with its number; many of them are alike without."""
_TIME_LEFT: Final = re.compile(r", for at most [\d.]+ s more$")
"""It would keep threads apart that are otherwise alike."""


def waits_of(
    system: ProcessSystem, nodes: Iterable[str], *, is_real: bool
) -> dict[str, tuple[str, ...]]:
    """Return some lines for each of these nodes whose process lives. Raises nothing."""

    def look(node: str) -> tuple[str, ...]:
        try:
            if system.state(node) is State.DEAD:
                return ()
            lines = [*(_of_real if is_real else _of_simulated)(system, node)]
        except Exception as error:  # evidence never changes a verdict
            why = str(error) if isinstance(error, LabrysError) else in_words(error)
            lines = [f"not known: {why}"]
        if system._speaks_lines:  # it needs no port
            lines = [line for line in lines if not line.endswith(node_waits.NO_PORT)]
        more = [f"... {len(lines) - _LINES_MAX} more lines"] * (len(lines) > _LINES_MAX)
        return tuple(line[:_CHARS_MAX] for line in (*lines[:_LINES_MAX], *more))

    # Side by side, the simulation would let its nodes go on.
    found = on_nodes(nodes, look) if is_real else {node: look(node) for node in nodes}
    return {node: lines for node, lines in found.items() if lines}


def _of_real(system: ProcessSystem, node: str) -> list[str]:
    names = (f"{each}={address}" for address, each in rule_addresses(system.env).items())
    return run_node_waits(system, node, *names)


def run_node_waits(system: ProcessSystem, node: str, *words: str) -> list[str]:
    """Return what `node_waits` prints on a real node, given these words after the process id."""
    env = system.env
    if supervisor_of(env, system.process_name).origin is not Origin.INSTALLED:
        from labrys.control.environments.docker.containers.inside import run_among

        argv = [env.python(node), "-I", "-S", "-c", source_of(node_waits), "0", *words]
        return run_among(env, node, argv, _WITHIN_S).splitlines()
    if (pid := system.pid(node)) is None:
        return []
    what = "looking at its threads"
    said = run_module(env, node, node_waits, pid, *words, what=what, timeout_s=_WITHIN_S)
    return said.splitlines()


def _of_simulated(system: ProcessSystem, node: str) -> Iterator[str]:
    from labrys.control.sim.base_environment import simulated

    seen = simulated(system.env).machines[node].inspect()
    if not seen.threads:
        yield f"it {seen.state}"
    yield from node_waits.thread_lines(
        (_NUMBERED.sub(r"\1", each.name), _doing(each)) for each in seen.threads
    )
    yield from seen.connections or [f"no socket: {node_waits.NO_PORT}"]


def own_calls(thread: "Thread") -> list["Frame"]:
    """Return a thread's calls in the program itself, or else in its libraries."""
    frames = [each for each in thread.frames if not each.is_library] or thread.frames
    owners = [owner_of(each.file if each.line else "", each.function) for each in frames]
    best = min(owners, default=Owner.PROGRAM)
    return [frame for frame, owner in zip(frames, owners, strict=True) if owner is best]


def _doing(thread: "Thread") -> str:
    """Return what a thread waits for, and its innermost calls in the program itself."""
    calls = [
        f"{frame.place} in {frame.function}" if frame.line else frame.function or frame.place
        for frame in own_calls(thread)[:_CALLS_MAX]
    ]
    doing = _TIME_LEFT.sub(", with a time limit", thread.doing)
    return f"{doing}; at {' < '.join(calls)}" if calls else doing

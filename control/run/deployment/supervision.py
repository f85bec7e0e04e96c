"""Restarts the programs that exit, as a supervisor would, from the first start to the tear-down.

Many programs exit on purpose, or because they have lost their database. If they stayed down, the
rest of the run would test nothing, and the jobs that they left behind would look lost. The logs
checker still judges every exit.
"""

import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from labrys.control.environments.base import on_nodes
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError
from labrys.control.nemesis.nemesis import Nemesis
from labrys.control.run.diagnostics.background import in_background
from labrys.control.run.stage import Stage
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import Stack, parts_of

_POLL_S: Final = 1.0
"""How often the nodes are looked at. This is also the first pause in a crash loop."""
_STARTING_POLL_S: Final = 0.2
"""The same while a restarted program is not healthy yet, so that even a short life is noticed."""
_CRASH_LOOP: Final = 5
"""This many restarts in a row without a healthy program are a crash loop."""
_DOUBLINGS_MAX: Final = 8
"""The pause doubles up to about four minutes. The restarts never end, because the program may be
waiting for a lease or a lock to expire."""


class Supervision:
    """Watches the nodes whose exits may be harmless.

    Those are the nodes of classes that declare harmless exits, the nodes of roles that depend on
    another role, and any node whose exit a fault has announced.
    """

    def __init__(self, stage: Stage, nemesis: Nemesis) -> None:
        self._stage = stage
        self._nemesis = nemesis
        self._parts = parts_of(stage.system)
        self._watched = {
            node
            for part in self._parts
            if part.harmless_exit_codes or part.harmless_exit_logs
            for node in part.nodes
        }
        self._expected_until_s: dict[str, float] = {}
        self._crashes: Counter[str] = Counter()
        """By node: how often it was restarted since it was last seen healthy."""
        self._restarted_s: dict[str, float] = {}
        self._ended = threading.Event()
        self._is_running = False
        self._thread: threading.Thread | None = None
        self.restarts = 0
        """The number of restarts so far."""

    def follow(self, nemesis: Nemesis) -> None:
        """Take the nemesis of another run, which continues from a snapshot of the set-up."""
        self._nemesis = nemesis

    def begin(self) -> None:
        """Start watching, before the system is started."""
        if self._watched and not self._is_running:
            self._run_in_background()

    def end_set_up(self) -> None:
        """Watch the dependent roles too. Before this, their exits mean that the set-up is wrong."""
        self._watched.update(_dependent_nodes(self._stage.system))
        self.begin()

    def end(self) -> None:
        """Stop watching, before the system is stopped."""
        self._ended.set()
        if self._thread is not None:
            self._thread.join()

    def is_watched(self, node: str) -> bool:
        """Whether the node is restarted whenever it exits."""
        return node in self._watched

    @property
    def has_crash_loop(self) -> bool:
        """Whether a program keeps exiting, so that it spends most of its time waiting for us."""
        return any(count >= _CRASH_LOOP for count in self._crashes.values())

    def expect_exit(self, node: str, within_s: float) -> None:
        self._expected_until_s[node] = self._now_s + within_s
        if within_s and not self._is_running:
            self._run_in_background()

    def restart_now(self) -> None:
        """See `Supervising`. Skipped time has ended every pause."""
        self._crashes.clear()
        self._look()

    def start_dead(self, part: ProcessSystem) -> None:
        """Start the dead nodes of a role after the heal, whatever has ended them."""
        self._crashes.clear()
        states = on_nodes(part.nodes, part.state)
        on_nodes([node for node in states if states[node] is State.DEAD], part.start)

    @property
    def _now_s(self) -> float:
        return self._stage.clock_ns() / 1e9

    def _run_in_background(self) -> None:
        self._is_running = True
        self._thread = in_background(self._stage, self._run, "supervision")

    def _run(self) -> None:
        wait = self._ended.wait if self._stage.is_real else self._stage.sleep
        while not self._ended.is_set() and (self._watched or self._expected_until_s):
            is_starting = any(count < _CRASH_LOOP for count in self._crashes.values())
            wait(_STARTING_POLL_S if is_starting else _POLL_S)
            self._look()
        self._is_running = False

    def _look(self) -> None:
        for place, part in enumerate(self._parts):
            for node in part.nodes:
                is_of_interest = node in self._watched or node in self._expected_until_s
                if is_of_interest and part._labrys_starts[node] and not self._ended.is_set():
                    # A node may be frozen, or refuse to start. The recovery reports that.
                    with suppress(ClusterError):
                        self._look_at(node, place)

    def _look_at(self, node: str, place: int) -> None:
        part, is_expected = self._parts[place], node in self._expected_until_s
        needed = [(other, each) for other in self._parts[:place] for each in other.nodes]
        involved = {node, *(each for _, each in needed)}
        if not is_expected and (node in part.damaged or self._nemesis.disturbs(involved)):
            self._crashes.pop(node, None)
            return
        since_s, crashes = self._now_s - self._restarted_s.get(node, 0), self._crashes[node]
        if part.state(node) is not State.DEAD:
            if is_expected and self._expected_until_s[node] <= self._now_s:
                del self._expected_until_s[node]
            can_tell = part.endpoint(node)[1] or since_s >= _POLL_S if crashes else False
            if can_tell and part._health_or_unavailable(node) is None:
                self._crashes.pop(node, None)
            return
        if crashes and since_s < _POLL_S * 2 ** min(crashes - 1, _DOUBLINGS_MAX):
            return
        if any(other._health_or_unavailable(each) is not None for other, each in needed):
            return
        if self._ended.is_set():  # The health checks have taken time.
            return
        self._expected_until_s.pop(node, None)
        spared = () if is_expected else involved
        if self._nemesis.restart(node, part.start, spared, is_real=self._stage.is_real):
            self._crashes[node] += 1
            self._restarted_s[node] = self._now_s
            self.restarts += 1


def _dependent_nodes(system: ProcessSystem) -> Iterator[str]:
    """Yield the nodes of the user's own roles, other than the first role and one-off jobs."""
    if isinstance(system, Stack):
        for name, part in [*system.parts.items()][1:]:
            role = system.roles[name]
            if not (role.once or isinstance(role.system, str)):
                yield from part.nodes

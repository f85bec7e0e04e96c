"""Restarts the nodes that exit on purpose during the final reads, as their supervisor would.

A worker may notice the loss of its database only after it has been found healthy. Unless it is
restarted, the jobs that it leaves behind look lost.
"""

import math
from collections import Counter
from collections.abc import Callable
from typing import Final

from labrys.control.environments.process import State
from labrys.control.systems._roles.stack import parts_of
from labrys.control.systems.process_system import ProcessSystem

_POLL_S: Final = 1.0
_RESTARTS_MAX: Final = 3
"""After this many restarts without any fault, labrys does not restart the node again."""


class Restarts:
    """Watches the nodes whose classes declare harmless exits. The logs checker judges each exit."""

    def __init__(
        self, system: ProcessSystem, state: Callable[[str], State], start: Callable[[str], None]
    ) -> None:
        """`state` and `start` reach the nodes, which may belong to another process."""
        self._system = system
        self._state = state
        self._start = start
        self._watched = [
            node
            for part in parts_of(system)
            if part.harmless_exit_codes or part.harmless_exit_logs
            for node in part.nodes
            if node not in system.lost
        ]
        self._counts: Counter[str] = Counter()
        self._dead: list[str] = []
        self._next_poll_s = -math.inf

    def is_due(self) -> bool:
        """Whether a node needs a restart. The nodes are asked at most once a second."""
        if self._watched and (now_s := self._system.monotonic_s()) >= self._next_poll_s:
            self._next_poll_s = now_s + _POLL_S
            self._dead = [
                node
                for node in self._watched
                if self._counts[node] < _RESTARTS_MAX and self._state(node) is State.DEAD
            ]
        return bool(self._dead)

    def perform(self) -> list[str]:
        """Start the nodes that `is_due` has found, and return them."""
        dead, self._dead = self._dead, []
        self._counts.update(dead)
        for node in dead:
            self._start(node)
        return dead

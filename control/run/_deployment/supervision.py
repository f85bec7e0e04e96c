"""Between faults, restarts the programs of an application that have exited, as a supervisor would.

Many programs exit if they start before their database, or lose it. If they stayed down, the rest of
the main phase would test nothing. The logs checker still judges every exit.
"""

from collections import Counter
from contextlib import suppress
from typing import Final

from labrys.control.environments.process import State
from labrys.control.errors import ClusterError
from labrys.control.nemesis.nemesis import Nemesis
from labrys.control.run._diagnostics.background import in_background
from labrys.control.run.stage import Stage
from labrys.control.systems._roles.stack import Stack

_POLL_NS: Final = 1_000_000_000


class Supervision:
    """Watches the roles whose exits may be harmless.

    It has no timer of its own, but looks at the nodes when `poll` is called.
    """

    def __init__(self, stage: Stage, nemesis: Nemesis) -> None:
        self._stage = stage
        self._nemesis = nemesis
        system = stage.system
        self._parts = system.parts if isinstance(system, Stack) else {}
        roles = system.roles if isinstance(system, Stack) else {}
        self._watched = [
            role
            for place, (role, part) in enumerate(self._parts.items())
            if not (roles[role].once or isinstance(roles[role].system, str))
            and (place or part.harmless_exit_codes or part.harmless_exit_logs)
        ]
        self._restarts: Counter[str] = Counter()
        """By node, since the last fault. Each restart doubles the pause before the next look."""
        self._due_ns = 0
        self._is_looking = False

    def poll(self) -> None:
        """Look at the nodes in the background, if that is due and no fault is active."""
        if not self._watched or self._is_looking:
            return
        if not self._nemesis._is_between_faults():
            self._restarts.clear()
            self._due_ns = self._stage.clock_ns() + _POLL_NS
        elif self._stage.clock_ns() >= self._due_ns:
            self._is_looking = True
            in_background(self._stage, self._look, "supervision")

    def _look(self) -> None:
        with suppress(ClusterError):  # The recovery reports a node that cannot be started.
            for role in self._watched:
                part = self._parts[role]
                for node in part.nodes:
                    if part.state(node) is State.DEAD and self._has_dependencies(role):
                        self._restart(role, node)
        doublings = max(self._restarts.values(), default=0)
        self._due_ns = self._stage.clock_ns() + (_POLL_NS << doublings)
        self._is_looking = False

    def _has_dependencies(self, role: str) -> bool:
        """Whether all roles that start before this one are healthy."""
        earlier = [*self._parts.values()][: [*self._parts].index(role)]
        return all(
            part._health_or_unavailable(node) is None for part in earlier for node in part.nodes
        )

    def _restart(self, role: str, node: str) -> None:
        with self._nemesis._held_off(is_real=self._stage.is_real):
            if self._nemesis._is_between_faults():
                self._restarts[node] += 1
                self._parts[role].start(node)

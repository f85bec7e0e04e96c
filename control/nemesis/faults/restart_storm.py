"""Restart storms: a process is killed and started again several times in a row.

So it is killed while it reads its log, while it asks for votes and while it catches up. One thread
per target kills and starts it, so that other faults need not wait for the storm to end. The threads
end with the undo, or with labrys.
"""

import random
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import Any, Final

from labrys.control.environments.base import Environment
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError, LabrysError, UsageError
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.down import DownNodes
from labrys.control.nemesis.package import KEPT_DOWN, Outcome, Planned, each
from labrys.control.systems.base import System

ENDS_WITHIN_S: Final = 20.0
"""How long the undo waits for the current kill or start."""


class StormOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {restart-storm: ...}`."""

    up_ms: tuple[float, ...] = (50.0, 300.0, 1000.0)
    """Average time between a start and the next kill; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid times."""
        super().check(nodes)
        if not self.up_ms or not all(5 <= one <= 60_000 for one in self.up_ms):
            raise UsageError("up_ms: give at least one value, each from 5 to 60000")


class RestartStorm(AimedFault):
    """Kills and restarts the database of the targets many times."""

    kind = "restart-storm"
    start_f = "start-storm"
    stop_f = "stop-storm"
    undo_order = 1
    """Before kills: what they start must stay alive."""
    mechanism = "SIGKILL and a restart, many times"
    evidence = "kills of a running process"
    undo_description = "starting the database"
    options_type = StormOptions
    _drawn_option = "up_ms"
    is_one_per_node = True

    def __init__(self, env: Environment, system: System, options: StormOptions) -> None:
        super().__init__(env, system, options)
        self._storms: dict[str, Storm] = {}

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target, and how often it is killed."""
        return {**super().plan(turn, seed), "seed": f"{seed}/{turn}"}

    def apply(self, planned: Planned) -> Outcome:
        """Start the storm, without waiting for its end."""
        plan = planned.plan
        for node in planned.targets:
            storm = self.make(node, plan["up_ms"] / 1e3, f"{plan['seed']}/{node}")
            self._storms[node] = storm
            storm.begin()
        done = f"is killed every {plan['up_ms']:g} ms"
        return Outcome(done=dict.fromkeys(planned.targets, done))

    def undo(self) -> Outcome:
        """Stop the storm and start dead databases; the outcome has the number of kills."""
        storms = {node: one for node, one in self._storms.items() if node not in self._left_alone}
        for storm in storms.values():
            storm.stop()

        def end(node: str) -> str:
            if node in storms and not storms[node].has_ended(ENDS_WITHIN_S):
                raise ClusterError(f"{node}: still being killed after {ENDS_WITHIN_S:g} s")
            return f"is {self.system.state(node)}" if self.start(node) else KEPT_DOWN

        done, errors = each(self._undone_nodes, end)
        for node in [node for node, storm in storms.items() if storm.has_ended(0)]:
            del self._storms[node]
        observed = {node: storm.facts() for node, storm in storms.items()}
        return Outcome(
            done=done,
            observed=observed,
            took_effect=any(storm.kills > 1 for storm in storms.values()) if storms else None,
            errors=errors,
        )

    def tear_down(self) -> None:
        """Stop killing."""
        for storm in self._storms.values():
            storm.stop()
        for storm in self._storms.values():
            storm.has_ended(ENDS_WITHIN_S)

    def make(self, node: str, up_s: float, seed: str) -> "Storm":
        """Return the storm for one node."""
        return _ThreadStorm(self.system, node, up_s, seed, self.down)


class Storm(ABC):
    """Kills and starts the process of one node until `stop`."""

    def __init__(
        self, system: System, node: str, up_s: float, seed: str, down: DownNodes | None = None
    ) -> None:
        self.kills = self.refused = 0
        self._system = system
        self._down = down or DownNodes()
        self._node = node
        self._up_s = up_s
        self._rng = random.Random(seed)

    @abstractmethod
    def begin(self) -> None:
        """Start in the background."""

    @abstractmethod
    def stop(self) -> None:
        """Ask the storm to end; see `has_ended`."""

    @abstractmethod
    def has_ended(self, timeout_s: float) -> bool:
        """Wait until the storm has ended, or `timeout_s`; return whether it has."""

    def run(self, wait_for_stop: Callable[[float], bool]) -> None:
        """Kill and start until `wait_for_stop`, which waits for some seconds, returns True."""
        while not wait_for_stop(0):
            try:
                was = self._system.state(self._node)
                self._down.keep(self._node, RestartStorm.kind)
                self._system.kill(self._node)
                self.kills += was is not State.DEAD
                self._down.start(self._node, RestartStorm.kind, self._system.start)
            except LabrysError:
                # Other faults may hit the node too. The undo starts it, and reports errors.
                self.refused += 1
            wait_for_stop(self._rng.uniform(0.5, 1.5) * self._up_s)

    def facts(self) -> dict[str, int]:
        """Return the number of kills, and how often a kill or start failed."""
        return {"kills": self.kills, "refused": self.refused}


class _ThreadStorm(Storm):
    def __init__(
        self, system: System, node: str, up_s: float, seed: str, down: DownNodes | None = None
    ) -> None:
        super().__init__(system, node, up_s, seed, down)
        self._stop = threading.Event()
        self._thread = threading.Thread(
            target=self.run, args=(self._stop.wait,), name=f"storm-{node}", daemon=True
        )

    def begin(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        self._stop.set()

    def has_ended(self, timeout_s: float) -> bool:
        self._thread.join(timeout_s)
        return not self._thread.is_alive()

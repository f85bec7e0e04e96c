"""Leadership: the leader transfers its leadership to another node, while clients are at work.

A transfer takes a moment and needs no undo: the new leader stays. `membership` removes leaders.
"""

import random
from collections.abc import Mapping
from typing import Any, Final

from labrys.checkers.fault import REFUSED
from labrys.control.errors import ClusterError
from labrys.control.nemesis.cluster.members import whole_nodes
from labrys.control.nemesis.events.polling import poll
from labrys.control.nemesis.package import FaultPackage, Options, Outcome, Planned
from labrys.control.systems.base import HandingSystem, HandsOver

TRANSFER_TIMEOUT_S: Final = 1.5
"""Short, because other faults wait for it, and a target that is cut off never becomes leader."""
_SETTLE_TIMEOUT_S: Final = 1.5
"""How long to wait for the cluster to have a leader."""
_POLL_S: Final = 0.05


class Leadership(FaultPackage):
    """Asks the leader to transfer its leadership to a random node."""

    kind = "leadership"
    start_f = "transfer"
    stop_f = "keep-leader"
    undo_order = 3
    strike_order = 0
    mechanism = "leadership transfer by the system's API"
    evidence = "the leader afterwards"
    undo_description = "nothing: the new leader stays"
    options_type = Options
    choices = "interval_s"
    nodes_min = 2
    system_capability = HandsOver
    system: HandingSystem

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the nodes in random order: the first one that can take over is chosen."""
        nodes = list(self.env.nodes)
        random.Random(f"{seed}/{turn}").shuffle(nodes)
        return {"order": nodes}

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Look up the leader and choose its successor: a voter with all its data, if possible."""
        leader = self._leader()
        others = [node for node in plan["order"] if node != leader]
        fit = whole_nodes(self.system, others) & {*(self.system.members() or ())}
        successor = next((node for node in others if node in fit), others[0])
        settled = {**plan, "from": leader, "to": successor, **self._why_no_leader()}
        return Planned((successor,), settled)

    def _leader(self) -> str | None:
        """Wait for a leader and return it; None if there is none for too long."""
        return next(iter(poll(self.system, self.leaders, _SETTLE_TIMEOUT_S, _POLL_S)), None)

    def apply(self, planned: Planned) -> Outcome:
        """Transfer the leadership. During other faults the cluster may refuse: then no effect."""
        (successor,) = planned.targets
        try:
            self.system.transfer_leadership(successor, TRANSFER_TIMEOUT_S)
        except ClusterError as error:
            done = {successor: f"did not become leader: {error}"}
            return Outcome(done, {REFUSED: str(error)}, took_effect=False)
        before = planned.plan["from"]
        return Outcome(
            done={successor: "is leader"},
            observed={successor: {"before": before, "after": successor}},
            took_effect=before is not None,
        )

    def acts_on(self, planned: Planned) -> tuple[()]:
        return ()

    def undo(self) -> Outcome:
        """Nothing to undo: the new leader stays."""
        return Outcome()

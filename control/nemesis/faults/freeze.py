"""Freezes: a whole node stops, with all its processes, and continues later.

A pause stops only the database; a freeze stops the whole machine. Packets wait in its kernel,
timers fire late, and no other fault can start or end on it. So a schedule starts the other faults
before a freeze and ends them after it. Otherwise the node is thawed for their steps.
"""

from typing import Any

from labrys.control.environments.base import Freezable, on_nodes
from labrys.control.errors import MachineError
from labrys.control.nemesis.aimed import AimedFault
from labrys.control.nemesis.package import Outcome, Planned, each


class Freeze(AimedFault):
    """Freezes all processes on the targets. When the fault ends, all nodes are thawed."""

    kind = "freeze"
    start_f = "freeze"
    stop_f = "thaw"
    undo_order = -2
    """First of all: nothing else can be undone on a frozen node."""
    bars_undo = True
    strike_order = 5
    holds = 0.3
    """All faults of a round start within half an interval (see `schedule`), this one last, and the
    first undo comes after a whole interval."""
    mechanism = "docker pause, or SIGSTOP to all processes of a namespace"
    evidence = "number of frozen processes"
    undo_description = "docker unpause, SIGCONT"
    needs_process = True
    capability = Freezable
    without = (
        "this environment cannot freeze a whole node; use --faults pause, which stops only the "
        "database"
    )

    def apply(self, planned: Planned) -> Outcome:
        """Freeze the targets, in parallel."""
        found, errors = each(planned.targets, self._freezer().freeze)
        observed: dict[str, Any] = {node: {"processes": count} for node, count in found.items()}
        return Outcome(
            done=dict.fromkeys(found, "frozen"),
            observed=observed,
            took_effect=any(count > 0 for count in found.values()),
            errors=errors,
        )

    def undo(self) -> Outcome:
        """Thaw all nodes, in parallel."""
        found, errors = each(self._undone_nodes, self._freezer().thaw)
        done = {
            node: "thawed" if was_frozen else "was not frozen" for node, was_frozen in found.items()
        }
        return Outcome(done=done, errors=errors)

    def set_up(self) -> None:
        """Thaw what an earlier run may have left."""
        on_nodes(self.env.nodes, self._freezer().thaw)

    def tear_down(self) -> None:
        """Thaw all nodes."""
        on_nodes(self.env.nodes, self._freezer().thaw)

    def _freezer(self) -> Freezable:
        if not isinstance(self.env, Freezable):
            raise MachineError(f"freeze: not available with --env {self.env.name}: {self.without}")
        return self.env

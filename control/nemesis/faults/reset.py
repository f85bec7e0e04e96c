"""Resets: TCP connections between nodes break while the network works.

Peers reconnect at once; messages in flight are lost, and the sender cannot know whether they
arrived. There is nothing to undo.
"""

from typing import Any

from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.network.rule_fault import NetFault
from labrys.control.nemesis.package import Outcome, Planned


class Reset(NetFault, EventFault):
    """Aborts all connections between the targets and their peers; clients stay connected."""

    kind = "reset"
    start_f = "reset"
    stop_f = "reconnect"
    mechanism = "ss -K aborts TCP connections"
    evidence = "the connections that ss aborted"
    undo_description = "nothing: peers reconnect"
    _net_kind = "reset"
    needs_undo = False

    def apply(self, planned: Planned) -> Outcome:
        """Abort the connections of the targets; the evidence is their number."""
        died, errors = self._each(planned.targets, self._net.reset)
        observed: dict[str, Any] = {node: {"connections": by} for node, by in died.items() if by}
        return Outcome(
            done={node: f"lost {sum(by.values())} connections" for node, by in died.items()},
            observed=observed,
            took_effect=bool(observed),
            errors=errors,
        )

    def undo(self) -> Outcome:
        """Nothing to undo: the nodes can reconnect."""
        return Outcome()

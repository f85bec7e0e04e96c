"""The corruption check: do all nodes that applied the same entries have the same state?

After each 1,000 entries (`--audit-entries`) every node reports the hash of its state to the leader,
which compares them. A node whose state differs from that of a majority stops: a replica that
computed something else, through a bug or bad memory, must not answer clients. Without a majority
that agrees, nothing follows.
"""

from collections.abc import Mapping

from labrys.node.errors import MachineError
from labrys.node.limits import Limits
from labrys.node.raft.configuration import Configuration
from labrys.node.raft.messages import Diverged, NodeId, StateReport

AUDIT_EVERY = Limits().audit_entries
"""Indexes between two comparisons, unless it is set."""
REMEMBERED = 16
"""Comparisons that are kept, for reports that come late."""


class DivergedState(MachineError):
    """This node's state differs from that of the others."""


class Audit:
    """One node's part of the check: every node remembers its hashes, the leader compares them."""

    def __init__(self, node: NodeId, every: int = AUDIT_EVERY) -> None:
        """Compare every so many indexes; reports about others are passed over."""
        self.every = every
        self._node = node
        self._own: dict[int, int] = {}
        self._reports: dict[int, dict[NodeId, int]] = {}

    def note(self, index: int, state_hash: int) -> StateReport:
        """Remember this node's own hash and return the report for the leader."""
        self._own[index] = state_hash
        while len(self._own) > REMEMBERED:
            del self._own[min(self._own)]
        return StateReport(index, state_hash)

    def compare(
        self, sender: NodeId, report: StateReport, configuration: Configuration
    ) -> list[tuple[NodeId, Diverged]]:
        """As leader, take in a report; return the nodes that differ and what to send them."""
        if report.index % self.every or report.index <= 0:
            return []
        reports = self._reports.setdefault(report.index, {})
        reports[sender] = report.state_hash
        while len(self._reports) > REMEMBERED:
            del self._reports[min(self._reports)]
        right = _agreed(reports, configuration)
        if right is None:
            return []
        verdict = Diverged(report.index, right)
        return [(node, verdict) for node, found in reports.items() if found != right]

    def check(self, verdict: Diverged) -> None:
        """Raise DivergedState if this node's state indeed differs from the reported one."""
        own = self._own.get(verdict.index)
        if own is not None and own != verdict.state_hash:
            raise DivergedState(
                "this node is stopping, because its state differs from the majority's at index "
                f"{verdict.index} (hash {own:016x}, majority {verdict.state_hash:016x}). Check its "
                "memory and disk, then start it with an empty --data"
            )


def _agreed(reports: Mapping[NodeId, int], configuration: Configuration) -> int | None:
    for state_hash in {*reports.values()}:
        holders = {node for node, found in reports.items() if found == state_hash}
        if configuration.has_quorum(holders):
            return state_hash
    return None

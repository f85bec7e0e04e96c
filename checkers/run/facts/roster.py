"""The roster of a cluster: who votes, who leads and who has lost data, at each moment of a run."""

from bisect import bisect_right
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise
from operator import attrgetter
from typing import Final

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FOREVER
from labrys.checkers.logs.excuses import Excuses
from labrys.checkers.run.facts.times import Interval
from labrys.checkers.status import LEADER, Status

FORGETS: Final = "forgets"
"""In the plan of a fault: its targets may lose their data, and with it their terms and votes."""
_LEARNERS: Final = frozenset({"learner", "nonvoter", "non-voter", "non_voter", "observer"})
"""The roles that do not vote. They count only for a store that does not report its members."""
_REPLACING: Final = frozenset({"corrupt", "membership"})
"""The faults that end only when an emptied node has caught up."""


def forgetful_nodes(faults: Sequence[FaultEvent]) -> set[str]:
    """Return the nodes whose data a fault may have erased."""
    return {
        node
        for fault in faults
        if fault.plan.get(FORGETS) is True
        for node in (*fault.targets, *fault.plan.get("or_later", ()))
    }


class Roster:
    """Reads the statuses of the nodes and the ledger of the faults."""

    def __init__(self, evidence: Evidence, written_ns: Mapping[str, Sequence[int]] = {}) -> None:
        """`written_ns` has, by node, when writes began that it has acknowledged, in order."""
        self._faults = evidence.faults
        self._leaders = evidence.leaders
        self._written_ns = written_ns
        self._answers = {
            node: [status for status in statuses if status.error is None]
            for node, statuses in evidence.statuses.items()
        }

    def voters(self, nodes: Collection[str], during: Interval) -> set[frozenset[str]]:
        """Return each set of voters that the cluster of `nodes` may have had during a time."""
        answers = {node: self._during(node, during) for node in nodes}
        listed = {
            frozenset(name for name, votes in status.members.items() if votes)
            for its in answers.values()
            for status in its
            if status.members
        }
        roles = {node: {each.role in _LEARNERS for each in its} for node, its in answers.items()}
        fewest = frozenset(node for node in nodes if True not in roles[node])
        most = frozenset(node for node in nodes if roles[node] != {True})
        return (listed or {fewest, most}) - {frozenset()} or {frozenset(nodes)}

    def may_have_led(self, fault: FaultEvent, until_ns: int) -> bool:
        """Whether a target of a fault may have been the leader while the fault lasted."""
        leader = self._leaders.get(fault.id)
        answers = (self._during(node, (fault.time, until_ns)) for node in fault.targets)
        has_claimed = any(status.role == LEADER for its in answers for status in its)
        return has_claimed or leader is None or leader in fault.targets

    def unfit(self, node: str) -> Iterator[Interval]:
        """Yield the times in which even a correct node may not work, although no fault is active.

        Unless the node has lost flushed data, they end once it has shown that it works again.
        """
        answers = self._answers.get(node, ())
        applied_ns = [
            earlier.time  # It has applied these entries since then.
            for earlier, later in pairwise(answers)
            if (later.applied or 0) > (earlier.applied or 0) > 0
        ]
        worked_ns = sorted([*self._written_ns.get(node, ()), *applied_ns])
        yield from Excuses(self._faults, node).aftermaths(worked_ns)
        for fault in self._faults:
            if fault.kind not in _REPLACING and node in forgetful_nodes([fault]):
                yield fault.time, self._caught_up_ns(node, fault)

    def _caught_up_ns(self, node: str, fault: FaultEvent) -> int:
        """Return when an emptied node had applied all that any node had when the fault ended."""
        ends = (e.time for e in self._faults if (e.id, e.stage) == (fault.id, FaultStage.UNDONE))
        end_ns = next(ends, FOREVER)
        every = (status for its in self._answers.values() for status in its)
        owed = max((each.applied or 0 for each in every if each.time <= end_ns), default=0)
        later = (status for status in self._answers.get(node, ()) if status.time > end_ns)
        return next((each.time for each in later if (each.applied or -1) >= owed), FOREVER)

    def _during(self, node: str, during: Interval) -> list[Status]:
        """Return the answers of a time, with the last one before it and the first one after it."""
        answers = self._answers.get(node, [])
        before, until = (bisect_right(answers, at_ns, key=attrgetter("time")) for at_ns in during)
        return answers[max(before - 1, 0) : until + 1]

"""The roster of a cluster: who votes, who leads and who has lost data, at each moment of a run."""

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import pairwise
from operator import attrgetter, itemgetter
from typing import Final, TypeAlias, TypeVar

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FOREVER
from labrys.checkers.logs.excuses import Excuses
from labrys.checkers.run.facts.times import Interval
from labrys.checkers.status import LEADER, Status, by_group

_T = TypeVar("_T")
_Answers: TypeAlias = Mapping[str, Sequence[Status]]

_TIME: Final = attrgetter("time")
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
    """Reads the statuses of the nodes, the system's `members` and the ledger of the faults."""

    def __init__(self, evidence: Evidence, written_ns: Mapping[str, Sequence[int]] = {}) -> None:
        """`written_ns` has, by node, when writes began that it has acknowledged, in order."""
        self._faults = evidence.faults
        self._leaders = evidence.leaders
        self._named_voters = evidence.voters
        self._written_ns = written_ns
        self._groups = {
            group: {node: [it for it in its if it.error is None] for node, its in nodes.items()}
            for group, nodes in by_group(evidence.statuses).items()
        }

    def voters(self, nodes: Collection[str], during: Interval) -> set[frozenset[str]]:
        """Return each set of voters that a Raft group of `nodes` may have had during a time."""
        named = [each for each in self._named_voters if not {*nodes}.isdisjoint(each[1])]
        by_system = {frozenset(names) for _, names in _around(named, during, itemgetter(0))}
        found: set[frozenset[str]] = set()
        for group, answers in self._groups.items():
            hosts = [node for node in nodes if group is None or node in answers]
            told = {node: _around(answers.get(node, ()), during, _TIME) for node in hosts}
            found |= _listed_voters(told) or by_system or _voters_by_role(told)
        return found - {frozenset()} or by_system or {frozenset(nodes)}

    def learners(self, nodes: Collection[str]) -> set[str]:
        """Return the members that have never had a vote. A node that no status lists is none."""
        every = (status for node in nodes for its in self._answers(node) for status in its)
        listed = {name for status in every for name in status.members or ()}
        return (listed or {*nodes}).difference(*self.voters(nodes, (0, FOREVER)))

    def may_have_led(self, fault: FaultEvent, until_ns: int) -> bool:
        """Whether a target of a fault may have been a leader while the fault lasted."""
        leader = self._leaders.get(fault.id)
        has_claimed = any(
            status.role == LEADER
            for node in fault.targets
            for answers in self._answers(node)
            for status in _around(answers, (fault.time, until_ns), _TIME)
        )
        return has_claimed or leader is None or leader in fault.targets

    def excused(self, node: str) -> Iterator[Interval]:
        """Yield the times in which even a correct node may not work, although no fault is active.

        Unless the node has lost flushed data, they end once it has shown that it works again.
        """
        applied_ns = [
            earlier.time  # It has applied these entries since then.
            for answers in self._answers(node)
            for earlier, later in pairwise(answers)
            if (later.applied or 0) > (earlier.applied or 0) > 0
        ]
        worked_ns = sorted([*self._written_ns.get(node, ()), *applied_ns])
        yield from Excuses(self._faults, node).aftermaths(worked_ns)

    def unfit(self, node: str) -> Iterator[Interval]:
        """Yield the same times, and those in which the node lacks the data that a fault erased."""
        yield from self.excused(node)
        for fault in self._faults:
            if fault.kind not in _REPLACING and node in forgetful_nodes([fault]):
                undone = (each for each in self._faults if each.stage is FaultStage.UNDONE)
                end_ns = next((each.time for each in undone if each.id == fault.id), FOREVER)
                groups = (its for its in self._groups.values() if node in its)
                caught_up_ns = (_caught_up_ns(node, its, end_ns) for its in groups)
                yield fault.time, max(caught_up_ns, default=FOREVER)

    def _answers(self, node: str) -> Iterator[Sequence[Status]]:
        """Yield the answers of a node for each of its groups."""
        return (its[node] for its in self._groups.values() if node in its)


def _listed_voters(answers: _Answers) -> set[frozenset[str]]:
    lists = (status.members for its in answers.values() for status in its)
    return {frozenset(name for name in each if each[name]) for each in lists if each}


def _voters_by_role(answers: _Answers) -> set[frozenset[str]]:
    """Return the fewest and the most nodes that may have voted."""
    roles = {node: {each.role in _LEARNERS for each in its} for node, its in answers.items()}
    fewest = frozenset(node for node in roles if True not in roles[node])
    return {fewest, frozenset(node for node in roles if roles[node] != {True})}


def _caught_up_ns(node: str, answers: _Answers, emptied_ns: int) -> int:
    """Return when an emptied node led, or had applied all that any node had at that time."""
    every = (status for its in answers.values() for status in its)
    owed = max((each.applied or 0 for each in every if each.time <= emptied_ns), default=0)
    later = (status for status in answers[node] if status.time > emptied_ns)
    whole = (each for each in later if each.role == LEADER or (each.applied or -1) >= owed)
    return next((each.time for each in whole), FOREVER)


def _around(answers: Sequence[_T], during: Interval, time_of: Callable[[_T], int]) -> Sequence[_T]:
    """Return the answers of a time, with the last one before it and the first one after it."""
    before, until = (bisect_right(answers, at_ns, key=time_of) for at_ns in during)
    return answers[max(before - 1, 0) : until + 1]

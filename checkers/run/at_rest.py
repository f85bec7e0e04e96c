"""What each node owes once a cluster has recovered and its clients have ended.

Every voter has to catch up, and the members have to agree on who they are. The run waits for that,
and the raft-status checker judges the last answers.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final

from labrys.checkers.checker import Evidence
from labrys.checkers.kinds import MEMBERS_DIFFER, STUCK_FOLLOWER
from labrys.checkers.proof import of_node
from labrys.checkers.run.facts.roster import Roster
from labrys.checkers.status import LEADER, Status, term_order
from labrys.checkers.text import counted
from labrys.checkers.verdict import Finding

_APPLYING: Final = frozenset(
    {None, LEADER, "follower", "candidate", "precandidate", "pre-candidate"}
)
"""A node with another role, such as a witness, need not apply entries."""


class AtRest:
    """The latest answers of the nodes of one Raft group."""

    def __init__(self, evidence: Evidence) -> None:
        self._statuses = statuses = evidence.statuses
        roster = Roster(evidence)
        last = {node: its[-1] for node, its in statuses.items()}
        now_ns = max((status.time for status in last.values()), default=0)
        self.judged = {
            node: status
            for node, status in last.items()
            if not any(start_ns <= now_ns < end_ns for start_ns, end_ns in roster.excused(node))
        }
        """The last answer of each node that no fault excuses."""
        answers = [status for status in self.judged.values() if status.error is None]
        leaders = [status for status in answers if status.role == LEADER]
        self._has_rivals = len(leaders) > 1 and all(each.any_term is None for each in leaders)
        """Whether several nodes lead. They may belong to different groups, and are not compared."""
        if self._has_rivals:
            answers = []
        self.newest = max(answers, key=_progress, default=None)
        """The answer that the others are compared with."""
        members = self.newest and self.newest.members
        self._members = [status for status in answers if not members or status.node in members]
        self._voters = [
            status
            for status in self._members
            if status.role in _APPLYING and (not members or members[status.node])
        ]

    def behind(self, index: int) -> list[str]:
        """Return the voters that have not reached an index.

        A follower may learn of a commit only with the next entry, and a store may report its index
        in batches. So a node is not behind by one entry, or by less than its smallest step so far.
        """
        return [
            status.node
            for status in self._voters
            if status.applied is not None
            and index - status.applied >= max(2, _smallest_step(self._statuses[status.node]))
        ]

    def dissenting(self) -> list[Status]:
        """Return the answers of members that list other members than the newest answer."""
        members = self.newest and self.newest.members
        return [each for each in self._members if members and each.members not in (None, members)]

    def findings(self) -> Iterator[Finding]:
        """Yield what is still wrong after labrys has waited. A slow follower is not a finding."""
        if (newest := self.newest) is None or newest.waited_s is None:
            return
        after = f"{newest.waited_s:.0f} s after the recovery"
        for status in self._voters:
            since_ns = _unchanged_since_ns(self._statuses[status.node])
            if status.owed and status.time - since_ns >= newest.waited_s * 1e9 / 2:
                stands = f"has stayed at applied index {status.applied}"
                reached = f"has reached {newest.applied}"
                message = (
                    f"Stuck follower: {status.node} {stands} since {since_ns / 1e9:.1f} s, while "
                    f"{newest.node} {reached}. It had still not caught up {after}."
                )
                yield _finding(STUCK_FOLLOWER, message, {status.node: stands, newest.node: reached})
        for status in self.dissenting():
            lists = {each.node: f"lists {each.members_in_words()}" for each in (status, newest)}
            told = ", but ".join(f"{node} {its}" for node, its in lists.items())
            yield _finding(MEMBERS_DIFFER, f"Members differ: {after}, {told}.", lists)

    def remarks(self) -> Iterator[str]:
        """Yield what the last answers show, if they have no findings."""
        if self._has_rivals:
            yield "not checked whether the nodes catch up, because several lead without a term"
        if self.newest is None or self.newest.waited_s is None or self.newest.applied is None:
            return
        checked = [status for status in self._voters if status.applied is not None]
        if caught_up := sum(not status.owed for status in checked):
            yield f"{counted(caught_up, 'voter')} caught up"
        if slow := [status.node for status in checked if status.owed]:
            yield f"still catching up: {', '.join(slow)}"
        if others := sorted(self._statuses.keys() - {status.node for status in checked}):
            yield f"not required to catch up: {', '.join(others)}"


def _finding(kind: str, message: str, facts: Mapping[str, str]) -> Finding:
    """The first of the `facts` is about the node that is to blame."""
    proof = [of_node(node, says) for node, says in facts.items()]
    return Finding(message, data={"anomaly": kind, "proof": proof, "node": next(iter(facts))})


def _progress(status: Status) -> tuple[int, bool, tuple[int, ...]]:
    return status.applied or 0, status.role == LEADER, term_order(status.any_term)


def _smallest_step(statuses: Sequence[Status]) -> int:
    indexes = [status.applied for status in statuses if status.applied]
    return min(
        (later - earlier for earlier, later in pairwise(indexes) if later > earlier), default=0
    )


def _unchanged_since_ns(statuses: Sequence[Status]) -> int:
    """Return when a node first reported the index that it has now."""
    answers = [status for status in statuses if status.error is None]
    changes = [later for earlier, later in pairwise(answers) if later.applied != earlier.applied]
    return (changes[-1] if changes else answers[0]).time

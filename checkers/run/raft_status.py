"""The raft-status checker: what the nodes answered when they were asked must not contradict Raft.

Many stores read their role and their term one after the other, so an answer can pair the role
before an election with the term after it. A pair therefore counts only if two answers in a row have
it. The commit index is not judged: it may fall after a restart, which can pass unnoticed.
"""

from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.proof import Fact
from labrys.checkers.run.raft_rules import LEADER, RaftRules
from labrys.checkers.status import Status
from labrys.checkers.support.reads import reads_run
from labrys.checkers.verdict import Cause, CheckResult, Verdict

HOOK: Final = "poll_raft_status"


class _Answer(NamedTuple):
    node: str
    time: int

    def where(self) -> str:
        return f"its status at {self.time / 1e9:.1f} s"

    def fact(self, says: str) -> Fact:
        return {"node": self.node, "at_ns": self.time, "says": says}

    def place(self) -> dict[str, Any]:
        return {"at_ns": self.time}


@reads_run
class RaftStatus:
    """Checks the statuses that `poll_raft_status` has returned for violations of Raft's invariants.
    The verdict is unknown if no node has answered."""

    name = "raft-status"

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Read the statuses of `evidence`."""
        rules = RaftRules(evidence.faults, is_early=True, is_alone=len(evidence.statuses) == 1)
        for statuses in evidence.statuses.values():
            _read(statuses, rules)
        every = [status for statuses in evidence.statuses.values() for status in statuses]
        if result := rules.broken() or _unusable(every):
            return result
        told = [rules.leaders_in_words()] * bool(rules.leaders)
        told += ["no term went back"] * bool(rules.terms)
        told += [f"state hashes agree ({rules.compared} checked)"] * bool(rules.compared)
        if told:
            return CheckResult(Verdict.VALID, "; ".join(told), data=rules.data())
        if all(status.term is None and status.state_hash is None for status in every):
            return CheckResult(Verdict.VALID, "the status has no term and no state hash to check")
        return CheckResult(
            Verdict.UNKNOWN,
            "no node repeated its term, and no two had a state hash at the same index",
            hint="run the test for longer",
            cause=Cause.NOTHING_TO_COMPARE,
        )


def _read(statuses: Sequence[Status], rules: RaftRules) -> None:
    """Take in the answers of one node."""
    last: Status | None = None
    for status in statuses:
        if status.error is not None:
            last = None
            continue
        said = _Answer(status.node, status.time)
        if last is None or last.starts != status.starts:
            rules.restart(status.node)
        # A node that is still reading its disk says 0.
        elif status.term and (last.role, last.term) == (status.role, status.term):
            rules.term(said, status.term)
            if status.role == LEADER:
                rules.lead(said, status.term)
        if status.applied and status.state_hash is not None:
            rules.state(said, status.applied, status.state_hash)
        last = status


def _unusable(statuses: Sequence[Status]) -> CheckResult | None:
    """Return why the user's method tells nothing, if it seems to be mistaken."""
    roles = sorted({status.role for status in statuses if status.role})
    has_terms = any(status.term for status in statuses)
    if all(status.error is not None for status in statuses):
        says, hint = f"no node reported its status: {statuses[0].error}", f"fix {HOOK}()"
    elif roles and LEADER not in roles and (roles != ["follower"] or has_terms):
        says = f"no node reported the role {LEADER}, only {', '.join(roles[:5])}"
        hint = f"{HOOK}() has to translate the store's word for that role"
    elif any(each.state_hash is not None and each.applied is None for each in statuses):
        says, hint = "a state_hash has no index", f"{HOOK}() has to return `applied` with it"
    else:
        return None
    return CheckResult(Verdict.UNKNOWN, says, hint=hint, cause=Cause.UNSUITABLE)

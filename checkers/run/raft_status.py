"""The raft-status checker: what the nodes answered when they were asked must not contradict Raft.

Many stores read their role and their term one after the other, so an answer can pair the role
before an election with the term after it. A pair therefore counts only if two answers in a row have
it. The commit index is not judged: it may fall after a restart, which can pass unnoticed.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any, Final, NamedTuple, TypeVar

from msgspec.structs import replace

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.kinds import STUCK_FOLLOWER, TWO_LEADERS
from labrys.checkers.logs.excuses import AFTER_REPAIR_NS
from labrys.checkers.proof import Fact
from labrys.checkers.run.at_rest import AtRest
from labrys.checkers.run.facts.fault_spans import spans_of
from labrys.checkers.run.facts.roster import Roster
from labrys.checkers.run.facts.times import Times
from labrys.checkers.run.raft_rules import RaftRules, violation
from labrys.checkers.status import LEADER, Status, by_group, term_order
from labrys.checkers.support.fault_effects import without_commands
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict

_T = TypeVar("_T")

HOOK: Final = "poll_raft_status"
_GROUPS_TOLD: Final = 3
_MISTAKEN_NS: Final = 5 * 10**9
"""A node that has only just started may give an incomplete answer, so a mistake has to last."""
_HINTS: Final = {
    TWO_LEADERS: "if your store may elect several leaders in a term, as openraft does by default, "
    f"let {HOOK}() return the whole ballot as `term`, such as [term, node id]",
    STUCK_FOLLOWER: "if a follower may need longer to catch up, raise healthy_within_s",
}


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
    """Checks the statuses that `poll_raft_status` has returned for violations of Raft's invariants,
    and that every voter catches up after the recovery. The verdict is unknown if no node has
    answered, or if that method fails for a node without a fault."""

    name = "raft-status"

    def __init__(self, forgetting_logs: Sequence[str] = ()) -> None:
        """With `forgetting_logs`, a node says that it has erased its term on purpose."""
        self._forgetting_logs = forgetting_logs

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Read the statuses of `evidence`."""
        forgetting = {
            node
            for words in self._forgetting_logs
            for node, log in evidence.logs.items()
            if any(words in line for line in log)
        }
        groups = {
            name: _Group(replace(evidence, statuses=statuses), forgetting)
            for name, statuses in by_group(evidence.statuses).items()
        }
        data = {name: group.rules.data() for name, group in groups.items()}
        data_of_all = data[None] if [*data] == [None] else {"groups": _named(data)}
        findings = [_in_group(name, it) for name, group in groups.items() for it in group.findings]
        if result := violation(findings, data_of_all):
            return replace(result, hint=_HINTS.get(result.findings[0].data["anomaly"]))
        every = [status for statuses in evidence.statuses.values() for status in statuses]
        if result := _unusable(every, [*_failures(evidence)]):
            return result
        summaries = {name: group.summary for name, group in groups.items()}
        if any(summaries.values()):
            return CheckResult(Verdict.VALID, _joined(summaries), data=data_of_all)
        return CheckResult(
            Verdict.UNKNOWN,
            "no node repeated its term, and no two had a state hash at the same index",
            hint="run the test for longer",
            cause=Cause.NOTHING_TO_COMPARE,
        )


class _Group:
    """What the answers of one Raft group show."""

    def __init__(self, evidence: Evidence, forgetting: Collection[str]) -> None:
        statuses, at_rest = evidence.statuses, AtRest(evidence)
        self.rules = rules = RaftRules(evidence.faults, is_early=True, is_alone=len(statuses) == 1)
        for node, its in statuses.items():
            _read(its, rules, keeps_term=node not in forgetting)
        self.findings = [*rules.findings, *at_rest.findings()]
        told = [rules.leaders_in_words()] * bool(rules.leaders)
        told += ["no term went back"] * bool(rules.terms)
        told += [f"state hashes agree ({rules.compared} checked)"] * bool(rules.compared)
        every = (status for its in statuses.values() for status in its)
        if not told and all(each.any_term is None and each.state_hash is None for each in every):
            told = ["the status has no term and no state hash to check"]
        if told and (erased := sorted(statuses.keys() & forgetting)):
            told += [f"the term of {', '.join(erased)} was reset on purpose, and is not checked"]
        self.summary = "; ".join([*told, *at_rest.remarks()] if told else ())
        """Empty if there was nothing to compare."""


def _named(by_name: Mapping[str | None, _T]) -> dict[str, _T]:
    return {name or "": each for name, each in by_name.items()}


def _in_group(group: str | None, finding: Finding) -> Finding:
    if group is None:
        return finding
    message = f"{finding.message.removesuffix('.')}, in the Raft group {group}."
    return Finding(message, data={**finding.data, "group": group})


def _joined(summaries: Mapping[str | None, str]) -> str:
    if [*summaries] == [None]:
        return summaries[None]
    told = [f"{name} ({its or 'nothing to compare'})" for name, its in summaries.items()]
    more = [f"and {len(told) - _GROUPS_TOLD} more"] * (len(told) > _GROUPS_TOLD)
    return f"{counted(len(told), 'Raft group')}: {', '.join([*told[:_GROUPS_TOLD], *more])}"


def _read(statuses: Sequence[Status], rules: RaftRules, *, keeps_term: bool) -> None:
    """Take in the answers of one node."""
    last: Status | None = None
    for status in statuses:
        if status.error is not None:
            last = None
            continue
        said, term = _Answer(status.node, status.time), status.any_term
        if last is None or last.starts != status.starts:
            rules.restart(status.node)
        # A node that is still reading its disk says 0.
        elif term and term_order(term)[0] and (last.role, last.any_term) == (status.role, term):
            if keeps_term:
                rules.term(said, term)
            if status.role == LEADER:
                rules.lead(said, term)
        if status.applied and status.state_hash is not None:
            rules.state(said, status.applied, status.state_hash)
        last = status


def _failures(evidence: Evidence) -> Iterator[Status]:
    """Yield an error for each node whose status could not be read although no fault excuses it."""
    roster = Roster(evidence)
    spans = spans_of(without_commands(evidence.faults))
    faulty = [(span.start_ns, span.end_ns + AFTER_REPAIR_NS) for span in spans]
    for node, statuses in evidence.statuses.items():
        last, excused = statuses[-1], [*roster.excused(node)]
        is_excused = any(start_ns <= last.time < end_ns for start_ns, end_ns in excused)
        if last.has_raised and last.waited_s is not None and not is_excused:
            yield last
        elif any(status.is_mistake for status in statuses):
            times = Times((one.time, to.time) for one, to in pairwise(statuses) if one.is_mistake)
            if times.without(Times([*faulty, *excused])).length_ns >= _MISTAKEN_NS:
                yield next(status for status in statuses if status.is_mistake)


def _unusable(statuses: Sequence[Status], failures: Sequence[Status]) -> CheckResult | None:
    """Return why the user's method tells too little, if it seems to be mistaken."""
    roles = sorted({status.role for status in statuses if status.role})
    has_terms = any(status.any_term for status in statuses)
    if all(status.error is not None for status in statuses):
        says, hint = f"no node reported its status: {statuses[0].error}", f"fix {HOOK}()"
    elif failures:
        nodes = ", ".join(status.node for status in failures)
        says = f"the status of {nodes} was not checked: {failures[0].error}"
        hint = f"fix {HOOK}(), or let it return None for a node that has no status"
    elif roles and LEADER not in roles and (roles != ["follower"] or has_terms):
        says = f"no node reported the role {LEADER}, only {', '.join(roles[:5])}"
        hint = f"{HOOK}() has to translate the store's word for that role"
    elif any(each.state_hash is not None and each.applied is None for each in statuses):
        says, hint = "a state_hash has no index", f"{HOOK}() has to return `applied` with it"
    else:
        return None
    return CheckResult(Verdict.UNKNOWN, says, hint=hint, cause=Cause.UNSUITABLE)

"""Eventual consistency: in the end all nodes answer the same, and have all that was acknowledged.

What that means differs by the kind of data (`Data`); when it is proven or disproven does not.
Only reads after which nobody would have waited convict. A write that was acknowledged by a node
without such a read may still be there alone, so it is owed by nobody. What is wrong only without
these two allowances is `unknown`.
"""

from collections.abc import Hashable, Sequence
from typing import Final, Protocol

from labrys.checkers import kinds
from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.by_key import LOST_AT, UNJUDGED, Tally, seen_since_changed
from labrys.checkers.eventual.final_reads import FinalReads, final_reads
from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.proof import ended
from labrys.checkers.support.causes import main_cause
from labrys.checkers.support.pace import paced
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Verdict, combine
from labrys.checkers.wording import answered, shown

REPAIRABLE: Final = frozenset({kinds.LOST, kinds.DIVERGENCE})
GAPS: Final = {"unread_nodes": "key replicas were not read at the end"}
"""See `ByKey._gaps`."""
NOT_REPEATED: Final = (
    "the final reads were not repeated; if the store is only lagging, give it time to converge "
    "before the final reads"
)
_TO_THE_END: Final = "let the run finish: only the final reads show which writes are lost"
_REPEAT: Final = "repeat the final reads until the nodes agree, as --option level=eventual does"


class Data(Protocol):
    """What one kind of data has to be in the end. `reads` are final ones, at least one."""

    def state(self, read: Operation) -> Hashable:
        """Return what a read found; the same for nodes that agree."""

    def difference(self, read: Operation, other: Operation) -> str:
        """Say what `read` answered, so that it stands out against the `other` one."""

    def look_for_loss(
        self, operations: Sequence[Operation], reads: Sequence[Operation], tally: Tally
    ) -> None:
        """Tell of what all `reads` lack."""

    def may_be_late(
        self, operations: Sequence[Operation], reads: Sequence[Operation], budget: Budget
    ) -> bool:
        """Whether writes with unknown outcome, still on their way, explain that `reads` differ."""


def judge_end(
    data: Data, operations: Sequence[Operation], since: int | None, budget: Budget
) -> CheckResult:
    """Judge the final reads of a key; `since` is the `final_phase` of its history."""
    end = final_reads(operations, since)
    if not end.reads:
        return _unread(operations, end, since)
    owed = paced(_owed(operations, end), budget)
    # A node that is away may have passed a write on to some of the others only.
    is_settled = end.asked is not None and _nodes(operations) <= _nodes(end.binding)
    certain = _look(data, owed, end.binding, budget, is_settled=is_settled)
    if certain.counts and since is not None and end.asked is None:
        return _unknown(
            "the final reads did not wait for the nodes to converge, and the nodes had not "
            "converged yet",
            _REPEAT,
        )
    if certain.counts:
        return _convicted(certain, end)
    silent = sorted(set(end.asked or ()) - _nodes(end.reads))
    if silent:
        hint = "see the logs of these nodes, or let the run finish"
        return _unknown(f"{', '.join(silent)} answered no final read", hint)
    if _look(data, operations, end.reads, budget, is_settled=True).counts:
        return _in_doubt(operations, end)
    unread = len(_nodes(operations) - _nodes(end.reads))
    return CheckResult(
        Verdict.VALID,
        f"converged in {counted(len(end.reads), 'final read')}",
        data={UNJUDGED: {"unread_nodes": [unread, unread + len(end.reads)]}},
    )


def missing(operations: Sequence[Operation]) -> str | None:
    """Say why a key proves nothing; see `ByKey.missing`."""
    last_write = max((one.call for one in operations if one.f != "read"), default=-1)
    if any(one.is_ok and (one.f != "read" or one.call > last_write) for one in operations):
        return seen_since_changed(operations)
    return seen_since_changed(operations) or "no write and no final read succeeded"


def with_end(during: CheckResult, end: CheckResult) -> CheckResult:
    """Return the result for a key, of those for all its reads and for the final ones."""
    verdict = combine([during.verdict, end.verdict])
    parts = [during, end] if during.verdict is verdict else [end, during]
    data = during.data | end.data
    if UNJUDGED in during.data and UNJUDGED in end.data:
        data[UNJUDGED] = during.data[UNJUDGED] | end.data[UNJUDGED]
    return CheckResult(
        verdict,
        "; ".join(part.summary for part in parts if part.summary),
        hint=parts[0].hint,
        findings=tuple(one for part in parts if part.verdict is verdict for one in part.findings),
        data=data,
        cause=main_cause(part.cause for part in parts),
    )


def _look(
    data: Data,
    operations: Sequence[Operation],
    reads: Sequence[Operation],
    budget: Budget,
    *,
    is_settled: bool,
) -> Tally:
    """Find what is wrong with `reads`. Unless it `is_settled`, writes may be on their way."""
    tally = Tally(budget)
    if not reads:
        return tally
    try:
        reads = paced(reads, budget)
        data.look_for_loss(operations, reads, tally)
        _look_for_divergence(data, operations, reads, tally, is_settled=is_settled)
    except BudgetSpent:
        if not tally.counts:  # else it is known that something is wrong
            raise
    return tally


def _look_for_divergence(
    data: Data,
    operations: Sequence[Operation],
    reads: Sequence[Operation],
    tally: Tally,
    *,
    is_settled: bool,
) -> None:
    first, state = reads[0], data.state(reads[0])
    other = next((read for read in reads if data.state(read) != state), None)
    if other is not None and (is_settled or not data.may_be_late(operations, reads, tally.budget)):
        pairs = ((first, other), (other, first))
        said = [answered(one, data.difference(one, rest)) for one, rest in pairs]
        tally.tell(
            kinds.DIVERGENCE,
            f"Divergence: in the final reads {said[0]}, but {said[1]}.",
            [first.call, other.call],
            [ended(one, f"its last answer is {shown(one.value)}") for one in (first, other)],
            moment=other.ret,
        )


def _owed(operations: Sequence[Operation], end: FinalReads) -> list[Operation]:
    """Return the operations, without the answers of nodes whose own end is not known."""
    if not end.asked:
        return list(operations)
    heard = _nodes(end.binding)
    return [
        one if one.is_fail or one.invoke.node in heard else Operation(one.invoke, None, one.client)
        for one in operations
        if one.f != "read" or one.invoke.node in heard
    ]


def _convicted(tally: Tally, end: FinalReads) -> CheckResult:
    lost = tally.counts[kinds.LOST]
    parts = [f"{lost} lost"] * bool(lost) + ["nodes differ"] * bool(tally.counts[kinds.DIVERGENCE])
    hint = NOT_REPEATED
    if end.asked is not None:
        hint = "if the store may take longer to converge, raise --option converge_s"
    return CheckResult(
        Verdict.INVALID,
        ", ".join(parts),
        hint=hint,
        findings=tally.findings(REPAIRABLE),
        data={
            kinds.LOST: lost,
            "diverged": tally.counts[kinds.DIVERGENCE],
            LOST_AT: tally.moments.get(kinds.LOST, []),
        },
    )


def _unread(operations: Sequence[Operation], end: FinalReads, since: int | None) -> CheckResult:
    if not any(one.is_ok and one.f != "read" for one in operations):
        return CheckResult(Verdict.VALID, "")  # nothing is owed
    if since == FOREVER:
        return _unknown("the run ended before its final reads", _TO_THE_END)
    if since is None and end.asked is None:
        return _unknown(
            "nothing was read after the last write", "end the history with a read on every node"
        )
    return _unknown("no final read succeeded", f"see the errors of the reads, or {_TO_THE_END}")


def _in_doubt(operations: Sequence[Operation], end: FinalReads) -> CheckResult:
    if len(end.binding) < len(end.reads):
        return _unknown("the final reads ended before the nodes converged", _TO_THE_END)
    if end.asked and (left_out := sorted(_nodes(operations) - set(end.asked))):
        summary = (
            f"the missing writes may be on {', '.join(left_out)}, which the final reads skipped"
        )
        return _unknown(
            summary, "see the logs of the skipped nodes to find out why they did not recover"
        )
    return _unknown(
        "the final reads differ only in writes that may still have been replicating", _REPEAT
    )


def _nodes(operations: Sequence[Operation]) -> set[str]:
    return {one.invoke.node for one in operations if one.invoke.node is not None}


def _unknown(summary: str, hint: str) -> CheckResult:
    return CheckResult(Verdict.UNKNOWN, summary, hint=hint, cause=Cause.INCOMPLETE)

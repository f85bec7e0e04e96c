"""The queue checker: what went in comes out, in whatever order.

After Jepsen's total-queue. That something is missing is known only when somebody found the queue
empty after it was put in: runs should end in a drain. A crashed dequeue may have taken one value,
and a crashed drain all there were, if they began before that. Only the last such answer counts: a
broker can hide a message for a while, and give it to a client that asks again.
"""

import bisect
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.checkers import kinds
from labrys.checkers.by_key import LOST_AT, ByKey, Tally
from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import began, ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import as_key, told
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.checkers.wording import (
    answered,
    before_it_began,
    by,
    client,
    ended_at,
    failed_before,
    failed_writes,
    shortened,
    unwritten,
    unwritten_kind,
)

AT_LEAST_ONCE: Final = "at-least-once"
EXACTLY_ONCE: Final = "exactly-once"


class _Value:
    """Who put a value in, and who took it out. Failed operations did nothing."""

    def __init__(self) -> None:
        self.puts: list[Operation] = []
        self.acknowledged: list[Operation] = []
        """The puts that succeeded."""
        self.takes: list[Operation] = []

    def put(self, operation: Operation) -> None:
        self.puts.append(operation)
        if operation.is_ok:
            self.acknowledged.append(operation)


class TotalQueue(ByKey):
    """Checks that no enqueued value is lost and that only enqueued values are dequeued. With
    `exactly-once`, no value may be dequeued twice.

    `dequeue` returns null, and `drain` its list, when the queue is empty.
    """

    name = "total-queue"
    functions: ClassVar[Mapping[str, str]] = {
        "enqueue": "enqueue",
        "dequeue": "dequeue",
        "drain": "drain",
    }
    levels = (AT_LEAST_ONCE, EXACTLY_ONCE)
    repairable = frozenset({"lost"})
    _collections = frozenset({"drain"})

    def assert_sound(self, operation: Operation) -> None:
        if operation.f == "drain" and operation.is_ok and not isinstance(operation.value, list):
            raise wanted(operation, "a list of values as its result", operation.value)

    def _convicts(self, kind: str) -> bool:
        return kind != "duplicated" or self.level == EXACTLY_ONCE

    def missing(self, operations: Sequence[Operation]) -> str | None:
        if any(taken for operation in operations for taken in _taken(operation)):
            return None
        return "nothing was ever dequeued"

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        values: dict[Any, _Value] = {}
        for operation in operations:
            if operation.f == "enqueue" and not operation.is_fail:
                key = as_key(operation.invoke.value)
                values.setdefault(key, _Value()).put(operation)
            for value in _taken(operation):
                tally.budget.spend()
                values.setdefault(as_key(value), _Value()).takes.append(operation)
        empty = next(filter(_found_empty, reversed(operations)), None)
        failed = failed_writes(operations)
        recovered = attempts = acknowledged = taken = 0
        open_ended: list[Any] = []
        gone: list[tuple[Any, _Value, int]] = []
        for key, value in paced(values.items(), tally.budget):
            recovered += bool(value.takes and value.puts and not value.acknowledged)
            attempts += len(value.puts)
            acknowledged += len(value.acknowledged)
            taken += len(value.takes)
            _look_at_takes(key, value, failed, tally)
            due = [
                put
                for put in value.acknowledged
                if empty is not None and (put.ret or 0) < empty.call
            ]
            if missing := _missing(due, value.takes):
                gone.append((key, value, missing))
            elif _missing(value.acknowledged, value.takes):
                open_ended.append(key)
        lost = sum(count for _, _, count in gone)
        excuses = 0.0 if empty is None else _excuses(operations, empty)
        if empty is not None and lost > excuses:
            _tell_of_lost(gone, excuses, empty, tally)
        bad = list(filter(self._convicts, ("lost", "unexpected", "duplicated")))
        is_bad = any(tally.counts[kind] for kind in bad)
        verdict, hint = (Verdict.INVALID if is_bad else Verdict.VALID), None
        parts = [f"{attempts} enqueued, {taken} dequeued"]
        if lost:
            parts.append(f"{lost} lost" if lost > excuses else f"{lost} taken by crashed dequeues")
        parts += [f"{tally.counts[kind]} {kind}" for kind in bad[1:] if tally.counts[kind]]
        if tally.counts["duplicated"] and "duplicated" not in bad:
            parts.append(f"{tally.counts['duplicated']} dequeued more than once")
        if open_ended:
            parts.append(f"{len(open_ended)} not dequeued but possibly still in the queue")
            if not is_bad:
                verdict, hint = Verdict.UNKNOWN, "make the workload drain the queue at the end"
        return CheckResult(
            verdict,
            ", ".join(parts),
            hint=hint,
            findings=tally.findings(bad),
            data={
                "attempts": attempts,
                "acknowledged": acknowledged,
                "taken": taken,
                "lost": lost if lost > excuses else 0,
                "unexpected": tally.counts["unexpected"],
                "duplicated": tally.counts["duplicated"],
                "recovered": recovered,
                "not_drained": len(open_ended),
                LOST_AT: tally.moments.get("lost", []),
            },
            cause=Cause.INCOMPLETE,
        )


def _taken(operation: Operation) -> list[Any]:
    """Return the values that an operation took out for certain."""
    if not operation.is_ok or operation.f == "enqueue":
        return []
    if operation.f == "drain":
        return list(operation.value)
    return [] if operation.value is None else [operation.value]


def _found_empty(operation: Operation) -> bool:
    """Whether nothing was left when this operation took effect."""
    is_last = operation.f == "drain" or (operation.f == "dequeue" and operation.value is None)
    return operation.is_ok and is_last


def _missing(puts: Sequence[Operation], takes: Sequence[Operation]) -> int:
    """Return how often a value was put in and cannot have come out by any of `takes`.

    Each takes out one, which went in before the take ended. So for the last put there has to be one
    take that ended after it began, for the last two there have to be two, and so on.
    """
    ends = sorted(take.ret or 0 for take in takes)
    missing = 0
    for count, put in enumerate(reversed(puts), start=1):
        later = len(ends) - bisect.bisect(ends, put.call)
        missing = max(missing, count - later)
    return missing


def _excuses(operations: Sequence[Operation], empty: Operation) -> float:
    """Return how many values crashed operations may have taken before the queue was `empty`."""
    assert empty.ret is not None, "it succeeded"
    crashed = [one.f for one in operations if one.is_info and one.call < empty.ret]
    return float("inf") if "drain" in crashed else crashed.count("dequeue")


def _look_at_takes(key: Any, value: _Value, failed: Mapping[Any, Operation], tally: Tally) -> None:
    takes, name = value.takes, shortened(told(key))
    if not value.puts:
        for take in takes:
            put = failed_before(failed, key, take)
            tally.tell(
                "unexpected",
                unwritten("enqueued", answered(take, name), put),
                [take.call],
                [ended(take, f"dequeued {told(key)}, which was never enqueued")],
                moment=(put or take).ret,
                precisely=unwritten_kind(put),
            )
        return
    early = value.puts[0].call
    for take in takes:
        if (take.ret or 0) < early:
            tally.tell(
                "unexpected",
                before_it_began(
                    f"Out too early: {answered(take, name)}", value.puts[0], "enqueue it"
                ),
                [take.call, early],
                [
                    ended(take, f"had dequeued {told(key)}"),
                    began(value.puts[0], f"began to enqueue {told(key)} only now"),
                ],
                moment=take.ret,
                precisely=kinds.TOO_EARLY,
            )
    puts, takes = _first_surplus(value)
    if takes:
        out = ", ".join(map(by, takes[:4])) + (", ..." if len(takes) > 4 else "")
        times = "once" if len(puts) == 1 else f"{len(puts)} times"
        tally.tell(
            "duplicated",
            f"Duplicate: {name} was enqueued {times} but dequeued {len(takes)} times: {out}.",
            [*(put.call for put in puts[:4]), *(take.call for take in takes[:4])],
            [
                *(began(put, f"began to enqueue {told(key)}") for put in puts[:4]),
                *(ended(take, f"dequeued {told(key)}") for take in takes[:4]),
            ],
            moment=takes[len(puts)].ret,
        )


def _first_surplus(value: _Value) -> tuple[list[Operation], list[Operation]]:
    """Return what was put in when more than that had come out, and what came out by the next put.

    Both are empty if there never was too much.
    """
    returns = sorted(take.ret or 0 for take in value.takes)
    for count, ret in enumerate(returns):
        end = value.puts[count].call if count < len(value.puts) else FOREVER
        if count and end > ret:
            return value.puts[:count], [take for take in value.takes if (take.ret or 0) < end]
    return [], []


def _tell_of_lost(
    gone: Sequence[tuple[Any, _Value, int]], excuses: float, empty: Operation, tally: Tally
) -> None:
    excused = (
        (
            f"; {excuses:g} of the missing values may have been taken by dequeues with an unknown "
            "outcome"
        )
        if excuses
        else ""
    )
    for key, value, count in gone:
        put = value.acknowledged[0]
        times = "" if count == 1 else f" {count} times"
        gone_since = "was never dequeued" if not value.takes else "was dequeued too few times"
        tally.tell(
            "lost",
            f"Lost{times}: {shortened(told(key))}, acknowledged {by(put)}, {gone_since}; "
            f"{client(empty)} "
            f"found the queue empty{ended_at(empty)}{excused}.",
            [put.call, empty.call],
            [
                began(put, f"began to enqueue {told(key)}"),
                ended(put, "the enqueue was acknowledged, so the value must be dequeued"),
                *(ended(take, f"dequeued {told(key)}") for take in value.takes[:4]),
                began(empty, "began to dequeue"),
                ended(empty, f"found the queue empty, and {told(key)} {gone_since}{excused}"),
            ],
            moment=put.ret,
        )

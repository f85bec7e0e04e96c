"""Judges a whole report folder of etcd's robustness tests."""

from collections.abc import Iterator
from heapq import merge
from pathlib import Path
from typing import Final

from labrys.checkers import kinds
from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.checker import Limits
from labrys.checkers.etcd.report import Undecided, clients, read_operations, read_watches
from labrys.checkers.etcd.revisions import Call, Revisions
from labrys.checkers.etcd.store import Wrong
from labrys.checkers.etcd.watches import Watches
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous

NAME: Final = "revisions"
"""Under which the result stands."""
_POLL_EVERY: Final = 1_024


def check_report(folder: Path, limits: Limits) -> CheckResult:
    """Judge a report, reading it in pieces. Raises HistoryError, OSError."""
    found = clients(folder)
    watches = Watches()
    revisions = None
    budget = Budget(limits)
    try:
        for number, client in found.items():
            watches.see(number, read_watches(client))
            budget.poll()
        revisions = Revisions(watches)
        for call in merge(*(_calls(*one) for one in found.items()), key=_called_at):
            revisions.take(call)
            if revisions.operations % _POLL_EVERY == 0:
                budget.poll()
        revisions.end()
    except Wrong as wrong:
        return CheckResult(
            Verdict.INVALID,
            f"not linearizable: {_summary(revisions, watches, len(found))}",
            findings=(Finding(f"{wrong}.", kind=kinds.NO_ORDER),),
        )
    except Undecided as undecided:
        return CheckResult(Verdict.UNKNOWN, str(undecided), hint=undecided.hint)
    except BudgetSpent as spent:
        return CheckResult(Verdict.UNKNOWN, f"reached {spent.limit}", hint=spent.hint)
    if not revisions.has_read:
        return vacuous("no read succeeded")
    return CheckResult(Verdict.VALID, f"linearizable: {_summary(revisions, watches, len(found))}")


def _calls(client: int, folder: Path) -> Iterator[Call]:
    return (Call(client, operation) for operation in read_operations(folder))


def _called_at(call: Call) -> int:
    return call.operation.call


def _summary(revisions: Revisions | None, watches: Watches, client_count: int) -> str:
    told = f"{counted(watches.events, 'event')} of watches" if watches.events else "no watches"
    if revisions is None:
        return told
    late = f" ({revisions.late} by requests without an answer)" if revisions.late else ""
    return (
        f"{counted(revisions.operations, 'operation')} of {counted(client_count, 'client')}, "
        f"{counted(revisions.revision, 'revision')}{late}, {told}"
    )

"""Judges a whole report folder of etcd's robustness tests."""

from collections.abc import Iterable, Iterator
from heapq import merge
from pathlib import Path
from typing import Final

from labrys.checkers import kinds
from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.checker import Limits
from labrys.checkers.etcd.files import has_field
from labrys.checkers.etcd.report import Undecided, clients, read_operations, read_watches
from labrys.checkers.etcd.revisions import Call, Revisions
from labrys.checkers.etcd.store import Wrong
from labrys.checkers.etcd.watches import Watches
from labrys.checkers.support.causes import at_limit
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict, vacuous

NAME: Final = "revisions"
"""Under which the result stands."""


def check_report(folder: Path, limits: Limits) -> CheckResult:
    """Judge a report, reading it in pieces. Raises HistoryError, OSError."""
    found = clients(folder)
    revisions = None
    budget = Budget(limits)
    try:
        watches = Watches(
            has_creations=_has_creations(folder, found.values(), budget), budget=budget
        )
        for number, client in found.items():
            watches.see(number, read_watches(client, budget))
        files = (path for client in found.values() for path in client.glob("*.json"))
        has_versions = has_field(files, "Version", "[1-9]", budget)
        revisions = Revisions(watches, has_versions=has_versions, budget=budget)
        for call in merge(*(_calls(*one, budget) for one in found.items()), key=_called_at):
            revisions.take(call)
        revisions.end()
    except Wrong as wrong:
        position = watches.position if revisions is None else revisions.position()
        return CheckResult(
            Verdict.INVALID,
            f"not linearizable: {_summary(revisions, watches, len(found))}",
            findings=(Finding(f"{wrong}.", data=position, kind=kinds.NO_ORDER),),
        )
    except Undecided as undecided:
        return CheckResult(
            Verdict.UNKNOWN, str(undecided), hint=undecided.hint, cause=Cause.UNSUITABLE
        )
    except BudgetSpent as spent:
        return at_limit(spent)
    if not revisions.has_read and not watches.events:
        return vacuous("no read succeeded")
    return CheckResult(Verdict.VALID, f"linearizable: {_summary(revisions, watches, len(found))}")


def _has_creations(folder: Path, found: Iterable[Path], budget: Budget) -> bool:
    """Whether the tests that wrote a report knew `IsCreate`, so that its absence means false.

    They learnt it together with previous values, and before they wrote `traffic.json`.
    """
    watched = [client / "watch.json" for client in found]
    return (
        (folder / "traffic.json").is_file()
        or has_field(watched, "IsCreate", "true|false", budget)
        or has_field(watched, "WithPrevKV", "true", budget)
    )


def _calls(client: int, folder: Path, budget: Budget) -> Iterator[Call]:
    return (Call(client, operation) for operation in read_operations(folder, budget))


def _called_at(call: Call) -> int:
    return call.operation.call


def _summary(revisions: Revisions | None, watches: Watches, client_count: int) -> str:
    told = f"{counted(watches.events, 'event') if watches.events else 'no events'} of watches"
    if revisions is None:
        return told
    late = f" ({revisions.late} by requests without a response)" if revisions.late else ""
    return (
        f"{counted(revisions.operations, 'operation')} of {counted(client_count, 'client')}, "
        f"{counted(revisions.revision, 'revision')}{late}, {told}"
    )

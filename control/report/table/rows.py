"""Makes the rows of a run, or of the events of a history."""

import heapq
import math
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import chain, takewhile
from typing import Any, Final

import msgspec

from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.history import OK, PHASE, HistoryError, Operation
from labrys.checkers.long.events import Events
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.long.pairing import operations_of
from labrys.checkers.long.search import of_keys
from labrys.checkers.op import Op
from labrys.checkers.status import Status
from labrys.control.errors import UsageError
from labrys.control.report.data.exchanges import exchanges_of
from labrys.control.report.data.faults import fault_lives
from labrys.control.report.data.leaders import node_tracks
from labrys.control.report.data.long_logs import logs_with_all_roles
from labrys.control.report.data.tracks import UNTOLD, reigns
from labrys.control.report.schema import FaultData, Reign
from labrys.control.report.table.query import Scope
from labrys.control.report.table.row import Row
from labrys.control.store.files.roles import read_roles
from labrys.control.store.files.statuses import read_statuses
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_files import read_run
from labrys.control.store.timed_logs import TimedLog, timed_logs

_LONGEST_S: Final = 120
"""A period of a long run has the operations that began at most this long before it."""
_BATCH: Final = 1_000
_encode: Final = msgspec.json.Encoder().encode


def run_rows(directory: RunDirectory, scope: Scope) -> Iterator[Row]:
    """Yield the rows of a run in order of time. Raises UsageError."""
    events = directory.from_events(lambda events: events)
    run = read_run(directory.path, with_ops=False)
    faults = fault_lives(run.faults, run.results.nodes)
    end_us = max([0, events.end_ns, *(event.time for event in run.faults)]) // 1000
    tracks = node_tracks(run, read_roles(run.path), logs_with_all_roles(run), faults, end_us)
    logs = timed_logs(run.path, run.zero, run.faults, extra=True) if scope.has_logs else []
    concurrency = run.spec.get("concurrency")
    operations = history_rows(
        _within(events, scope),
        concurrency=concurrency if isinstance(concurrency, int) and concurrency > 0 else None,
        exchanges=exchanges_of(run.path),
        has_ledger=bool(faults),
    )
    if scope.to_s is not None:
        operations = takewhile(lambda row: (row.start_s or 0) <= (scope.to_s or 0), operations)
    others = sorted([*map(_fault_row, faults), *map(_leader_row, reigns(tracks))], key=_start)
    try:
        statuses = map(_status_row, read_statuses(run.path) if scope.has_logs else ())
        yield from heapq.merge(others, operations, statuses, *map(_log_rows, logs), key=_start)
    except HistoryError as error:
        raise UsageError(str(error)) from error


def _within(events: Events, scope: Scope) -> Iterable[Op]:
    if scope.key is not None:
        return of_keys(events.batches, [scope.key])
    if scope.from_s is not None and isinstance(events, LongHistory):
        since_ns = min(max(scope.from_s - _LONGEST_S, 0) * 1e9, events.end_ns)
        return events.since(events.index_before(round(since_ns)))
    return chain.from_iterable(events.batches())


def history_rows(
    ops: Iterable[Op],
    *,
    concurrency: int | None = None,
    exchanges: Mapping[int, tuple[str, str]] = {},
    names: Mapping[int, str] = {},
    has_ledger: bool = False,
) -> Iterator[Row]:
    """Yield a row for each operation and each event of the nemesis, in the order of the history.

    `names` are those of the processes. Without a ledger, the events of the nemesis are the faults.
    """
    highest = 0
    for one in _in_order(ops):
        invoke, end, process = one.invoke, one.completion, one.invoke.process
        if type(process) is not int:
            yield _nemesis_row(invoke, has_ledger=has_ledger)
            continue
        if concurrency is None:  # After the first crash, a client goes on as its number plus that.
            highest = max(highest, process)
            concurrency = highest + 1 if one.is_info else None
        start_ns, end_ns = invoke.time, -1 if end is None else end.time
        has_result = end is not None and end.type is OK and end.value != invoke.value
        request, response = exchanges.get(invoke.index, (None, None))
        yield Row(
            "op",
            invoke.index,
            end.index if end else None,
            start_ns / 1e9 if start_ns >= 0 else None,
            end_ns / 1e9 if end_ns >= 0 else None,
            (end_ns - start_ns) / 1e9 if end_ns >= 0 and start_ns >= 0 else None,
            invoke.node,
            process,
            process % concurrency if concurrency else process,
            invoke.f,
            invoke.key,
            str(end.type) if end else "info",
            None if invoke.value is None else _encode(invoke.value).decode(),
            _encode(end.value).decode() if end and has_result else None,
            _error_text(end.error) if end and end.error else None,
            request,
            response,
            names.get(process),
        )


def _in_order(ops: Iterable[Op]) -> Iterator[Operation]:
    """Yield the operations, and between them each event of the nemesis as one that never ends."""
    remarks: deque[Op] = deque()

    def noting_remarks() -> Iterator[Op]:
        for batch in in_batches(ops, _BATCH):
            remarks.extend([op for op in batch if type(op.process) is not int])
            yield from batch

    for operation in operations_of(noting_remarks(), forgive=lambda: None):
        while remarks and remarks[0].index < operation.invoke.index:
            yield Operation(remarks.popleft(), None)
        yield operation
    yield from (Operation(op, None) for op in remarks)


def _error_text(error: Any) -> str:
    parts = error if isinstance(error, list) else [error]
    return ": ".join(map(_as_text, parts))


def _as_text(value: Any) -> str:
    return value if isinstance(value, str) else _encode(value).decode()


def _nemesis_row(op: Op, *, has_ledger: bool) -> Row:
    return Row(
        "phase" if op.f == PHASE else "nemesis" if has_ledger or op.f == "log" else "fault",
        op.index,
        start_s=op.time / 1e9 if op.time >= 0 else None,
        node=op.node,
        f=op.f,
        error=_error_text(op.error) if op.error else None,
        text=None if op.value is None else _as_text(op.value),
    )


def _fault_row(fault: FaultData) -> Row:
    start_us = fault.planned if fault.applied is None else fault.applied
    return _during("fault", start_us or 0, fault.undone)._replace(
        node=",".join(fault.targets) or None,
        f=fault.kind,
        error=fault.error,
        text=fault.plan or None,
    )


def _leader_row(reign: Reign) -> Row:
    term = None if reign.term == UNTOLD else reign.term
    words = [f"group {reign.group}"] * bool(reign.group) + [f"term {term}"] * (term is not None)
    return _during("leader", reign.start, reign.end)._replace(
        node=reign.node, text=", ".join(words) or None, raft_group=reign.group, term=_fitting(term)
    )


def _status_row(status: Status) -> Row:
    return Row(
        "status",
        start_s=status.time / 1e9,
        node=status.node,
        error=status.error,
        text=status.in_words() or None,
        raft_group=status.group,
        role=status.role,
        term=_fitting(status.ballot[0] if status.ballot else status.term),
        commit_index=_fitting(status.commit),
        applied_index=_fitting(status.applied),
        state_hash=status.state_hash,
        members=_as_text(status.members) if status.members else None,
    )


def _fitting(number: int | None) -> int | None:
    """Return a number if SQLite can hold it. The text of the row has it in any case."""
    return number if number is not None and number < 2**63 else None


def _during(kind: str, start_us: int, end_us: int | None) -> Row:
    row = Row(kind, start_s=start_us / 1e6)
    if end_us is None:
        return row
    return row._replace(end_s=end_us / 1e6, duration_s=(end_us - start_us) / 1e6)


def _log_rows(log: TimedLog) -> Iterator[Row]:
    """The `f` of a line is the name of its file, unless that is the node's output."""
    file = log.name.partition("/")[2] or None
    with suppress(OSError):  # The report says that it cannot be read.
        for _, at_ns, text in log.lines():
            start_s = None if at_ns is None else at_ns / 1e9
            yield Row("log", start_s=start_s, node=log.node, f=file, text=text)


def _start(row: Row) -> float:
    return -math.inf if row.start_s is None else row.start_s

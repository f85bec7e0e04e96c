"""`labrys history --json`: prints events, without holding a long history in memory."""

import math
from collections.abc import Iterator, Mapping
from itertools import chain
from typing import Final

import click

from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.history import encode_op
from labrys.checkers.long import search
from labrys.checkers.long.events import Events
from labrys.checkers.op import Op
from labrys.control.cli.stored_runs.history import Wanted, filter_of
from labrys.control.errors import UsageError
from labrys.control.report.table.query import Source, selected

_BATCH: Final = 10_000


def time_of(history: Events, index: int) -> float | None:
    """Return when an event was, in seconds; None if it has no time. Raises UsageError."""
    for op in search.with_partners(history.batches, [index]):
        if op.index == index:
            return op.time / 1e9 if op.time >= 0 else None
    raise UsageError(f"--around {index}: no such operation; the last one is {len(history) - 1}")


def print_events(
    history: Events, source: Source, wanted: Wanted, numbers: Mapping[str, int]
) -> None:
    """Print the events that pass all filters. `numbers` are those of clients with names."""
    if wanted.process in numbers:
        wanted = wanted._replace(process=str(numbers[wanted.process or ""]))
    ops = _filtered(history, wanted)
    if wanted.query:
        rows = selected(source, filter_of(wanted.query), keeps=True)
        indices = {index for row in rows for index in (row.op, row.end_op)}
        ops = (op for op in ops if op.index in indices)
    has_printed = False
    for batch in in_batches(ops, _BATCH):
        click.echo(b"\n".join(map(encode_op, batch)))
        has_printed = True
    if not len(history):
        click.echo(f"{source.name} contains no operations", err=True)
    elif not has_printed:
        click.echo(f"none of the {len(history)} events in {source.name} matches", err=True)


def _filtered(history: Events, wanted: Wanted) -> Iterator[Op]:
    """Yield the events that pass the flags. Raises HistoryError."""
    _, key, process, f, op_type, node, from_s, to_s, _ = wanted
    from_ns = -math.inf if from_s is None else from_s * 1e9
    to_ns = math.inf if to_s is None else to_s * 1e9
    words = key, f, op_type, node, process if process and process.isalpha() else None

    def is_wanted(lines: bytes) -> bool:
        if (ends := search.ends_of(lines)) and (ends[1].time < from_ns or ends[0].time > to_ns):
            return False
        return all(search.may_have(lines, word) for word in words)

    for op in chain.from_iterable(history.batches(is_wanted)):
        if (
            (key is None or op.key == key)
            and (process is None or str(op.process) == process)
            and (f is None or op.f == f)
            and (op_type is None or op.type == op_type)
            and (node is None or op.node == node)
            and from_ns <= op.time <= to_ns
        ):
            yield op

"""`labrys history`: prints the operations of a run or a file."""

from pathlib import Path
from typing import Any

import click
import msgspec

from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.history import History, HistoryError, encode_op, read_history
from labrys.checkers.long.events import events_of
from labrys.checkers.long.long_history import LongHistory, is_long
from labrys.control.cli.stored_runs.history_filter import filtered, with_partner
from labrys.control.errors import UsageError
from labrys.control.report.terminal import text
from labrys.control.store.run_directory import find_run

_ALIGNED_EVENTS = 20_000
"""This many events are printed at a time, with the same column widths."""


def print_history(reference: str, runs_dir: Path, *, as_json: bool, **filters: Any) -> None:
    """Print the ops of a run that pass all filters, one line each."""
    run = find_run(reference, runs_dir)
    history = run.read(lambda path: LongHistory(path) if is_long(path) else read_history(path))
    try:
        print_ops(history, run.history, as_json=as_json, **filters)
    except HistoryError as error:
        raise UsageError(str(error)) from error


def print_ops(
    history: History | LongHistory,
    path: Path | str,
    *,
    as_json: bool,
    digits: int = 6,
    **filters: Any,
) -> None:
    """Print the ops of the history from `path` that pass all filters, one line each."""
    if not (count := len(events := events_of(history))):
        click.echo(f"{path} contains no operations", err=True)
        return
    numbers = history.readings.get("clients", {}) if isinstance(history, History) else {}
    names = {number: name for name, number in numbers.items()}
    filters["process"] = str(numbers.get(filters["process"], "")) or filters["process"]
    named = {} if filters["around"] is None else with_partner(events, filters["around"])
    filters["around"] = named.get(filters["around"])
    has_printed = False
    for ops in in_batches(filtered(events, **filters), _ALIGNED_EVENTS):
        if as_json:
            click.echo(b"\n".join(map(encode_op, ops)))
        else:
            as_written = (
                msgspec.structs.replace(op, process=names.get(op.process, op.process)) for op in ops
            )
            header, *lines = text.op_lines(as_written, digits=digits)
            marked = [
                f">{line[1:]}" if op.index in named else line
                for op, line in zip(ops, lines, strict=True)
            ]
            click.echo("\n".join(marked if has_printed else [header, *marked]))
        has_printed = True
    if not has_printed:
        click.echo(f"none of the {count} events in {path} matches", err=True)

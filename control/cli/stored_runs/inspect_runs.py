"""`labrys runs`, `show` and `history`: show stored runs."""

import shlex
from pathlib import Path
from typing import Any

import click
import msgspec

from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.history import History, HistoryError, encode_op, read_history
from labrys.checkers.long.events import events_of
from labrys.checkers.long.long_history import LongHistory, is_long
from labrys.checkers.verdict import Verdict
from labrys.control.cli.stored_runs.history_filter import filtered, with_partner
from labrys.control.errors import UsageError
from labrys.control.report.data.build import report_data
from labrys.control.report.from_here import from_here
from labrys.control.report.terminal import text
from labrys.control.report.terminal.anomaly_text import as_json as anomaly_json
from labrys.control.report.terminal.status import status_facts, status_of
from labrys.control.spec.project.tested import read_tested
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory, all_runs, find_run
from labrys.control.store.run_files import RunFiles, read_spec
from labrys.control.store.run_state import SPEC

_ALIGNED_EVENTS = 20_000
"""This many events are printed at a time, with the same column widths."""


def list_runs(runs_dir: Path, *, limit: int, as_json: bool) -> None:
    """Print the newest `limit` runs, one line each, the newest last."""
    found = all_runs(runs_dir)
    first = max(0, len(found) - limit)
    for number, run in enumerate(found[first:], start=first):
        facts = _facts(number - len(found), run)
        if as_json:
            click.echo(msgspec.json.encode(facts))
        else:
            click.echo(
                f"{facts['number']:>4}  {facts['verdict'] or 'unfinished':<10} "
                f"{facts['path']}  {facts['summary']}".rstrip()
            )
    if not found:
        click.echo(f"no runs in {runs_dir} yet; 'labrys test' creates one", err=True)


def _facts(number: int, run: RunDirectory) -> dict[str, Any]:
    verdict: str | None
    try:
        results = run.stored_results()
        verdict = None if results.verdict is None else results.verdict.value
    except UsageError as error:
        results, verdict = Results(Verdict.ERROR, errors=(str(error),)), "damaged"
    reasons = [one.summary for one in results.checkers.values() if one.verdict is results.verdict]
    if results.verdict is Verdict.ERROR:
        reasons = [*results.errors, *reasons]
    return {
        "number": number,
        "path": str(run.path),
        "verdict": verdict,
        "summary": reasons[0] if reasons and results.verdict is not Verdict.VALID else "",
        "seed": results.seed,
        "started_at": results.started_at,
    }


def show_run(reference: str, runs_dir: Path, *, as_json: bool) -> None:
    """Print how a run ended and why, or how far it has come."""
    run = find_run(reference, runs_dir)
    status = status_of(run.path)  # first, because the run may end at any moment
    results = run.read_results()
    if as_json:
        told: dict[str, Any] = {"verdict": None}
        if results is not None:
            told = {**run.results_json(), **_commands(run), **text.run_json(run.path)}
        elif status is not None:
            told["progress"] = status
        click.echo(msgspec.json.encode({**told, "tested": read_tested(run.path)}))
        return
    if results is None:
        if status is not None:
            click.echo(f"{run.path}: no results yet: the run is still in progress")
            for name, value in status_facts(status):
                click.echo(f"{name:<10} {value}")
        else:
            click.echo(
                f"{run.path}: no results: the run died. 'labrys heal' cleans up after it; "
                f"'labrys check {shlex.quote(str(run.path))}' checks the operations it recorded"
            )
        return
    click.echo(text.run_page(run.path, color=True), nl=False)


def show_file(run: RunFiles, *, as_json: bool) -> None:
    """Print the verdict of a history file that was read as a run, and explain it."""
    data = report_data(run)
    if as_json:
        anomalies = [anomaly_json(data, anomaly) for anomaly in data.anomalies]
        more = {"readings": run.read_as, "notices": data.notices, "anomalies": anomalies}
        click.echo(msgspec.json.encode({**run.results.without_credentials().as_dict(), **more}))
    else:
        click.echo(text.page_text(run, data, color=True))


def _commands(run: RunDirectory) -> dict[str, str]:
    """Return those of a run's results, as they work from here."""
    spec = read_spec(run.path / SPEC, None, [])
    results = from_here(RunFiles(run.path, spec, run.stored_results())).results
    commands = {"rerun": results.rerun, "recheck": results.recheck}
    return {name: command for name, command in commands.items() if command}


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

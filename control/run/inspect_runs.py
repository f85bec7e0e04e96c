"""`labrys runs`, `show` and `history`: show stored runs."""

import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import msgspec

from labrys.checkers.history import History, encode_op
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.control.errors import UsageError
from labrys.control.report import text
from labrys.control.report.anomaly_text import as_json as anomaly_json
from labrys.control.report.data.build import report_data
from labrys.control.report.from_here import from_here
from labrys.control.spec._project.tested import read_tested
from labrys.control.store.results import Results
from labrys.control.store.run_directory import SPEC, RunDirectory, all_runs, find_run
from labrys.control.store.run_files import RunFiles, _read_spec

_AROUND_NS = 500_000_000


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
    """Print how a run ended and why."""
    run = find_run(reference, runs_dir)
    results = run.read_results()
    if as_json:
        told: dict[str, Any] = {"verdict": None}
        if results is not None:
            told = {**results, **_commands(run), **text.run_json(run.path)}
        click.echo(msgspec.json.encode({**told, "tested": read_tested(run.path)}))
        return
    if results is None:
        if run.goes_on():
            click.echo(f"{run.path}: no results yet: the run is still in progress")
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
        click.echo(msgspec.json.encode({**run.results.as_dict(), **more}))
    else:
        click.echo(text.page_text(run, data, color=True))


def _commands(run: RunDirectory) -> dict[str, str]:
    """Return those of a run's results, as they work from here."""
    spec = _read_spec(run.path / SPEC, None, [])
    results = from_here(RunFiles(run.path, spec, run.stored_results())).results
    commands = {"rerun": results.rerun, "recheck": results.recheck}
    return {name: command for name, command in commands.items() if command}


def print_history(reference: str, runs_dir: Path, *, as_json: bool, **filters: Any) -> None:
    """Print the ops of a run that pass all filters, one line each."""
    run = find_run(reference, runs_dir)
    print_ops(run.read_history(), run.history, as_json=as_json, **filters)


def print_ops(
    history: History, path: Path | str, *, as_json: bool, digits: int = 6, **filters: Any
) -> None:
    """Print the ops of the history from `path` that pass all filters, one line each."""
    if not history.ops:
        click.echo(f"{path} contains no operations", err=True)
        return
    numbers = history.readings.get("clients", {})
    filters["process"] = str(numbers.get(filters["process"], "")) or filters["process"]
    ops = list(_filtered(history.ops, **filters))
    if not ops:
        click.echo(f"none of the {len(history.ops)} events in {path} matches", err=True)
        return
    if as_json:
        for op in ops:
            click.echo(encode_op(op))
        return
    named = _with_partner(history.ops, filters["around"])
    names = {number: name for name, number in numbers.items()}
    as_written = [
        msgspec.structs.replace(op, process=names.get(op.process, op.process)) for op in ops
    ]
    header, *lines = text.op_lines(as_written, digits=digits)
    click.echo(header)
    for op, line in zip(ops, lines, strict=True):
        click.echo(f">{line[1:]}" if op.index in named else line)


def _with_partner(ops: tuple[Op, ...], index: int | None) -> set[int]:
    """Return the indices of an op's invocation and completion; empty for None."""
    one = next((op for op in ops if op.index == index), None)
    if one is None:
        return set()
    of_process = [op for op in ops if op.process == one.process]
    place = of_process.index(one)
    if one.type is OpType.INVOKE:
        return {op.index for op in of_process[place : place + 2]}
    # Ops of the nemesis have no invocation.
    return {
        op.index for op in of_process[max(0, place - 1) : place] if op.type is OpType.INVOKE
    } | {one.index}


def _filtered(
    ops: tuple[Op, ...],
    *,
    key: str | None,
    process: str | None,
    f: str | None,
    op_type: str | None,
    node: str | None,
    from_s: float | None,
    to_s: float | None,
    around: int | None,
) -> Iterator[Op]:
    middle = None
    if around is not None:
        middle = next((op.time for op in ops if op.index == around), None)
        if middle is None:
            raise UsageError(
                f"--around {around}: no such operation; the last one is {len(ops) - 1}"
            )
    for op in ops:
        if (
            (key is None or op.key == key)
            and (process is None or str(op.process) == process)
            and (f is None or op.f == f)
            and (op_type is None or op.type == op_type)
            and (node is None or op.node == node)
            and (from_s is None or op.time >= from_s * 1e9)
            and (to_s is None or op.time <= to_s * 1e9)
            and (middle is None or abs(op.time - middle) <= _AROUND_NS)
        ):
            yield op

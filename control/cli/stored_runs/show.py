"""`labrys show`: explains the verdict of a run or a file."""

import shlex
from pathlib import Path
from typing import Any

import click
import msgspec

from labrys.control.report.data.build import report_data
from labrys.control.report.from_here import from_here
from labrys.control.report.terminal import text
from labrys.control.report.terminal.anomaly_text import as_json as anomaly_json
from labrys.control.report.terminal.status import status_facts, status_of
from labrys.control.spec.project.tested import read_tested
from labrys.control.store.run_directory import RunDirectory, find_run
from labrys.control.store.run_files import RunFiles, read_spec
from labrys.control.store.run_state import SPEC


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
    """Return the run's commands `rerun` and `recheck`, as they work from this folder."""
    spec = read_spec(run.path / SPEC, None, [])
    results = from_here(RunFiles(run.path, spec, run.stored_results())).results
    commands = {"rerun": results.rerun, "recheck": results.recheck}
    return {name: command for name, command in commands.items() if command}

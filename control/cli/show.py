"""`labrys show`: how a run ended."""

from pathlib import Path
from typing import Any

import click

from labrys.control.cli.history_files import FILE_HELP, file_options, history_file
from labrys.control.cli.options import JSON, RUN, RUN_HELP, RUNS_DIR, RunCommand


@file_options()
@click.command(cls=RunCommand, epilog=f"{RUN_HELP} {FILE_HELP}")
@RUN
@RUNS_DIR
@JSON
def show(run: str, runs_dir: Path, as_json: bool, **how: Any) -> None:
    """Show the verdict of a run or history file, and explain it.

    Prints the verdict, the result of every checker, and the anomaly if there is one.

    \b
    Example:  labrys show latest
              labrys show -2
              labrys show history.edn --model cas-register
              labrys show client-*.csv --join --model kv
    """
    from labrys.control.cli.stored_runs.show import show_file, show_run

    if file := history_file(run, how):
        show_file(file.as_run(), as_json=as_json)
    else:
        show_run(run, runs_dir, as_json=as_json)

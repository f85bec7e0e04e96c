"""`labrys export`: a run for other tools."""

from pathlib import Path
from typing import Any

import click

from labrys.control.cli.history_files import FILE_HELP, file_options, history_file
from labrys.control.cli.options import FILTER, JSON, RUN, RUN_HELP, RUNS_DIR, RunCommand


@file_options("--history-format")
@click.command(cls=RunCommand, epilog=f"{RUN_HELP} {FILE_HELP}")
@RUN
@click.option(
    "--format",
    "form",
    type=click.Choice(["csv", "sqlite", "jsonl", "edn", "trace", "html", "markdown"]),
    required=True,
    help="csv, sqlite, jsonl: a table of the operations, faults, leaders and log lines; "
    "edn: a Jepsen history, for Knossos and Elle; trace: Chrome trace events, for Perfetto; "
    "html: the report; markdown: a bug report for someone who does not use labrys.",
)
@FILTER
@click.option("--key", help="With edn: only this key, as the history of a single object.")
@click.option(
    "-o",
    "--output",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="File to write.  [default: standard output]",
)
@RUNS_DIR
@JSON
def export(
    run: str,
    form: str,
    query: str | None,
    key: str | None,
    output: Path | None,
    runs_dir: Path,
    as_json: bool,
    **how: Any,
) -> None:
    """Export a run or history file as an HTML report, a bug report, or for other tools.

    \b
    Example:  labrys export latest --format csv -o run.csv       # for pandas or a spreadsheet
              labrys export latest --format edn > history.edn
              labrys export -1 --format edn --key k7 -o k7.edn   # one object, for Knossos
              labrys export latest --format trace -o trace.json  # open in ui.perfetto.dev
              labrys export latest --format markdown             # paste it into a ticket
    """
    from labrys.control.cli.stored_runs.export import export_run

    file = history_file(run, how)
    export_run(
        run, runs_dir, form=form, query=query, key=key, output=output, as_json=as_json, file=file
    )

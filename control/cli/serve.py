"""`labrys serve`: the runs in a browser."""

from pathlib import Path
from typing import Any

import click

from labrys.control.cli.history_files import file_options, history_file
from labrys.control.cli.options import JSON, RUNS_DIR


@file_options()
@click.command()
@click.argument("path", metavar="[FILE]", required=False)
@click.option("--host", default="127.0.0.1", show_default=True, help="Address to listen on.")
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    default=8642,
    show_default=True,
    help="Port to listen on; 0: any free port.",
)
@RUNS_DIR
@JSON
def serve(
    path: str | None, runs_dir: Path, host: str, port: int, as_json: bool, **how: Any
) -> None:
    """Show the stored runs and their reports in a browser.

    The viewer also compares two runs. It only reads files, and by default only this machine can
    reach it. With FILE, it shows the report of that history instead: a file, several files with
    --join, a folder from Jepsen's store or an etcd report.

    \b
    Example:  labrys serve
              labrys serve --runs-dir /srv/nightly/runs --port 8080
              labrys serve history.edn --model cas-register
    """
    from labrys.control.errors import UsageError
    from labrys.control.report.page import file_page
    from labrys.control.viewer.command import serve_and_print, serve_page

    if file := history_file(path, how):
        serve_page(file_page(file.as_run()), file.name, host=host, port=port, as_json=as_json)
    elif path is None:
        serve_and_print(runs_dir, host=host, port=port, as_json=as_json)
    else:
        raise UsageError(f"{path}: no such history file; to view stored runs, use --runs-dir")

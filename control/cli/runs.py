"""`labrys runs`: the stored runs."""

from pathlib import Path

import click

from labrys.control.cli.options import JSON, RUNS_DIR


@click.command()
@click.option(
    "--limit",
    type=click.IntRange(min=1),
    default=50,
    show_default=True,
    metavar="N",
    help="List only the newest N runs.",
)
@RUNS_DIR
@JSON
def runs(runs_dir: Path, limit: int, as_json: bool) -> None:
    """List the stored runs, the newest last.

    \b
    Example:  labrys runs
              labrys runs --limit 5 --json
    """
    from labrys.control.cli.stored_runs.listing import list_runs

    list_runs(runs_dir, limit=limit, as_json=as_json)

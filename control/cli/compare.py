"""`labrys compare`: two runs side by side."""

from pathlib import Path

import click

from labrys.control.cli.options import JSON, RUN_HELP, RUNS_DIR, RunCommand


@click.command(cls=RunCommand, epilog=RUN_HELP.replace("RUN is", "A and B are each", 1))
@click.argument("a", metavar="A")
@click.argument("b", metavar="B")
@RUNS_DIR
@JSON
def compare(a: str, b: str, runs_dir: Path, as_json: bool) -> None:
    """Compare the specs, verdicts, counts and latencies of two runs.

    If both have the same seed, also show the first operation that differs.

    \b
    Example:  labrys compare -2 -1
              labrys compare runs/register/20261124T170156Z-8817 latest
    """
    from labrys.control.report.terminal.comparison_text import compare_and_print

    compare_and_print(a, b, runs_dir, as_json=as_json)

"""`labrys history`: the operations of a run."""

from pathlib import Path
from typing import Any

import click

from labrys.control.cli.history_files import FILE_HELP, file_options, history_file
from labrys.control.cli.options import JSON, RUN, RUN_HELP, RUNS_DIR, RunCommand


def _index(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise click.BadParameter(
            f"{text!r} is not the index of an operation; to select by time, use --from and --to"
        ) from None


@file_options()
@click.command(cls=RunCommand, epilog=f"{RUN_HELP} {FILE_HELP}")
@RUN
@click.option("--key", help="Only operations on this key.")
@click.option("--process", help="Only operations of this process: a number, or nemesis for faults.")
@click.option("--f", "f", help="Only this function, e.g. read, write, cas or kill.")
@click.option(
    "--type",
    "op_type",
    type=click.Choice(["invoke", "ok", "fail", "info"]),
    help="Only events of this type.",
)
@click.option("--node", help="Only operations sent to this node.")
@click.option("--from", "from_s", type=float, metavar="S", help="Start at this second of the run.")
@click.option("--to", "to_s", type=float, metavar="S", help="Stop at this second of the run.")
@click.option(
    "--around",
    type=_index,
    metavar="INDEX",
    help="Show the operation with this index, marked with >, and all operations within half a "
    "second of it.",
)
@RUNS_DIR
@JSON
def history(run: str, runs_dir: Path, as_json: bool, **filters: Any) -> None:
    """Print the operations of a run or history file, optionally filtered.

    \b
    Example:  labrys history latest --key k7 --from 11.5 --to 12.5
              labrys history -1 --around 1219
    """
    from labrys.control.cli.stored_runs.history import print_history, print_ops

    if file := history_file(run, filters):
        recorded = file.history()
        digits = 9 if any(op.time > 0 and op.time % 1_000 for op in recorded.ops) else 6
        print_ops(recorded, file.name, as_json=as_json, digits=digits, **filters)
    else:
        print_history(run, runs_dir, as_json=as_json, **filters)

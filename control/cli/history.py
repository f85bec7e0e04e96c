"""`labrys history`: the operations, faults, leaders and log lines of a run."""

import re
from pathlib import Path
from typing import Any

import click

from labrys.control.cli.history_files import FILE_HELP, file_options, history_file
from labrys.control.cli.options import FILTER, JSON, RUN, RUN_HELP, RUNS_DIR, RunCommand


def _event_or_moment(text: str) -> int | float:
    if re.fullmatch(r"\d{1,18}", text):
        return int(text)
    if moment := re.fullmatch(r"(\d{1,12}\.\d*|\d{1,12}(?= ?s)) ?s?", text):
        return float(moment[1])
    raise click.BadParameter(f"{text!r} is neither an index such as 1219 nor a time such as 12.4s")


@file_options()
@click.command(cls=RunCommand, epilog=f"{RUN_HELP} {FILE_HELP}")
@RUN
@FILTER
@click.option("--key", help="Only operations on this key.")
@click.option("--process", help="Only operations of this process: a number, or nemesis for faults.")
@click.option("--f", "f", help="Only this function, e.g. read, write, cas or kill.")
@click.option(
    "--type",
    "op_type",
    type=click.Choice(["invoke", "ok", "fail", "info"]),
    help="Only operations with this outcome; with --json, only events of this type.",
)
@click.option("--node", help="Only operations sent to this node.")
@click.option("--from", "from_s", type=float, metavar="S", help="Start at this second of the run.")
@click.option("--to", "to_s", type=float, metavar="S", help="Stop at this second of the run.")
@click.option(
    "--around",
    type=_event_or_moment,
    metavar="INDEX|TIME",
    help="Show everything within half a second of an operation, which is marked with >, or of a "
    "moment such as 12.4s. That includes the log lines of all nodes.",
)
@RUNS_DIR
@JSON
def history(run: str, runs_dir: Path, as_json: bool, **filters: Any) -> None:
    """Print the operations, faults and leaders of a run or history file, one per line.

    Log lines appear with --around, or if the filter has kind:log. --json prints the events of the
    history instead, which are two for each operation.

    \b
    Example:  labrys history latest --filter 'f:write outcome:fail,info duration:>1s'
              labrys history latest --key k7 --from 11.5 --to 12.5
              labrys history -1 --around 1219
    """
    from labrys.control.cli.stored_runs.history import Wanted, print_table
    from labrys.control.cli.stored_runs.subject import Subject

    subject = Subject(run, runs_dir, history_file(run, filters))
    wanted = Wanted(**filters)
    around_s = subject.time_of(wanted.around) if isinstance(wanted.around, int) else wanted.around
    if as_json:
        subject.print_events(wanted if around_s is None else wanted.near(around_s))
    else:
        print_table(subject.source, wanted, around_s)

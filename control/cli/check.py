"""`labrys check`: check stored runs and history files again."""

import gc
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from labrys.control.cli import completion
from labrys.control.cli.options import JSON, RUNS_DIR, RunCommand


@click.command(cls=RunCommand)
@click.argument("paths", metavar="PATH...", nargs=-1, required=True)
@click.option(
    "--model",
    shell_complete=completion.model,
    help="Data model to check a history file against, e.g. cas-register, fifo-queue or "
    "list-append.",
)
@click.option(
    "--level",
    help="Consistency level to check, e.g. snapshot-isolation. Applies to the models list-append "
    "and rw-register (default: strict-serializable), set-full, total-queue and sessions. "
    "The register and counter models accept the level eventual.",
)
@click.option(
    "--workload",
    help="Workload that recorded the history file. Its model is used, so --model is not needed.",
)
@click.option(
    "--format",
    "file_format",
    default="auto",
    show_default=True,
    help="File format, e.g. jsonl, csv or jepsen-edn. auto: detect it.",
)
@click.option(
    "--field",
    "fields",
    metavar="OURS=THEIRS",
    multiple=True,
    help="Map a labrys field to its name in your files, e.g. call=t0 or key=request.path. Use "
    "ignore=NAME to skip a field. May be repeated.",
)
@click.option(
    "--op",
    "ops",
    metavar="CODE=F",
    multiple=True,
    help="Map an operation code or name in your files to an operation of the model, e.g. 0=get. "
    "May be repeated.",
)
@click.option(
    "--outcome",
    "outcomes",
    metavar="WORD=TYPE",
    multiple=True,
    help="Map a status or error in your files to an outcome (ok, fail, info or absent), e.g. "
    "busy=fail. To map it for one operation only, add a prefix, e.g. put:false=fail. May be "
    "repeated.",
)
@click.option(
    "--join",
    is_flag=True,
    help="Read the files as one history, ordered by their times, e.g. one file per client.",
)
@click.option(
    "--initial", metavar="JSON", help="Value before the first write.  [default: no value]"
)
@click.option(
    "--keyed/--no-keyed",
    default=None,
    help="Whether each value in the files is a [key, value] pair, as in a history with several "
    "keys.  [default: detected from the file]",
)
@click.option(
    "--nil-read",
    type=click.Choice(["absent", "any"]),
    help="What a successful read of nil means. absent: there was no value; any: the value is not "
    "known. By default, both have to agree about a Jepsen file, unless it has an --initial value.",
)
@click.option(
    "--failed-cas",
    type=click.Choice(["dropped", "asserted"]),
    help="How to treat a failed compare-and-set. dropped: ignore it. asserted: treat it as proof "
    "that the value differed from the expected one, unless it failed for another reason, such as "
    "a connection error. By default, only the errors mismatch and not-found are such a proof.",
)
@click.option(
    "--all-keys", is_flag=True, help="Check all keys instead of stopping at the first invalid key."
)
@click.option(
    "--moves", type=int, default=50_000_000, show_default=True, help="Search limit, in steps."
)
@click.option(
    "--check-timeout",
    "--timeout",
    "timeout",
    type=float,
    metavar="S",
    default=300,
    show_default=True,
    help="Time limit per file or run, in seconds, including the time to read it and explain the "
    "findings. By default, a long run gets four times as long as its first check took.",
)
@click.option(
    "--check-memory",
    "--memory",
    "memory",
    type=int,
    metavar="MIB",
    default=4096,
    show_default=True,
    help="Memory limit per file, in MiB.",
)
@click.option(
    "--follow",
    is_flag=True,
    help="Check a file while it is being written. Stops at the first violation, when the writer "
    "exits, or on Ctrl-C.",
)
@click.option(
    "--no-run-code",
    is_flag=True,
    help="Never execute a run's code, even your own; report an error if the check needs it. "
    "LABRYS_NO_RUN_CODE=1 does the same for every command.",
)
@RUNS_DIR
@JSON
def check(
    paths: tuple[str, ...],
    runs_dir: Path,
    as_json: bool,
    follow: bool,
    join: bool,
    no_run_code: bool = False,
    **how: Any,
) -> int:
    """Check stored runs or history files again, offline.

    \b
    PATH is a run directory, the name of a test (for its newest run),
    a number (-1 is the newest run), 'latest', a history file
    (- for standard input), a folder from Jepsen's store, or a report
    folder of etcd's robustness tests.

    If the verdict of a run depends on its own Python code, such as a
    workload or a checker, labrys executes that code. If another user
    made the run and the code is not in your project, add --trust-run.

    \b
    Example:  labrys check latest
              labrys check history.jsonl --model cas-register
              labrys check history.edn --model list-append --level snapshot-isolation
              labrys check client-*.csv --join --model kv
              labrys check latest --level serializable
              labrys check runs/latest/history.jsonl --follow --workload register
    """
    from msgspec.structs import replace

    from labrys.control.judging.judge import no_collection
    from labrys.control.judging.offline.check import check_paths
    from labrys.control.judging.offline.flags import parse_reading
    from labrys.control.systems.user_code.run_code import forbidden_by

    source = click.get_current_context().get_parameter_source("timeout")
    reading = replace(parse_reading(**how), has_default_time=source is ParameterSource.DEFAULT)
    with no_collection(), forbidden_by("--no-run-code" if no_run_code else None):
        code = check_paths(paths, runs_dir, reading, as_json=as_json, follow=follow, join=join)
        gc.freeze()  # to search what a large history has left would take seconds, past the limit
    return code

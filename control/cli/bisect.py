"""`labrys bisect`: the first bad release or commit of a database."""

from pathlib import Path
from typing import Any

import click

from labrys.control.cli.ignored_flags import note_ignored_flags
from labrys.control.cli.options import JSON, RUNS_DIR
from labrys.control.cli.spec_options import spec_fields, spec_options
from labrys.control.cli.test import with_project_defaults
from labrys.control.errors import UsageError
from labrys.control.experiments.bisection.search import CONFIRM, RUNS_MAX


@click.command()
@click.option(
    "--version",
    metavar="GOOD..BAD",
    help="Search the releases of --system, e.g. 0.3.10..0.3.17.",
)
@click.option(
    "--git",
    type=(click.Path(path_type=Path, exists=True, file_okay=False), str),
    metavar="REPOSITORY GOOD..BAD",
    help="Search the commits of a git repository, e.g. ../mydb v1.2..main.",
)
@click.option(
    "--build",
    metavar="COMMAND",
    help="With --git: the shell command that builds a commit, e.g. make.",
)
@click.option(
    "--tries",
    type=click.IntRange(min=1, max=RUNS_MAX),
    default=400,
    show_default=True,
    metavar="N",
    help="Stop after N runs.",
)
@click.option(
    "--kind",
    help="Track findings of this kind, e.g. lost or crash, or the failure with this name.  "
    "[default: the first one found in BAD]",
)
@click.option(
    "--confirm",
    type=click.IntRange(min=1, max=RUNS_MAX),
    default=CONFIRM,
    show_default=True,
    metavar="N",
    help="Number of runs that must pass to confirm the last good revision. With fewer runs, a "
    "revision that rarely fails may be mistaken for a good one.",
)
@spec_options
@RUNS_DIR
@JSON
def bisect(
    runs_dir: Path,
    version: str | None,
    git: tuple[Path, str] | None,
    build: str | None,
    tries: int,
    kind: str | None,
    confirm: int,
    as_json: bool,
    **given: Any,
) -> int:
    """Find the release or commit that introduced a bug.

    A bug may appear in only some runs, so labrys repeats the test on GOOD, BAD and revisions
    between them until it is confident. With --git, each commit is built in its own git worktree.
    Your system file can read the worktree's path from the environment variable LABRYS_BUILD.
    Ctrl-C prints what is known so far.

    \b
    Exit codes: 0 the first bad revision was found, 3 it cannot be decided,
                others as for labrys test.

    \b
    Example:  labrys bisect --system pysyncobj --version 0.3.10..0.3.17 --faults kill
              labrys bisect --git ../mydb v1.2..main --build make --system ./mydb.py
    """
    if (version is None) == (git is None):
        raise UsageError("say what to search: either --version GOOD..BAD or --git REPOSITORY ...")
    if build is not None and git is None:
        raise UsageError("--build: only with --git")
    from labrys.control.experiments.bisection.command import bisect_and_print

    fields = with_project_defaults(spec_fields(runs_dir, **given), to_stderr=as_json)
    note_ignored_flags(given, fields)
    return bisect_and_print(
        fields,
        runs_dir,
        version=version,
        git=git,
        build=build,
        tries=tries,
        as_json=as_json,
        kind=kind or None,
        confirm=confirm,
    )

"""`labrys shrink`: the smallest test that still fails."""

from pathlib import Path

import click

from labrys.control.cli.options import (
    JOBS,
    JSON,
    RUN,
    RUN_HELP,
    RUNS_DIR,
    RunCommand,
)


@click.command(cls=RunCommand, epilog=RUN_HELP)
@RUN
@click.option(
    "--tries",
    type=click.IntRange(min=1),
    help="Number of seeds to try before a smaller test is considered to pass.  [default: 20, or "
    "3 when simulating your own program]",
)
@click.option(
    "--time",
    "seconds",
    type=click.FloatRange(min=0, min_open=True),
    metavar="S",
    help="Stop trying smaller tests after this many seconds. Finding the cause of the result takes "
    "extra time.  [default: 50, or 600 on real nodes]",
)
@click.option(
    "--failure",
    metavar="NAME",
    help="The failure to preserve, if the run has several. Use the name that labrys hunt "
    "prints.  [default: the one that labrys show prints first]",
)
@JOBS
@RUNS_DIR
@JSON
def shrink(
    run: str,
    tries: int | None,
    seconds: float | None,
    failure: str | None,
    jobs: int | None,
    runs_dir: Path,
    as_json: bool,
) -> int:
    """Find the smallest test that fails like a stored run.

    labrys minimizes the faults first, then the operations, the nodes and the time limit. The
    result is stored as a run, with a spec that lists what happens step by step. Ctrl-C keeps the
    smallest test so far.

    A run on real nodes may not fail each time. labrys first replays it a few times to estimate
    how many tries each smaller test needs, and how long they take.

    \b
    Exit codes: 0 the smaller test was stored, 3 RUN did not fail again,
                others as for labrys test.

    \b
    Example:  labrys shrink latest
              labrys shrink -1 --time 600 --tries 50
    """
    from labrys.control.experiments.shrinking.command import shrink_and_print

    return shrink_and_print(
        run,
        runs_dir,
        tries=tries,
        seconds=seconds,
        jobs=jobs,
        as_json=as_json,
        failure_name=failure,
    )

"""`labrys suite`: a matrix of tests, for CI."""

import os
from pathlib import Path
from typing import Final

import click

from labrys.control.cli.options import JOBS, JSON, RUNS_DIR, TO_THE_END, core_count
from labrys.control.errors import UsageError

_SHARE_OF_CAUSES: Final = 0.2
_WITH_MERGE: Final = ("suite_file", "merge", "seed", "shrink", "jobs", "runs_dir", "as_json")


@click.command()
@click.argument("suite_file", metavar="SUITE.yaml", type=click.Path(path_type=Path))
@click.option(
    "--seed",
    type=click.IntRange(min=0),
    help="Seed of the whole suite; the same seed gives the same tests.  [default: random]",
)
@click.option(
    "--time-budget",
    metavar="TIME",
    help="Start no new run after this time, e.g. 45m. The next run of the suite continues with "
    "the remaining tests.",
)
@click.option(
    "--shard", metavar="I/N", default="1/1", show_default=True, help="Run only part I of N."
)
@click.option(
    "--merge",
    multiple=True,
    metavar="FOLDER",
    type=click.Path(path_type=Path, exists=True, file_okay=False),
    help="Merge the results of the shards in this folder into one summary, without running "
    "tests. May be repeated.",
)
@click.option(
    "--shrink",
    metavar="TIME",
    help="After the runs, spend up to this much time in total, e.g. 10m, on shrinking one run"
    " per bug. The time counts toward --time-budget.",
)
@click.option(
    "--only",
    multiple=True,
    metavar="NAME",
    help="Run only tests that match this name or pattern, e.g. 'etcd-*'. May be repeated.",
)
@click.option("--count", type=click.IntRange(min=1), metavar="N", help="Repeat each test N times.")
@click.option(
    "--until-fail",
    is_flag=True,
    help="Repeat the tests until a run is invalid or ends with an error.",
)
@click.option(
    "--confirm",
    type=click.IntRange(min=0),
    default=0,
    metavar="N",
    help="Repeat each invalid run N times with its seed, and report how often it is invalid again.",
)
@click.option(
    "--retries",
    type=click.IntRange(min=0),
    default=1,
    show_default=True,
    help="Number of retries for a run that ends with a labrys or machine error.",
)
@click.option(
    "--keep",
    type=click.Choice(["all", "failed"]),
    default="all",
    show_default=True,
    help="Keep the directories of all runs, or only of those that failed.",
)
@TO_THE_END
@JOBS
@RUNS_DIR
@JSON
def suite(
    suite_file: Path,
    runs_dir: Path,
    seed: int | None,
    time_budget: str | None,
    shard: str,
    merge: tuple[Path, ...],
    shrink: str | None,
    only: tuple[str, ...],
    count: int | None,
    until_fail: bool,
    confirm: int,
    retries: int,
    keep: str,
    to_the_end: bool,
    jobs: int | None,
    as_json: bool,
) -> int:
    """Run a matrix of tests and summarize the results for CI.

    The summary has a section for each bug, and is written as JSON, JUnit XML, Markdown and HTML.
    The worst run determines the exit code. --json prints a line for each run and one for the suite.

    \b
    Example:  labrys suite suites/pull-request.yaml
              labrys suite suites/nightly.yaml --time-budget 45m --shard 2/4 --confirm 2
              labrys suite suites/nightly.yaml --merge shards --shrink 10m
              labrys suite suites/nightly.yaml --seed 8817      # the same tests again
    """
    from labrys.control.spec.duration import parse_duration
    from labrys.control.suite.flags import Flags, parse_shard
    from labrys.control.suite.night import Policy
    from labrys.control.suite.running import merge_and_print, suite_and_print

    if merge:
        _assert_nothing_is_run(click.get_current_context())
    shrink_s = None if shrink is None else parse_duration(shrink, "--shrink")
    budget_s = None if time_budget is None else parse_duration(time_budget, "--time-budget")
    if shrink_s is not None and budget_s is not None:
        if shrink_s >= budget_s:
            raise UsageError(
                f"--shrink {shrink}: leaves no time for runs; use less than --time-budget "
                f"{time_budget}"
            )
        budget_s -= shrink_s
    policy = Policy(
        jobs=jobs or core_count(),
        retries=retries,
        confirm=confirm,
        budget_s=budget_s,
        for_causes_s=budget_s * _SHARE_OF_CAUSES if budget_s and shrink_s is None else 0.0,
        until_fail=until_fail,
    )
    flags = Flags(
        seed=seed,
        only=only,
        count=count,
        shard=parse_shard(shard),
        policy=policy,
        keep_all=keep == "all",
        to_the_end=to_the_end,
        shrink_s=shrink_s,
    )
    if merge:
        return merge_and_print(
            suite_file, merge, runs_dir, flags, environ=os.environ, as_json=as_json
        )
    return suite_and_print(suite_file, runs_dir, flags, environ=os.environ, as_json=as_json)


def _assert_nothing_is_run(context: click.Context) -> None:
    for option in context.command.params:
        source = context.get_parameter_source(str(option.name))
        if option.name not in _WITH_MERGE and source is not click.core.ParameterSource.DEFAULT:
            raise UsageError(
                f"{option.opts[0]}: cannot be used with --merge, which runs no tests; pass it when "
                "you run the shards"
            )

"""`labrys hunt`: one test with many seeds."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

import click
import msgspec

from labrys.control.cli.ignored_flags import note_ignored_flags
from labrys.control.cli.options import JSON, RUNS_DIR, TO_THE_END, core_count
from labrys.control.cli.spec_options import compose_options, spec_fields, spec_options
from labrys.control.environments.backends import AUTO, SIM, backend_of
from labrys.control.errors import UsageError

_NOT_ATTACHED: Final = (
    "attach: a hunt starts its own nodes and cannot attach to running containers. Use --compose "
    "instead, or test the running containers repeatedly with labrys suite --count"
)


@click.command()
@spec_options
@compose_options
@RUNS_DIR
@JSON
@click.option(
    "--seeds",
    type=click.IntRange(min=1),
    help="Number of seeds to try.  [default: 100, or no limit with --time-budget]",
)
@click.option(
    "--time-budget",
    metavar="TIME",
    help="Stop after this time, e.g. 45m or 1h30m.",
)
@click.option(
    "--jobs",
    type=click.IntRange(min=1),
    metavar="N",
    help="Number of seeds to run in parallel.  [default: one per core, or 1 on real nodes]",
)
@click.option(
    "--cluster",
    metavar="ADDRESS",
    help="Run the seeds on a Dask cluster instead, e.g. tcp://HOST:8786.",
)
@click.option(
    "--findings",
    type=click.IntRange(min=0),
    default=1,
    show_default=True,
    metavar="N",
    help="Stop after N failing seeds. With 0, try all seeds.",
)
@click.option(
    "--set-aside",
    multiple=True,
    metavar="NAME",
    help="Like the project's known_bugs, but for one hunt: count failures with this name or"
    " prefix, e.g. linearizable:stale, without treating them as findings. May be repeated.",
)
@TO_THE_END
@click.option(
    "--swarm/--no-swarm",
    default=None,
    help="For each seed, choose random values for the options that you did not set.  "
    "[default: --swarm, or --no-swarm with SPEC.yaml]",
)
def hunt(
    runs_dir: Path,
    as_json: bool,
    seeds: int | None,
    time_budget: str | None,
    jobs: int | None,
    cluster: str | None,
    findings: int,
    set_aside: tuple[str, ...],
    to_the_end: bool,
    swarm: bool | None,
    **given: Any,
) -> int:
    """Run one test with many seeds until one fails.

    Runs are simulated unless --env selects real nodes. Seeds count up from --seed. Only failing
    runs are stored, and failures are grouped by cause. --json prints one line per seed.

    \b
    Example:  labrys hunt --system ./shop.py
              labrys hunt --bug lose-tail --seeds 200
              labrys hunt --faults partition,kill --nodes 5 --seeds 500 --seed 1
              labrys hunt --workload append --time-budget 2h
              labrys hunt spec.yaml --findings 0      # only the seed changes
              labrys hunt --system ./mydb.py --set-aside linearizable:stale
              labrys hunt --system ./mydb.py --env netns --time-budget 10m
              labrys hunt --system ./shop.py --compose compose.yaml
              labrys hunt --seeds 5000 --cluster tcp://10.0.0.1:8786
    """
    from labrys.control.hunt.command import hunt_and_print
    from labrys.control.hunt.search import stated_promises
    from labrys.control.hunt.strategies.subject import NO_GATES
    from labrys.control.hunt.strategies.table import random_lap_start
    from labrys.control.hunt.swarm import vary
    from labrys.control.hunt.trial import Trial
    from labrys.control.scenario.resolve import resolve
    from labrys.control.spec.duration import parse_duration

    if cluster is not None and jobs is not None:
        raise UsageError(
            "--jobs: cannot be used with --cluster, because the cluster's workers run the seeds"
        )
    fields = _with_defaults(spec_fields(runs_dir, **given), to_stderr=as_json)
    if fields.get("attach"):
        raise UsageError(f"{given['spec_file']}: {_NOT_ATTACHED}")
    if fields.get("env", AUTO) == AUTO:
        fields["env"] = SIM.env
    backend = backend_of(fields["env"])
    swarm = given["spec_file"] is None if swarm is None else swarm
    if not swarm or "faults" in fields:
        note_ignored_flags(given, fields)
    # Seeds must not vary the number of nodes if the hosts or a concurrency like 2n depend on it.
    has_fixed_nodes = backend.uses_hosts or isinstance(fields.get("concurrency"), str)
    asked_for = frozenset(fields).union(["nodes"] * has_fixed_nodes)
    if swarm and fields.get("seed") is None:
        fields["seed"] = random_lap_start()
    left_out: list[str] = []

    def trial_for(asked_for: frozenset[str], say: Callable[[str], None]) -> Trial:
        varied = partial(vary, asked_for=asked_for) if swarm else None
        if fields.get("workload") == "all":
            from labrys.control.suite.every_workload import trial_of_all

            trial = trial_of_all(fields, varied, say)
        elif varied is not None and "workload" not in fields:
            from labrys.control.suite.every_workload import trial_of_any

            trial = trial_of_any(fields, varied, say)
        else:
            trial = Trial(resolve(fields), varied)
        given = {"to_the_end": to_the_end, "set_aside": set_aside}
        return msgspec.structs.replace(trial, asked_for=asked_for if swarm else None, **given)

    trial = trial_for(asked_for, left_out.append)
    if swarm:
        left_out += stated_promises.lines(trial.spec, chooses_faults="faults" not in fields)
    return hunt_and_print(
        trial,
        runs_dir,
        left_out,
        seeds=seeds,
        budget_s=None if time_budget is None else parse_duration(time_budget, "--time-budget"),
        jobs=jobs or (core_count() if backend.is_simulated else 1),
        cluster=cluster,
        findings_max=findings,
        as_json=as_json,
        without_gates=lambda: trial_for(asked_for | {NO_GATES}, lambda line: None),
    )


def _with_defaults(fields: dict[str, Any], *, to_stderr: bool) -> dict[str, Any]:
    """Add the defaults of the project, except for where its nodes run. Raises UsageError."""
    from labrys.control.scenario.spec_file import read_project_defaults
    from labrys.control.spec.project.defaults import defaults_for, defaults_line

    where, defaults = read_project_defaults()
    added = defaults_for({"env": "sim", **fields}, defaults)
    if added.get("attach"):
        raise UsageError(f"{where}: {_NOT_ATTACHED}")
    if added:
        click.echo(defaults_line(where, added), err=to_stderr)
    return {**added, **fields}

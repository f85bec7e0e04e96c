"""`labrys test`: run one test."""

import gc
from pathlib import Path
from typing import Any, Final

import click

from labrys.control.cli.ignored_flags import note_ignored_flags
from labrys.control.cli.options import JSON, RUNS_DIR, TO_THE_END, parse_hosts
from labrys.control.cli.spec_options import (
    compose_options,
    key_values,
    spec_fields,
    spec_options,
)
from labrys.control.errors import UsageError
from labrys.control.systems.user_code.file_names import short_name

_CONTROL_COUNT: Final = 5


@click.command()
@spec_options
@click.option(
    "--hosts",
    metavar="A,B,...",
    help="With --env ssh: the host of each node.  [default: n1,n2,...]",
)
@compose_options
@click.option(
    "--attach",
    is_flag=True,
    help="Test containers that are already running, and leave them as they were.",
)
@RUNS_DIR
@click.option(
    "--leave-cluster",
    is_flag=True,
    help="Leave the nodes running after the test; labrys heal removes them.",
)
@TO_THE_END
@click.option(
    "--control",
    "changes",
    multiple=True,
    metavar="KEY=VALUE",
    help="A/B test: alternate runs with and without this setting, e.g. sync=always or "
    "nodes=1, and compare the failure rates. May be repeated.",
)
@click.option(
    "--count",
    type=click.IntRange(min=1),
    metavar="N",
    help="Run the test N times, with seeds that count up from --seed. With --control, run each "
    "setting N times.  [default: 1, or 5 with --control]",
)
@JSON
def test(
    runs_dir: Path,
    hosts: str | None,
    attach: bool,
    leave_cluster: bool,
    to_the_end: bool,
    changes: tuple[str, ...],
    count: int | None,
    as_json: bool,
    **given: Any,
) -> int:
    """Run one test: inject faults and check what the clients saw.

    SPEC.yaml sets the same options as the flags; a flag overrides the file.

    \b
    Example:  labrys test --env docker --faults partition,kill --time-limit 30
              labrys test --bug stale-read --faults partition   # does the test find the bug?
              labrys test --system ./mydb.py --faults all       # your own database
              labrys test --workload all --faults partition,kill
              labrys test --env ssh --hosts db1,db2,db3         # your own machines
              labrys test --compose compose.yaml --services db1,db2,db3 --system ./mydb.py
              labrys test runs/latest/test.yaml                 # the same test again
    """
    fields = spec_fields(runs_dir, **given)
    if hosts is not None:
        fields["hosts"] = parse_hosts(hosts)
    if attach:
        fields["attach"] = True
    fields = with_project_defaults(fields, to_stderr=as_json)
    if changes:
        if leave_cluster or fields.get("workload") == "all":
            raise UsageError("--control: not with --leave-cluster or --workload all")
        from labrys.control.suite.control_group import run_both_and_print

        changed = key_values(changes, "--control", "sync=always")
        count = count or _CONTROL_COUNT
        return run_both_and_print(fields, changed, runs_dir, count=count, as_json=as_json)
    note_ignored_flags(given, fields)
    count = count or 1
    if count > 1 and (leave_cluster or fields.get("workload") == "all"):
        raise UsageError("--count: not with --leave-cluster or --workload all")
    if fields.get("workload") == "all":
        if leave_cluster:
            raise UsageError("--leave-cluster: not with --workload all; choose one workload")
        from labrys.control.suite.every_workload import run_all_and_print, specs_of_all

        left_out: list[str] = []
        specs = specs_of_all(fields, left_out.append)
        return run_all_and_print(specs, runs_dir, left_out, as_json=as_json)
    from labrys.control.scenario.resolve import resolve
    from labrys.control.spec.spec import Spec

    spec = resolve(fields)
    if "workload" not in fields and spec.workload != Spec().workload:
        from labrys.control.systems.registry import find_system, find_workload
        from labrys.workloads.promises.workload import PromiseWorkload

        if not isinstance(find_workload(spec.workload, spec.system), PromiseWorkload):
            what = f"{short_name(spec.system)} does not support {Spec().workload}"
            if find_system(spec.system).allows_stale_reads:
                what = f"{short_name(spec.system)} sets allows_stale_reads"
            click.echo(f"--workload {spec.workload}, because {what}", err=as_json)
    if count > 1:
        from labrys.control.cli.repeated import run_seeds_and_print

        return run_seeds_and_print(
            spec, runs_dir, count=count, to_the_end=to_the_end, as_json=as_json
        )
    from labrys.control.experiments.single import run_and_print

    gc.freeze()  # Otherwise Python searches all imported modules for garbage before it exits.
    return run_and_print(
        spec, runs_dir, leave_cluster=leave_cluster, as_json=as_json, to_the_end=to_the_end
    )


def with_project_defaults(fields: dict[str, Any], *, to_stderr: bool) -> dict[str, Any]:
    """Add what this project sets and nobody else did, and say so."""
    from labrys.control.scenario.spec_file import read_project_defaults
    from labrys.control.spec.project.defaults import defaults_for, defaults_line

    where, defaults = read_project_defaults()
    if added := defaults_for(fields, defaults):
        click.echo(defaults_line(where, added), err=to_stderr)
    return {**added, **fields}

"""`labrys test`: run one test, and print its progress and its result."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import click
import msgspec

from labrys.checkers.fault_kinds import ALL, fault_kind
from labrys.checkers.history import MAIN, PHASE
from labrys.checkers.op import Op, OpType
from labrys.control.base.interruption import Interruption
from labrys.control.environments import registry as environments
from labrys.control.environments.backends import DOCKER, Backend, backend_of
from labrys.control.errors import UsageError
from labrys.control.judging.failures.conclusion import conclusion
from labrys.control.nemesis.nemesis import assert_possible, possible
from labrys.control.report.terminal import failed_set_up, text
from labrys.control.report.terminal.progress import Heartbeat, without_routine
from labrys.control.run.heal.leftovers import remove_leftovers
from labrys.control.run.known_faults import obstacles_of_faults as _tried
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import fetch_for
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.timing import fault_options
from labrys.control.sim.native import requirements
from labrys.control.spec.compose.file import cluster_of
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.registry import faults_in_file_of
from labrys.control.systems.roles.stack import images_of
from labrys.control.systems.user_code.file_names import short_name

_UPDATE_EVERY_NS = 20_000_000
"""Updating the progress bar for every operation would slow down a fast run."""


def run_and_print(
    spec: Spec,
    runs_dir: Path,
    *,
    leave_cluster: bool,
    as_json: bool,
    to_the_end: bool = True,
    played: Callable[[RunDirectory, int], None] = lambda run, code: None,
) -> int:
    """Run a resolved test, print what happens and how it ended, and return the exit code.

    Unless it runs `to_the_end`, it ends at its first violation. `played` gets the run of the
    spec itself and its exit code, before a variation of a regression test can take its place.
    """
    say = _sayer(to_stderr=as_json)
    spec = msgspec.structs.replace(spec, env=environments.choose(spec.env, say))
    spec = without_impossible(spec, say)
    scenario = Scenario(spec)
    if leave_cluster:
        _assert_can_leave(scenario.backend)
    prepare(scenario, say)
    if scenario.backend.uses_namespaces:
        from labrys.control.environments.netns import enter

        enter()  # the parent process waits in here until the end; only the child inside returns
    from labrys.control.run.lifecycle import run_test
    from labrys.control.run.options import RunOptions

    say(text.first_line(msgspec.to_builtins(spec)))
    saved_as = f"{runs_dir}/{spec.name}/latest/test.yaml"
    again = rerun_command(spec, saved_as=saved_as, after_violation=to_the_end)
    say(f"re-run     {again}")
    showing = _plain(say) if as_json or not sys.stdout.isatty() else _progress(spec)
    with Interruption().installed() as interruption, showing as (say_beside, watch):
        notable = without_routine(say_beside)
        outcome = run_test(
            spec,
            runs_dir,
            RunOptions(
                interruption=interruption,
                say=notable if as_json else failed_set_up.leaving_error_to_verdict(notable),
                watch=watch,
                leave_cluster=leave_cluster,
                to_the_end=to_the_end,
            ),
        )
        played(outcome.run, outcome.exit_code)
        if spec.regression:
            from labrys.control.experiments.regression.regression_search import searched_around

            outcome = searched_around(outcome, spec, runs_dir, interruption, say_beside)
            outcome.run.call_latest()
    if as_json:
        click.echo(msgspec.json.encode(json_facts(outcome.run, outcome.results, outcome.exit_code)))
    else:
        # click leaves the colours out wherever the output is not a terminal.
        click.echo(conclusion(outcome.run, outcome.results, rerun_said=again, color=True))
    return outcome.exit_code


def json_facts(run: RunDirectory, results: Results, code: int) -> dict[str, Any]:
    """Return what `--json` prints about a run."""
    return {
        "path": str(run.path),
        "verdict": results.verdict,
        "exit": code,
        "seed": results.seed,
        "results": results.as_dict(),
    }


def _assert_can_leave(backend: Backend) -> None:
    """Raise UsageError if `--leave-cluster` makes no sense on a backend."""
    if backend.is_attached:
        raise UsageError("--leave-cluster: --attach always leaves the cluster running")
    if backend.ends_with_labrys:
        nodes = "simulated nodes" if backend.is_simulated else f"nodes in {backend.env}"
        fix = "use --env docker" if backend.has_network else "leave it out"
        raise UsageError(f"--leave-cluster: {nodes} stop when labrys exits; {fix}")


def prepare(scenario: Scenario, say: Callable[[str], None]) -> None:
    """Download what the system needs, or refuse containers that cannot be used."""
    spec = scenario.spec
    if scenario.backend.is_simulated:
        fetch_for(spec)
        return
    cluster = cluster_of(spec)
    if cluster is not None:
        from labrys.control.environments.docker.containers.user_cluster import assert_usable

        remove_leftovers(spec.env, say)  # a dead run may still use the containers
        assert_usable(cluster)
        return
    fetch_for(spec)
    for image in images_of(scenario.system):
        from labrys.control.environments.docker.containers.from_image import pull

        pull(image, say)


def without_impossible(spec: Spec, say: Callable[[str], None]) -> Spec:
    """Return the spec without faults that do not work here, if its faults are `all`.

    Raises an error for a fault that was named and does not work.
    """
    if spec.faults != ALL:
        assert_possible(fault_options(spec), spec.env, spec.system)
        return spec
    return with_possible(spec, say)


def with_possible(spec: Spec, say: Callable[[str], None]) -> Spec:
    """Keep the built-in faults that work here and that the system survives, and name the others."""
    scenario = Scenario(spec)
    if scenario.backend.is_simulated:
        here = _not_simulated(scenario)
    else:
        here = possible(spec.fault_kinds, spec.env)[1] | _seen_to_fail(spec, say)
    reasons = possible(spec.fault_kinds, spec.env, spec.system, scenario.deployed_system)[1] | here
    own = faults_in_file_of(spec.system)
    reasons |= {kind: "name it to inject it" for kind in spec.fault_kinds if kind in own}
    for kind, reason in reasons.items():
        if kind in own:
            why = "is the system's own fault"
        elif kind in here:
            why = f"does not work with --env {spec.env}"
        elif fault_kind(kind).needs_setting:
            why = "needs a setting"
        else:
            why = f"does not work with --system {short_name(spec.system)}"
        say(f"--faults all: left out {kind}, which {why}: {reason}")
    kinds = [kind for kind in spec.fault_kinds if kind not in reasons]
    return msgspec.structs.replace(spec, faults=kinds)


def _not_simulated(scenario: Scenario) -> dict[str, str]:
    """Return why the simulator for this system lacks some faults on this machine."""
    backend, kinds = scenario.backend, scenario.spec.fault_kinds
    reasons = {kind: why for kind, why in backend.refused_faults.items() if kind in kinds}
    if backend.runs_programs and (why := requirements.obstacle()):
        reasons |= {kind: why for kind in kinds if fault_kind(kind).needs_signals}
    return reasons


def _seen_to_fail(spec: Spec, say: Callable[[str], None]) -> dict[str, str]:
    """Return why faults do not work in the environment, as far as a trial shows."""
    backend = backend_of(spec.env)
    if backend.environment_class is None:
        return {}
    say("--faults all: checking which faults work in this environment")
    # The sidecars of a user's containers have the image of labrys' own nodes.
    found = _tried(DOCKER.env if backend.uses_docker else spec.env, tuple(spec.hosts))
    if None not in found.values():
        return {}  # the environment itself does not work, which the test will report
    return {kind: reason for kind in spec.fault_kinds if (reason := found[kind]) is not None}


def _sayer(*, to_stderr: bool) -> Callable[[str], None]:
    def say(line: str) -> None:
        click.echo(line, err=to_stderr)
        (sys.stderr if to_stderr else sys.stdout).flush()

    return say


Say = Callable[[str], None]
Watch = Callable[[Op], None]


@contextmanager
def _plain(say: Say) -> Iterator[tuple[Say, Watch]]:
    """Show progress only as an occasional line, which suits a log."""

    def beat(line: str) -> None:
        with suppress(OSError):  # a closed pipe must not end the run
            say(line)

    yield say, Heartbeat(beat)


@contextmanager
def _progress(spec: Spec) -> Iterator[tuple[Say, Watch]]:
    """Show a progress bar of the main phase on the terminal.

    Yields how to print a line above the bar, and a function to call for each op.
    """
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn, TimeRemainingColumn

    columns = (
        TextColumn("{task.fields[phase]}"),
        BarColumn(),
        TimeRemainingColumn(),
        TextColumn("{task.fields[ok]} ok  {task.fields[info]} info"),
    )
    console = Console(markup=False, highlight=False)
    with Progress(*columns, console=console, transient=True, refresh_per_second=4) as progress:

        def say(line: str) -> None:
            # Not click.echo: it bypasses rich and writes into the bar.
            console.print(line, soft_wrap=True)

        task = progress.add_task("", total=spec.time_limit, phase="set-up", ok=0, info=0)
        began_ns = next_update_ns = 0
        counts = {OpType.OK: 0, OpType.INFO: 0}

        def watch(op: Op) -> None:
            nonlocal began_ns, next_update_ns
            if op.f == PHASE and not op.is_client:
                began_ns = op.time if op.value == MAIN else began_ns
                progress.update(task, phase=str(op.value))
            if op.is_client and op.type in counts:
                counts[op.type] += 1
                if op.time < next_update_ns:
                    return
                next_update_ns = op.time + _UPDATE_EVERY_NS
                progress.update(
                    task,
                    completed=(op.time - began_ns) / 1e9,
                    ok=counts[OpType.OK],
                    info=counts[OpType.INFO],
                )

        yield say, watch

"""`labrys replay`: run a stored run again."""

from pathlib import Path

import click

from labrys.control.base.host.relaunched import require_privileges
from labrys.control.cli.options import JSON, RUN, RUN_HELP, RUNS_DIR, RunCommand
from labrys.control.errors import UsageError


@click.command(cls=RunCommand, epilog=RUN_HELP)
@RUN
@click.option(
    "--env",
    help="Environment to run in, e.g. docker.  [default: the run's environment]",
)
@click.option(
    "--count",
    type=click.IntRange(min=1),
    help="On real nodes: replay up to N times, until the run fails again.  "
    "[default: 1, or 10 for a simulated finding]",
    metavar="N",
)
@click.option(
    "--diagram",
    is_flag=True,
    help="Write diagram.html into the run directory. It shows the messages, writes, faults "
    "and operations around the violation. Requires a simulated run or --env local.",
)
@click.option(
    "--since",
    metavar="TIME",
    help="Time at which the diagram starts.  [default: 3 s before the events of the finding]",
)
@click.option(
    "--until",
    metavar="TIME",
    help="Stop a simulated run at this time. Prints each thread's stack and keeps each node's"
    " files. TIME is seconds since the start of the run (3.25), seconds since the start "
    "of the main phase (+0.5), or violation.",
)
@click.option(
    "--debug",
    metavar="NODE",
    help="With --until: open pdb or gdb on this node. If the node is starting or down, the "
    "debugger stops before its first line. Continuing in the debugger resumes the "
    "simulation.",
)
@RUNS_DIR
@JSON
def replay(
    run: str,
    env: str | None,
    count: int | None,
    runs_dir: Path,
    as_json: bool,
    diagram: bool = False,
    since: str | None = None,
    until: str | None = None,
    debug: str | None = None,
) -> int:
    """Run a stored run again: same seed, faults and operations.

    Simulated runs are deterministic: labrys verifies that the history is identical. In a real
    environment the recorded faults and operations start at their recorded times, but the timing of
    threads and network differs, so a run that was invalid may need several tries: --count 10.

    With a real --env, a simulated finding is confirmed on real processes: labrys repeats its small
    test until it fails in the same way, and the bug report says how many tries that took.

    If the run stopped at its first violation, the replay does too.

    With --diagram or --until it stores no new run. The exit code is then 0, or 3 if the replay
    differs from the run.

    \b
    Example:  labrys replay latest
              labrys replay -1 --env docker
              labrys replay latest --count 10
              labrys replay latest --diagram
              labrys replay latest --until violation
              labrys replay latest --until 3.25 --debug n2
    """
    if since is not None and not diagram:
        raise UsageError("--since: is where the diagram begins; add --diagram")
    if debug is not None and until is None:
        raise UsageError("--debug: needs the moment; add --until TIME")
    if debug is not None and as_json:
        raise UsageError(
            "--debug: cannot be used with --json, because the debugger needs the terminal"
        )
    if diagram or until is not None:
        from labrys.control.experiments.debugging.command import Wish, look_and_print

        wish = Wish(until, since, diagram, debug)
        if env is not None or (count or 1) > 1:
            raise UsageError(
                f"{wish.flag}: replays the run once in the simulator, so leave out "
                f"{'--count' if env is None else '--env'}"
            )
        require_privileges()
        return look_and_print(run, runs_dir, wish, as_json=as_json)
    if env is not None:
        from labrys.control.experiments.replay.confirmation import can_confirm, confirm_and_print
        from labrys.control.store.run_directory import find_run

        if can_confirm(stored := find_run(run, runs_dir), env):
            return confirm_and_print(stored, runs_dir, env, count=count, as_json=as_json)
    if count is not None and count > 1:
        from labrys.control.experiments.replay.replays import replay_until_invalid

        return replay_until_invalid(run, runs_dir, env, count=count, as_json=as_json)
    from labrys.control.experiments.replay.replay import replay_and_print

    return replay_and_print(run, runs_dir, env, as_json=as_json)

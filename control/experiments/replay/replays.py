"""`labrys replay --count`: repeats a run on real nodes until it is invalid."""

from functools import partial
from pathlib import Path

import click
import msgspec

from labrys.checkers.verdict import EXIT_CODES, Verdict, combine
from labrys.control.base.interruption import Interruption
from labrys.control.environments import registry as environments
from labrys.control.environments.backends import backend_of
from labrys.control.errors import EXIT_INTERRUPTED, UsageError
from labrys.control.experiments.attempt import run_forked
from labrys.control.experiments.replay.replay import recorded_for
from labrys.control.run.versions import changed_between, listed
from labrys.control.store.run_directory import RunDirectory, find_run


def replay_until_invalid(
    reference: str, runs_dir: Path, env: str | None, *, count: int, as_json: bool
) -> int:
    """Replay a stored run up to `count` times; return the exit code of all replays together."""
    say = partial(click.echo, err=as_json)
    run = find_run(reference, runs_dir)
    spec = recorded_for(run, env, lambda line: say(f"replay     {line}"))
    if backend_of(spec.env).is_simulated:
        raise UsageError(
            "--count: cannot be used in the simulator, where every replay gives the same result"
        )
    spec = msgspec.structs.replace(spec, env=environments.choose(spec.env, say))
    to_the_end = not run.stored_results().ended_at_violation
    say(f"labrys: replay {run.path} until it is invalid, up to {count} times")
    verdicts: list[Verdict] = []
    changed: list[str] = []
    interruption = Interruption()
    with interruption.installed():
        while len(verdicts) < count and Verdict.INVALID not in verdicts:
            ended = run_forked(spec, runs_dir, interruption, to_the_end=to_the_end)
            if ended.path is not None:
                again = RunDirectory(Path(ended.path))
                again.call_latest()
                changed = changed_between(run, again)
            if interruption.count:
                return EXIT_INTERRUPTED
            verdicts.append(ended.verdict)
            if as_json:
                click.echo(msgspec.json.encode(ended))
            else:
                click.echo(f"{len(verdicts):>4}  {ended.verdict.shown:<9}{ended.why}".rstrip())
    if changed:
        say(f"replay     changed since then: {listed(changed)}")
    code = EXIT_CODES[combine(verdicts)]
    invalid = verdicts.count(Verdict.INVALID)
    say(f"labrys: invalid in {invalid} of {len(verdicts)} replays  exit {code}")
    return code

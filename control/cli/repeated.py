"""`labrys test --count`: repeats a test with several seeds."""

from functools import partial
from pathlib import Path

import click
import msgspec

from labrys.checkers.verdict import EXIT_CODES, Verdict, combine
from labrys.control.base.interruption import Interruption
from labrys.control.environments import registry as environments
from labrys.control.errors import EXIT_INTERRUPTED
from labrys.control.experiments.attempt import run_forked
from labrys.control.experiments.single import without_impossible
from labrys.control.report.terminal.text import first_line
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory


def run_seeds_and_print(
    spec: Spec, runs_dir: Path, *, count: int, to_the_end: bool, as_json: bool
) -> int:
    """Run a resolved test with `count` seeds in a row; return the exit code of all runs together.

    Afterwards `latest` is the last run with the worst verdict.
    """
    say = partial(click.echo, err=as_json)
    spec = msgspec.structs.replace(spec, env=environments.choose(spec.env, say))
    spec = without_impossible(spec, say)
    assert spec.seed is not None, "only a resolved spec can be run"
    seeds = range(spec.seed, spec.seed + count)
    say(f"{first_line(msgspec.to_builtins(spec))}  {count} runs")
    verdicts: list[Verdict] = []
    with Interruption().installed() as interruption:
        for seed in seeds:
            seeded = msgspec.structs.replace(spec, seed=seed)
            ended = run_forked(seeded, runs_dir, interruption, to_the_end=to_the_end, searches=True)
            verdicts.append(ended.verdict)
            if ended.path is not None and ended.verdict is combine(verdicts):
                RunDirectory(Path(ended.path)).call_latest()
            if interruption.count:
                return EXIT_INTERRUPTED
            if as_json:
                click.echo(msgspec.json.encode({"seed": seed, **msgspec.to_builtins(ended)}))
                continue
            click.echo(f"seed {seed:<8}{ended.verdict.shown:<9}{ended.why}".rstrip())
            for remark in ended.remarks:
                click.echo(f"  {remark}")
            if ended.verdict is not Verdict.VALID and ended.path is not None:
                click.echo(f"  report     {ended.path}/report.html")
    verdict = combine(verdicts)
    say(f"invalid in {verdicts.count(Verdict.INVALID)} of {count} runs")
    say(f"labrys: seeds {seeds[0]} to {seeds[-1]}  {verdict.upper()}  exit {EXIT_CODES[verdict]}")
    return EXIT_CODES[verdict]

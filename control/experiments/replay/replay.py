"""`labrys replay`: the same seed and the same faults again.

A simulated run gives the same history, byte for byte, and native programs the same digests of their
system calls. In a real environment faults and operations start at their recorded times, but the
timing of threads and network differs, so results may too.
A run that ended at its first violation ends so again.
"""

import re
import shlex
from collections.abc import Callable, Sequence
from itertools import zip_longest
from pathlib import Path
from typing import Final

import click
import msgspec

from labrys.checkers.formats.packed import open_lines
from labrys.checkers.verdict import EXIT_CODES, Verdict
from labrys.control.base.choices import check_choice
from labrys.control.base.secrets.masking import LABEL
from labrys.control.environments.backends import ENVIRONMENTS, backend_of
from labrys.control.errors import UsageError
from labrys.control.experiments.listed import (
    in_environment,
    with_listed_steps,
    with_played_moves,
)
from labrys.control.experiments.single import run_and_print
from labrys.control.migrations.specs import is_unmarked_regression
from labrys.control.report.terminal.text import reason
from labrys.control.run.diagnostics.supplies import assert_can_repeat
from labrys.control.run.versions import changed_between, installs_differ, listed, why
from labrys.control.scenario.plans import faults_in, operations_in, time_limit_of
from labrys.control.scenario.stored import its_project, spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.files.digests import first_difference, read_digests
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory, find_run

_WRITER: Final = re.compile(r'(?<="observed":\{)"labrys":\{"release":[^{}]*\},?')
"""The first line of a ledger names the release that wrote it."""


def replay_and_print(reference: str, runs_dir: Path, env: str | None, *, as_json: bool) -> int:
    """Run a stored run again, in its own environment or in `env`; return the exit code."""
    run = find_run(reference, runs_dir)

    def say(line: str) -> None:
        click.echo(f"replay     {line}", err=as_json)

    spec = recorded_for(run, env, say)
    is_exact = _is_exact(run, env)
    if is_exact:
        read_digests(run.path)  # a damaged file is refused before the run
    else:
        same = "the recorded moves are played again"
        if spec.moves is None and spec.operations is None:
            same = "faults start at their recorded times, and the long load is drawn anew"
        elif spec.moves is None:
            same = "faults and operations start at their recorded times"
        say(f"{same}; the timing of threads and network will differ")
    before = run.stored_results()
    remarks: list[str] = []

    def compare(again: RunDirectory, code: int) -> None:
        if is_exact:
            remarks.append(compared(run, again))
        elif before.verdict is Verdict.INVALID:
            remarks.append(after_invalid(run, before, code, changed_between(run, again)))
        elif changed := changed_between(run, again):
            remarks.append(f"changed since {run.path}: {listed(changed)}")

    code = run_and_print(
        spec,
        runs_dir,
        leave_cluster=False,
        as_json=as_json,
        to_the_end=not before.ended_at_violation,
        played=compare,
    )
    for remark in remarks:
        say(remark)
    return code


def recorded_for(
    run: RunDirectory, env: str | None, say: Callable[[str], None] = lambda line: None
) -> Spec:
    """Return the test that repeats a run in its own environment or in `env`. Raises UsageError.

    `say` gets which files it uses, if the run has moved.
    """
    if run.is_of_cluster and (command := run.stored_results().rerun):
        raise UsageError(
            f"{run.path}: cannot be replayed: this test was written in Python and has no spec; "
            f"in {its_project(run)} run: {command}"
        )
    if not run.has_spec:
        raise UsageError(f"{run.path}: cannot be replayed: it has no test.yaml, only a history")
    spec = spec_of(run)
    if env is not None:
        check_choice("environment", env, ENVIRONMENTS, where="--env")
    assert_can_repeat(run, say)
    if not _is_exact(run, env):
        spec = with_played_moves(run, env or spec.env) or as_recorded(run, env or spec.env)
    # After a fix, the few operations of a shrunk run would be too few for a verdict.
    is_shrunk = spec.is_listed and is_unmarked_regression(run.path)
    return msgspec.structs.replace(spec, regression=True) if is_shrunk else spec


def _is_exact(run: RunDirectory, env: str | None) -> bool:
    """Whether a replay in `env`, by default the run's own, reproduces the run exactly."""
    own = spec_of(run).env
    return backend_of(own).is_simulated and env in (None, own)


def after_invalid(
    run: RunDirectory, results: Results, code: int, changed: Sequence[str] = ()
) -> str:
    """Say what it means that the replay of an invalid run ended with this exit code.

    `changed` is what differs between the two.
    """
    since = f"Changed since then: {listed(changed)}" if changed else ""
    if code == EXIT_CODES[Verdict.INVALID]:
        return ". ".join(filter(None, [f"invalid again, like {run.path}", since]))
    if code == EXIT_CODES[Verdict.ERROR]:
        return ". ".join(filter(None, [f"failed, so it says nothing about {run.path}", since]))
    why = reason(results).rstrip(".")
    doubt = (
        f"{since}. That may be the cause; otherwise,"
        if changed
        else "Timing differs in each replay;"
    )
    again = shlex.join(["labrys", "replay", str(run.path), "--count", "10"])
    return (
        f"the replay did not reproduce the failure of {run.path}: {why}. {doubt} to replay until "
        f"it fails: {again}"
    )


def as_recorded(run: RunDirectory, env: str) -> Spec:
    """Return the test with the recorded faults and operations of a run, for `env`.

    A long run has too many operations for a list, so its workload draws them again.
    """
    spec = spec_of(run)
    if run.is_long():
        drawn = {"operations": spec.operations, "rate": spec.rate}
        return in_environment(msgspec.structs.replace(with_listed_steps(run, []), **drawn), env)
    recorded = msgspec.structs.replace(
        spec,
        faults=[],
        moves=None,
        fault_plan=faults_in(run),
        operations=operations_in(run),
        time_limit=time_limit_of(run),
    )
    return in_environment(recorded, env)


def compared(before: RunDirectory, after: RunDirectory) -> str:
    """Describe whether two runs are identical, and if not, the first line that differs and why."""
    difference = difference_between(before, after)
    if difference is not None:
        return f"differs from {before.path}: {difference}. {why(before, after)}"
    changed = changed_between(before, after)
    return f"identical to {before.path}" + (f", despite: {listed(changed)}" if changed else "")


def difference_between(before: RunDirectory, after: RunDirectory) -> str | None:
    lines = _different_line(before, after)
    old = read_digests(before.path)
    calls = first_difference(old, read_digests(after.path)) if old else None
    if calls is not None:
        lines = f"first the system calls of {calls}; {lines or 'history and faults are the same'}"
    if lines and installs_differ(before, after):
        return (
            f"{lines}. The system's install() produced different files in the two runs; it is not "
            "simulated, so move steps that use the time or random numbers into the start command"
        )
    return lines


def _different_line(before: RunDirectory, after: RunDirectory) -> str | None:
    for one, other in ((before.history, after.history), (before.ledger, after.ledger)):
        old_count = new_count = 0
        with open_lines(one) as old_lines, open_lines(other) as new_lines:
            for old, new in zip_longest(old_lines, new_lines, fillvalue=b""):
                if old and new and old != new and not _is_same_event(old, new):
                    return f"{one.name} from line {old_count + 1} on"
                old_count, new_count = old_count + bool(old), new_count + bool(new)
        if old_count != new_count:
            return f"{one.name} has {new_count} lines, not {old_count}"
    return None


def _is_same_event(old: bytes, new: bytes) -> bool:
    """Whether two lines differ only in the release that wrote them, or in what is masked."""
    one, other = (_WRITER.sub("", each.decode(errors="replace").rstrip()) for each in (old, new))
    one, other = (each.replace(',"observed":{}', "") for each in (one, other))
    plain, masked = sorted((one, other), key=lambda line: len(LABEL.findall(line)))
    if len(LABEL.findall(plain)) == len(LABEL.findall(masked)):
        return plain == masked
    first, *parts = map(re.escape, LABEL.split(masked)[::2])
    pattern = first + "".join(rf'(?>(?:[^"\\]|\\.)+?{part})' for part in parts)
    return re.fullmatch(pattern, plain) is not None

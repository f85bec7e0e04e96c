"""`labrys replay RUN --env ENV` for a simulated finding: repeats it on real processes.

The tries stop at the first one that fails in the same way, unless a control run refutes it: another
bug can have the same symptom. The run keeps their count, and a later replay continues it with
further tests.
"""

import shlex
import time
from collections.abc import Callable, Iterator
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final

import click
import msgspec
from msgspec.structs import replace

from labrys.checkers.verdict import EXIT_CODES, Verdict, combine
from labrys.control.base.interruption import Interruption
from labrys.control.base.secrets.masking import masked
from labrys.control.base.temporary import temporary_folder
from labrys.control.environments import registry as environments
from labrys.control.environments.backends import ENVIRONMENTS, backend_of
from labrys.control.errors import EXIT_INTERRUPTED, MachineError, UsageError
from labrys.control.experiments.attempt import Ended, run_forked
from labrys.control.experiments.late_failures import can_be_loaded
from labrys.control.experiments.listed import with_played_moves
from labrys.control.experiments.replay.real_moves import RealMoves
from labrys.control.experiments.replay.real_steps import RealSteps, control_of
from labrys.control.experiments.reported_failure import reported_failure
from labrys.control.experiments.single import json_facts, without_impossible
from labrys.control.judging.failures.conclusion import from_current_folder
from labrys.control.judging.failures.names import failures_of
from labrys.control.report.bug_report import BUG_REPORT, write_bug_report
from labrys.control.run.diagnostics.supplies import assert_can_repeat
from labrys.control.run.known_faults import obstacle_of_gates
from labrys.control.run.versions import changed_between, listed
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.files.real_tries import REAL_TRIES, RealTries, RealTry, read_real_tries
from labrys.control.store.run_directory import REGRESSION, RunDirectory, write_atomically

_Steps = RealMoves | RealSteps

_TRIES: Final = 10
_WITHIN_S: Final = 600.0
"""Unless the user has given a count, no try begins after this time."""


def can_confirm(run: RunDirectory, env: str) -> bool:
    """Whether a run is a simulated finding whose steps can be listed, and `env` is real."""
    if env not in ENVIRONMENTS or not run.has_spec or backend_of(env).is_simulated:
        return False
    results = run.read_results() if backend_of(spec_of(run).env).is_simulated else None
    return bool(results and failures_of(results)) and can_be_loaded(run)


def confirm_and_print(
    run: RunDirectory, runs_dir: Path, env: str, *, count: int | None, as_json: bool
) -> int:
    """Try a finding until it recurs; return the exit code of all tries together."""

    def say(line: str) -> None:
        click.echo(f"replay     {line}", err=as_json)

    assert_can_repeat(run, say)
    confirmation = _Confirmation(run, environments.choose(env, say), say)
    has_lines, endings = count not in (None, 1), list[Ended]()
    with Interruption().installed() as interruption:
        for ended, line in confirmation.tries(runs_dir, count, interruption):
            endings.append(ended)
            click.echo(f"{len(endings):>4}  {line}", err=as_json)
            if as_json and has_lines:
                click.echo(msgspec.json.encode(ended))
    if interruption.count:
        return EXIT_INTERRUPTED
    verdict = combine([ended.verdict for ended in endings])
    deciding, code = [each for each in endings if each.verdict is verdict][-1], EXIT_CODES[verdict]
    if deciding.path is None:
        raise MachineError(deciding.why)
    again = RunDirectory(Path(deciding.path))
    again.call_latest()
    if sentence := confirmation.record.sentence():
        say(sentence)
    if changed := changed_between(run, again):
        say(f"changed since then: {listed(changed)}")
    tell = partial(click.echo, err=as_json)
    tell(f"details    {shlex.join(['labrys', 'show', from_current_folder(again.path)])}")
    invalid = sum(ended.verdict is Verdict.INVALID for ended in endings)
    tell(f"labrys: invalid in {invalid} of {len(endings)} replays  exit {code}")
    if as_json and not has_lines:
        facts = json_facts(again, again.stored_results(), code)
        click.echo(msgspec.json.encode(facts | {"real_tries": confirmation.record}))
    return code


class _Confirmation:
    """Plays the tries of one command, and adds them to the run's record."""

    def __init__(self, run: RunDirectory, env: str, say: Callable[[str], None]) -> None:
        self._run, self._env, self._say = run, env, say
        self._results = run.stored_results()
        self._failure = reported_failure(run)
        self._is_fixed = False
        self.record = read_real_tries(run.path)

    def tries(
        self, runs_dir: Path, count: int | None, interruption: Interruption
    ) -> Iterator[tuple[Ended, str]]:
        """Yield how each try has ended, with a line for people. Raises UsageError."""
        until_s, to_the_end = time.monotonic() + _WITHIN_S, not self._results.ended_at_violation
        play = partial(run_forked, interruption=interruption, to_the_end=to_the_end)
        for steps, test in islice(self._tests(interruption), count or _TRIES):
            if not interruption.count:
                ended = play(test, runs_dir)
                tried = RealTry(
                    self._env, ended.path, self._has_recurred(ended), not test.regression
                )
                is_other = ended.verdict is Verdict.INVALID and not tried.has_recurred
                why = f"another failure: {ended.why}" if is_other else ended.why
            if not interruption.count and tried.has_recurred and (control := control_of(test)):
                other = play(control, runs_dir)
                refutes = self._refutes(other, tried, steps, interruption)
                tried = replace(
                    tried, has_recurred=not refutes, control=other.path, is_refuted=refutes
                )
                change = "without the faults" if test.fault_kinds else "with one client"
                why += f"\n      control {change}: {other.verdict.shown}"
                why += ", so this try does not count" if refutes else ""
            if interruption.count:
                return
            if ended.verdict is not Verdict.ERROR:
                self._store(replace(self.record, tries=(*self.record.tries, tried)))
            how = "under load" if tried.is_under_load else "as listed"
            yield ended, f"{ended.verdict.shown:<9}{how:<12}{why}".rstrip()
            is_late = count is None and time.monotonic() > until_s
            if tried.has_recurred or is_late or ended.verdict is Verdict.ERROR:
                return

    def _refutes(
        self, control: Ended, tried: RealTry, steps: _Steps, interruption: Interruption
    ) -> bool:
        """Whether a control run leaves room for another bug as the cause of a try's failure."""
        if tried.is_under_load:
            return control.verdict is not Verdict.VALID
        if not self._has_recurred(control):
            return control.verdict is Verdict.ERROR
        with temporary_folder("replay") as folder:  # The finding itself may need no fault.
            simulated = run_forked(steps.simulated_without_faults(), folder, interruption)
            return not self._has_recurred(simulated)

    def _tests(self, interruption: Interruption) -> Iterator[tuple[_Steps, Spec]]:
        """Yield the tests that no earlier replay has played."""
        try:
            with temporary_folder("replay") as folder:
                steps = self._steps_of(self._small_run(folder, interruption))
            self.record = replace(self.record, limits=tuple(steps.limits()), refusal=None)
            for test in islice(steps.tests(), len(self.record.tries), None):
                yield steps, without_impossible(test, self._say)
        except UsageError as error:
            self._store(replace(self.record, refusal=masked(str(error)).partition("; ")[0]))
            raise

    def _steps_of(self, run: RunDirectory) -> _Steps:
        """Return the moves of a run if the nodes can play them, and otherwise its timed steps."""
        real, simulated = (
            with_played_moves(run, self._env),
            with_played_moves(run, spec_of(run).env),
        )
        if real is None or simulated is None:
            return RealSteps(run, self._env)
        if (why := obstacle_of_gates(self._env)) is not None:
            self._say(f"no moves, only their faults at fixed times: {why}")
            return RealSteps(run, self._env)
        return RealMoves(real, simulated)

    def _small_run(self, folder: Path, interruption: Interruption) -> RunDirectory:
        """Return a run of the test that a hunt has written, or else the run itself."""
        if (file := self._run.path / REGRESSION).exists():
            ended = run_forked(resolve(read_spec(file)), folder, interruption)
            if ended.path is not None and ended.verdict is not Verdict.ERROR:
                self._say(f"trying {from_current_folder(file)} in {self._env} until it fails")
                if not self._has_recurred(ended):
                    self._say("it no longer fails in the simulator, so the tries are not stored")
                    self.record, self._is_fixed = RealTries(), True
                return RunDirectory(Path(ended.path))
        self._say(f"trying the steps of this run in {self._env} until they fail")
        return self._run

    def _has_recurred(self, ended: Ended) -> bool:
        """Whether a try shows the failure of the bug report. The run's others may be other bugs."""
        results = RunDirectory(Path(ended.path)).read_results() if ended.path else None
        failures = failures_of(results) if results else {}
        return self._failure is not None and any(map(self._failure.is_shown_by, failures))

    def _store(self, record: RealTries) -> None:
        self.record = record
        if self._is_fixed:
            return
        try:
            write_atomically(self._run.path / REAL_TRIES, msgspec.json.encode(record))
            if (self._run.path / BUG_REPORT).exists():
                write_bug_report(self._run.path)
        except (OSError, MachineError) as error:  # A read-only run can still be replayed.
            self._say(f"the count of tries is not stored: {error}")

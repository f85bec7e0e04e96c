"""Explains the bugs of a suite: finds their causes, shrinks them and writes their reports."""

import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.base.interruption import Deadline, Interruption
from labrys.control.base.secrets.masking import masked
from labrys.control.environments.backends import backend_of
from labrys.control.experiments.causes.needed_faults import (
    FINDINGS_MAX,
    INTERRUPTED,
    needs_in_words,
    prove_cause,
)
from labrys.control.experiments.reported_failure import reported_failure
from labrys.control.experiments.shrinking.in_simulator import examine_in_simulator
from labrys.control.judging.failures.causes import stored_causes
from labrys.control.judging.failures.names import failures_of, named_failures, sentences_of
from labrys.control.report.bug_report import write_bug_report, write_further_report
from labrys.control.run.steps.journal import describe
from labrys.control.store.run_directory import REGRESSION, REPORT, RunDirectory
from labrys.control.suite.bugs import Bug, bugs_of
from labrys.control.suite.command import run_labrys
from labrys.control.suite.record import replay_command
from labrys.control.suite.summary import Shrunk, Summary

_NO_TIME: Final = "no time was left"
_NO_CAUSE: Final = "no cause of {} was determined, because "


class _Answer(msgspec.Struct, frozen=True):
    """Of `labrys shrink --json`."""

    path: str
    story: list[str]


Shrink = Callable[[Path, str, float], _Answer | str]
"""Shrinks a run with a failure for so many seconds; returns the result, or why there is none."""


def with_causes(
    summary: Summary,
    folder: Path,
    interruption: Interruption,
    until_s: float,
    say: Callable[[str], None],
) -> Summary:
    """Return the summary with the causes that experiments find for its first bugs.

    No experiment starts after `until_s`, monotonic.
    """
    runs, stop = list(summary.runs), Deadline(interruption.asked, until_s)
    for bug in [bug for bug in bugs_of(summary) if _can_be_shrunk(bug)][:FINDINGS_MAX]:
        place = summary.runs.index(bug.shown)
        run = runs[place]
        directory = RunDirectory(folder.resolve() / str(run.path))
        if not stop.is_set():
            say(f"examining  {bug.name} in {run.id}, to find its cause")
        reasons: list[str] = []
        try:
            if backend_of(run.env).is_simulated:
                new = prove_cause(directory, bug.name, stop, why_not=reasons.append)
            else:
                new = _from_simulator(directory, bug.name, interruption, until_s, reasons.append)
                test = f"regression test, from the simulator: {run.path}/{REGRESSION}"
                if (directory.path / REGRESSION).exists():
                    others = [each for each in run.remarks if not each.endswith(REGRESSION)]
                    run = msgspec.structs.replace(run, remarks=[*others, test])
        except Exception as error:  # An error in an experiment never changes a verdict.
            new, reasons = None, [masked(f"an experiment raised {describe(error)}")]
        if new is None:
            is_late = reasons[0] == INTERRUPTED and not interruption.count
            reason = _NO_TIME if is_late else reasons[0]
            remark = _NO_CAUSE.format(bug.name) + reason
            runs[place] = msgspec.structs.replace(run, remarks=[*run.remarks, remark])
        else:
            old = run.causes[bug.name]
            runs[place] = msgspec.structs.replace(
                run,
                causes={**run.causes, bug.name: new},
                why=run.why.replace(old, new),
                told=run.told.replace(old, new),
                remarks=[*run.remarks, *_narrow_names(directory, bug.name)],
            )
    return msgspec.structs.replace(summary, runs=runs)


def _from_simulator(
    run: RunDirectory,
    name: str,
    interruption: Interruption,
    until_s: float,
    why_not: Callable[[str], object],
) -> str | None:
    """Do for a real run what `prove_cause` does, and write its test, unless a hunt has done so."""
    reason = "the simulator's test of its run has shown none"
    if not (run.path / REGRESSION).exists():
        examined = examine_in_simulator(run, name, interruption, lambda line: None, until_s)
        reason = examined.no_cause or reason
    if needs_in_words(results := run.stored_results(), name):
        return sentences_of(results)[name]
    why_not(reason)
    return None


def _narrow_names(run: RunDirectory, name: str) -> list[str]:
    named = (each for each in named_failures(run.stored_results()) if each.name == name)
    return [f"to accept only this bug, list {each.narrow_name}" for each in named if each.label]


def with_stories(
    summary: Summary, folder: Path, shrink: Shrink, until_s: float, say: Callable[[str], None]
) -> Summary:
    """Return the summary with shrunk runs. The bugs share the time until `until_s`, monotonic."""
    due = [bug for bug in bugs_of(summary) if _can_be_shrunk(bug)]
    runs = list(summary.runs)
    for turn, bug in enumerate(due):
        seconds = (until_s - time.monotonic()) / (len(due) - turn)
        answer: _Answer | str = _NO_TIME
        if seconds > 0:
            say(f"shrinking  {bug.name} in {bug.shown.id}, for up to {seconds:.0f} s")
            answer = shrink(folder.resolve() / str(bug.shown.path), bug.name, seconds)
        place = summary.runs.index(bug.shown)
        run = runs[place]
        if isinstance(answer, str):
            runs[place] = msgspec.structs.replace(
                run, not_shrunk={**run.not_shrunk, bug.name: answer}
            )
        else:
            shrunk = {**run.shrunk, bug.name: _shrunk(answer, bug, folder)}
            remarks, results = run.remarks, RunDirectory(Path(answer.path)).read_results()
            if results and needs_in_words(results, bug.name):
                outdated = _NO_CAUSE.format(bug.name)
                remarks = [each for each in remarks if not each.startswith(outdated)]
            runs[place] = msgspec.structs.replace(run, shrunk=shrunk, remarks=remarks)
    return msgspec.structs.replace(summary, runs=runs)


def with_bug_reports(summary: Summary, folder: Path, say: Callable[[str], None]) -> Summary:
    """Write a bug report for each bug that has none, and return the summary with their paths."""
    runs = list(summary.runs)
    for bug in bugs_of(summary):
        path = bug.shrunk.path if bug.shrunk else bug.shown.path
        # Another attempt of a CI job may replace the artifact that has the report.
        has_report = bug.was_reported and not summary.set_aside
        if bug.verdict is not Verdict.INVALID or has_report or path is None:
            continue
        try:
            file = _write_report_of((folder / path).resolve(), bug.name)
        except Exception as error:  # Like a page, a report never changes a verdict.
            say(f"cannot write the bug report of {bug.shown.id}: {describe(error)}")
            continue
        place = summary.runs.index(bug.shown)
        reports = {**runs[place].bug_reports, bug.name: f"{path}/{file.name}"}
        runs[place] = msgspec.structs.replace(runs[place], bug_reports=reports)
    return msgspec.structs.replace(summary, runs=runs)


def _write_report_of(run: Path, name: str) -> Path:
    """Write the report of one failure. The run's main failure may be another bug."""
    failures = failures_of(RunDirectory(run).stored_results())
    main = reported_failure(RunDirectory(run))
    others = [each for each in failures if each != main]
    if main is not None and main not in failures:  # The small test has named it more exactly.
        others = [each for each in others if not each.is_shown_by(main)]
    for number, failure in enumerate(others, start=2):
        if failure.name == name:
            return write_further_report(run, number, failure.checker, failures[failure])
    return write_bug_report(run)


def _can_be_shrunk(bug: Bug) -> bool:
    is_stored = bool(bug.name) and bug.shown.path is not None
    return bug.verdict is Verdict.INVALID and is_stored and bug.shrunk is None


def _shrunk(answer: _Answer, bug: Bug, folder: Path) -> Shrunk:
    run = Path(answer.path)
    path = os.path.relpath(run, folder.resolve())
    causes = stored_causes(run)  # a smaller test may name a vague failure more exactly
    return Shrunk(
        path=path,
        report=f"{path}/{REPORT}" if (run / REPORT).exists() else None,
        sentence=causes.get(bug.name) or next(iter(causes.values()), None),
        replay=replay_command(run, bug.shown.env),
        story=answer.story,
    )


def shrinker(runs_dir: Path, jobs: int, interruption: Interruption) -> Shrink:
    """Return `labrys shrink` in a process of its own, so that nothing in it can end the suite."""

    def shrink(run: Path, failure: str, seconds: float) -> _Answer | str:
        if interruption.count:
            return "interrupted"
        words = [str(run), f"--failure={failure}", f"--time={seconds}", f"--jobs={jobs}"]
        printed = run_labrys("shrink", [*words, f"--runs-dir={runs_dir}"], interruption)
        try:
            return msgspec.json.decode(printed.json, type=_Answer)
        except msgspec.DecodeError:
            return printed.complaint

    return shrink

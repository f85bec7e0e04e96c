"""`labrys shrink RUN`: make a failing simulated run smaller, and print its progress."""

import shlex
import sys
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import click
import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import Verdict
from labrys.control.base.host.cores import usable_cores
from labrys.control.base.interruption import Interrupted, Interruption
from labrys.control.errors import EXIT_INTERRUPTED, MachineError, UsageError
from labrys.control.experiments.causes.needed_faults import (
    inherit_cause,
    needs_in_words,
    needs_of,
    prove_cause,
)
from labrys.control.experiments.debugging.command import Wish, look
from labrys.control.experiments.haste import can_hurry, is_timeout
from labrys.control.experiments.late_failures import can_be_loaded
from labrys.control.experiments.runner import Runner, runner_for
from labrys.control.experiments.shrinking import real, smaller
from labrys.control.experiments.shrinking.first_proof import at_first_proof
from labrys.control.experiments.shrinking.first_test import search_from
from labrys.control.experiments.shrinking.moves import MoveSearch
from labrys.control.experiments.shrinking.search import Search
from labrys.control.experiments.shrinking.size import size_of_run, size_of_spec, tries_text
from labrys.control.experiments.shrinking.stand_in import stand_in_for
from labrys.control.experiments.shrinking.story import story
from labrys.control.experiments.shrinking.test_file import in_yaml, keep_command
from labrys.control.experiments.sightings import Sighting, first_finding, sighting_of
from labrys.control.experiments.trials import Over, Trials
from labrys.control.experiments.written import as_written
from labrys.control.judging.failures.conclusion import from_current_folder
from labrys.control.judging.failures.names import Failure, failures_of, named_failures
from labrys.control.report.page import write_report
from labrys.control.run.diagnostics.supplies import assert_can_repeat
from labrys.control.run.versions import changed_here, listed
from labrys.control.scenario.resolve import fetch_for
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results
from labrys.control.store.run_directory import SHRUNK, RunDirectory, find_run, write_atomically

SIMULATED_S: Final = 50.0
REAL_S: Final = 600.0
"""The default time limits for the search."""
_TRIES: Final = 20
_TRIES_OF_PROGRAMS: Final = 3
"""The default numbers of seeds: a try of a simulated program costs as much as dozens of raftkv."""
_STAND_IN_SHARE: Final = 0.25
"""The part of the time in which a simulated or a short run with the same failure is looked for."""
RARE: Final = "The failure may be rare; try to reproduce it with labrys replay --count 50."
_MISLED: Final = "shrink     the smallest test only failed for lack of time; beginning again"
_UNCONFIRMED: Final = (
    "warning    the last try cut its final wait short, so the system may only have been slow; "
    "re-run the test to find out"
)
EXIT_UNKNOWN: Final = 3
_QUICK_MAX: Final = 500
"""Reading and drawing a run with more operations takes too long after Ctrl-C."""


def shrink_and_print(
    reference: str,
    runs_dir: Path,
    *,
    tries: int | None,
    seconds: float | None,
    jobs: int | None,
    as_json: bool,
    failure_name: str | None = None,
) -> int:
    """Write the smallest run that fails like `reference`; return the exit code.

    A test that does not fail with `tries` seeds is considered to pass; on real nodes it may be
    fewer, by how often the run fails when it is repeated. The search ends after `seconds`. Of
    several failures it keeps the one with this name, or else the first. Raises UsageError for a run
    that is not invalid.
    """
    run = find_run(reference, runs_dir)
    results = _results_of(run)
    assert_can_repeat(run, lambda line: click.echo(f"shrink     {line}", err=as_json))
    if Scenario(spec_of(run)).backend.is_simulated:  # Each real try does so itself.
        fetch_for(spec_of(run))
    failure = _chosen(results, failure_name)
    found = first_finding(failure, run, results)
    assert found is not None, "the run shows its failure"
    say_line = partial(click.echo, err=as_json)
    say_line(f"labrys: shrink {run.path}")
    say_line(f"failure    {failure}")
    say_line(f"before     {(before := size_of_run(run, found[1]))}")
    began_s, no_cause = time.monotonic(), list[str]()
    with Interruption().installed() as interruption, ExitStack() as left:
        share_s = (seconds or REAL_S) * _STAND_IN_SHARE
        limits = {"simulated_s": min(SIMULATED_S, share_s), "real_s": share_s}
        if twin := stand_in_for(run, failure, runs_dir, interruption, say_line, **limits):
            left.callback(twin.remove)
            run, results, began_s = twin, _results_of(twin), time.monotonic()
        elif not can_be_loaded(run):
            return EXIT_INTERRUPTED if interruption.count else _give_up_on_long_run(run)
        elif run.is_long():
            say_line("long run   those do not show the failure, so all of the run is shrunk")
            began_s = time.monotonic()
        sighting = sighting_of(failure, run, results) or found[1]
        backend = Scenario(spec_of(run)).backend
        is_simulated = backend.is_simulated
        if not is_simulated and jobs is not None and jobs > 1:
            click.echo("note: --jobs has no effect, because real runs go one at a time", err=True)
        seconds = seconds or (SIMULATED_S if is_simulated else REAL_S)
        tries = tries or (_TRIES_OF_PROGRAMS if is_simulated and backend.runs_programs else _TRIES)
        until_s, taken_s = began_s + seconds, None
        if is_simulated:
            jobs, to_the_end = jobs or usable_cores(), not results.ended_at_violation
            stop = interruption.asked
            with runner_for(
                failure, runs_dir, jobs=jobs, stop=stop, to_the_end=to_the_end
            ) as tried:
                finding = failures_of(results)[failure]
                tried.is_hasty = can_hurry(run, finding, sighting.ended_s)
                searched = partial(
                    _searched, tried, run, sighting, interruption, tries, jobs, quiet=as_json
                )
                search, count, has_shrunk = searched(until_s=until_s)
                if tried.has_hurried and not interruption.count:
                    click.echo(_MISLED, err=as_json)
                    tried.is_hasty = False
                    search, more, has_shrunk = searched(until_s=time.monotonic() + seconds)
                    count += more
                elif tried.has_hurried and is_timeout(finding):
                    click.echo(_UNCONFIRMED, err=as_json)
                shrunk, errors = tried.take_failed() if search else None, [*tried.errors]
                ending = " --to-the-end" if tried.went_to_the_end else ""
                taken_s = time.monotonic() - began_s
                if shrunk and not (inherit_cause(shrunk, run, failure) or interruption.count):
                    name, known = _name_in(shrunk, failure), needs_of(results, failure)
                    prove_cause(
                        shrunk,
                        name,
                        stop,
                        tried,
                        is_variant=has_shrunk,
                        known=known,
                        why_not=no_cause.append,
                    )
        else:
            runs = real.Runs(failure, runs_dir, interruption)
            with _progress(as_json) as show:

                def say(line: str) -> None:
                    show("")
                    click.echo(line, err=as_json)

                search, count = real.search(
                    runs.attempt,
                    smaller.explicit(run),
                    interruption,
                    tries_max=tries,
                    until_s=until_s,
                    say=say,
                    show=show,
                )
            shrunk, errors, ending = runs.failed, runs.errors, ""
        taken_s = taken_s or time.monotonic() - began_s
        for error, times in Counter(errors).items():
            click.echo(f"labrys: {tries_text(times)} without a verdict: {error}", err=True)
        if search is None:
            if interruption.count:
                return EXIT_INTERRUPTED
            if errors and len(errors) == count:
                raise MachineError(
                    f"{run.path}: cannot be shrunk: every attempt ended without a verdict; see "
                    "the errors above"
                )
            why = (
                "The run may have been recorded by another version of labrys."
                if is_simulated
                else RARE
            )
            if changed := changed_here(run):
                why = f"Changed since then: {listed(changed)}."
            if taken_s > seconds:
                why += f" The time limit was reached; use --time {2 * seconds:g} to search longer."
            click.echo(
                f"labrys: could not reproduce the failure with {tries_text(count)} in "
                f"{taken_s:.0f} s. {why}",
                err=True,
            )
            return EXIT_UNKNOWN
        assert shrunk is not None, "the smallest test has failed"
        # On real nodes, the smallest test lacks the steps that its run never came to.
        best = spec_of(shrunk) if is_simulated else as_written(search.best.spec)
        again = search.best.sighting
        if is_simulated:
            again = at_first_proof(shrunk, again)
        is_listed = best.operations is not None
        after = size_of_spec(best, again.key) if is_listed else size_of_run(shrunk, again)
        has_time = not interruption.count or after.operations <= _QUICK_MAX
        is_drawn = is_simulated and has_time
        if has_time and is_listed:
            after = size_of_run(shrunk, again)
        results = shrunk.stored_results()
        lines = story(shrunk, results, again)
        cause = needs_in_words(results, _name_in(shrunk, failure))
        spec_file = shrunk.path / SHRUNK
        comment = [*lines, "", cause] if cause else lines
        write_atomically(spec_file, in_yaml(best, failure, after, comment).encode())
        shrunk.call_latest()
        if is_drawn:  # tries do without a report
            with _drawing("report"), interruption.raised():
                write_report(shrunk.path)
    diagram = difference = None
    if backend.can_draw_messages and not interruption.count:
        with interruption.installed(), _drawing("diagram"), interruption.raised():
            drawn = look(shrunk, Wish(diagram=True), lambda line: None, is_fetched=True)
            diagram, difference = drawn.diagram, drawn.difference
    code = EXIT_INTERRUPTED if interruption.count else 0
    how = f"{tries_text(count)} in {taken_s:.0f} s"
    if interruption.count:
        how += "; interrupted: this is the smallest test so far"
    elif taken_s > seconds:
        how += f"; time limit reached: --time {2 * seconds:g} searches longer"
    if as_json:
        told = {
            "path": str(shrunk.path),
            "spec": str(spec_file),
            "failure": failure,
            "before": before,
            "after": after,
            "tries": count,
            "taken_s": round(taken_s, 1),
            "story": lines,
            "cause": cause or None,
            "diagram": diagram,
            "difference": difference,
            "exit": code,
        }
        click.echo(msgspec.json.encode(told))
        return code
    click.echo(f"after      {after}; {how}")
    click.echo("\n".join(lines))
    if cause:
        click.echo(f"cause      {cause}")
    elif no_cause:
        click.echo(f"cause      not determined, because {no_cause[0]}")
    click.echo("times      count from the end of the set-up; those in the report include it")
    where = from_current_folder(shrunk.path)
    click.echo(f"re-run     labrys test {shlex.quote(f'{where}/{SHRUNK}')}{ending}")
    click.echo(f"keep it    {keep_command(spec_file, failure)}")
    if shrunk.report.exists():
        click.echo(f"report     {where}/report.html")
    else:
        click.echo(
            f"no report was written; to create it: labrys export {shrunk.path} --format html"
        )
    if diagram is not None:
        click.echo(f"diagram    {from_current_folder(diagram)}")
    if difference is not None:
        click.echo(f"warning    the diagram shows a replay that {difference}")
    click.echo(f"labrys: shrunk to seed {search.best.spec.seed}  exit {code}")
    return code


def _results_of(run: RunDirectory) -> Results:
    if not run.has_spec:
        raise UsageError(f"{run.path}: cannot be shrunk: it has no test.yaml, only a history")
    results = run.read_results()
    if results is None:
        raise UsageError(f"{run.path}: has no verdict: the run is still in progress, or it died")
    if results.verdict is not Verdict.INVALID:
        raise UsageError(f"{run.path}: is {results.verdict}; only an invalid run can be shrunk")
    return results


def _chosen(results: Results, name: str | None) -> Failure:
    failures = {failure.name: failure for failure in failures_of(results)}
    if name is None:
        return next(iter(failures.values()))
    if not (named := [each.name for each in named_failures(results) if each.is_among([name])]):
        raise UsageError(f"--failure {name}: the run has only {', '.join(failures)}")
    return failures[name if name in failures else named[0]]


def _name_in(run: RunDirectory, failure: Failure) -> str:
    """Return the name of a failure in a smaller run, which may tell a vague one more exactly."""
    found = (each for each in failures_of(run.stored_results()) if failure.is_shown_by(each))
    return next(found, failure).name


def _give_up_on_long_run(run: RunDirectory) -> int:
    again = shlex.join(["labrys", "replay", from_current_folder(run.path)])
    click.echo(
        "labrys: the operations and faults around the failure do not reproduce it, and the run is "
        "too long to shrink as a whole. The failure may be rare, or need old or much data; "
        f"--preload and the fault age get there sooner. To repeat the whole run: {again}",
        err=True,
    )
    return EXIT_UNKNOWN


def _searched(
    runs: Runner,
    run: RunDirectory,
    sighting: Sighting,
    interruption: Interruption,
    tries: int,
    jobs: int,
    *,
    until_s: float,
    quiet: bool,
) -> tuple[Search | MoveSearch | None, int, bool]:
    """Return the finished search, its number of tries, and whether it has removed anything.

    There is no search if the run does not fail again.
    """
    search: Search | MoveSearch | None = None
    first = None
    with _progress(quiet) as show:

        def tell() -> None:
            left_s = until_s - time.monotonic()
            smallest = f"; {_size_in_words(search.best.spec)}" if search is not None else ""
            show(f"{tries_text(trials.count)}, {left_s:.0f} s left{smallest}")

        trials = Trials(
            lambda spec: runs.attempt_all([spec])[0],
            run_all=lambda _, specs: runs.attempt_all(specs),
            at_once=jobs,
            is_over=lambda: (
                interruption.count > 0 or (trials.count > 0 and time.monotonic() > until_s)
            ),
            tell=tell,
        )
        with suppress(Over):
            search = search_from(runs, run, sighting, trials, tries)
            if search is not None:
                first = search.best
                search.run()
        if search is None:
            return None, trials.count, False
        has_shrunk = search.best is not first
        with suppress(Over):
            search.best = runs.complete(search.best)
        return search, trials.count, has_shrunk


def _size_in_words(spec: Spec) -> str:
    return (
        counted(len(spec.moves), "move")
        if isinstance(spec.moves, list)
        else str(size_of_spec(spec))
    )


@contextmanager
def _progress(quiet: bool) -> Iterator[Any]:
    """Yield a function that replaces the last line on the terminal, if there is one."""
    is_terminal = sys.stderr.isatty() and not quiet

    def show(line: str) -> None:
        if is_terminal:
            click.echo(f"\r{line}\x1b[K", nl=False, err=True)

    try:
        yield show
    finally:
        show("")


@contextmanager
def _drawing(what: str) -> Iterator[None]:
    """Write the report or the diagram in this block. An error in it never changes the result."""
    try:
        with suppress(Interrupted):
            yield
    except Exception as error:
        click.echo(f"the {what} could not be written: {type(error).__name__}: {error}", err=True)

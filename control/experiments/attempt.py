"""One attempt at a run, in its own process, so that the suite survives any failure."""

import math
import os
import signal
import time
import traceback
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Final, Protocol

import msgspec

from labrys.checkers.verdict import Verdict
from labrys.control.base.forking import Child, Died, PipeEnd, ready_children
from labrys.control.base.host.contention import contention
from labrys.control.base.interruption import Interrupted, Interruption, unless_interrupted
from labrys.control.environments.backends import backend_of
from labrys.control.errors import LabrysError
from labrys.control.experiments.causes.needed_faults import with_narrow_names
from labrys.control.experiments.regression.regression_search import searched_around
from labrys.control.judging.failures.known_bugs import known_bugs
from labrys.control.judging.failures.names import Named, kinds_of, named_failures
from labrys.control.judging.failures.suspects import is_harmless, is_otherwise_valid
from labrys.control.judging.failures.triage import Judgement
from labrys.control.report.labels import one_line
from labrys.control.report.terminal import text
from labrys.control.run.deployment.turn import Turn
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import fetch_for
from labrys.control.spec.spec import Spec
from labrys.control.store.figures import Figures, figures_of
from labrys.control.store.run_directory import RESULTS, RunDirectory

TOLD_CHARS_MAX: Final = 8_000
_POLL_S: Final = 0.2


class Ended(msgspec.Struct, frozen=True):
    """The result of an attempt."""

    verdict: Verdict
    why: str = ""
    """The reason in one line, unless it is valid."""
    told: str = ""
    """The output of `labrys show`, unless it is valid."""
    path: str | None = None
    """The run directory, if it was kept."""
    interrupted: bool = False
    seconds: float = 0.0
    rerun: str | None = None
    """The command that repeats it, if it came so far."""
    kinds: tuple[str, ...] = ()
    """The kinds of the findings that make it invalid; the name of a checker that gives none."""
    failures: tuple[Named, ...] = ()
    is_harmless: bool = False
    """Whether it is unknown for a reason that says nothing about the system."""
    is_otherwise_valid: bool = False
    """Whether all checks that have found no failure are valid."""
    remarks: tuple[str, ...] = ()
    """What the search of a regression test has reported."""
    hidden: dict[str, str] = {}
    """The headline of each known bug that this search has found, by its name."""
    figures: Figures = {}
    is_partial: bool = False
    """Whether its main phase was cut short."""
    contention: float | None = None
    """How busy the machine was, if the run was in real time."""

    @property
    def judgement(self) -> Judgement:
        return Judgement(self.verdict, self.failures, self.is_harmless, self.is_otherwise_valid)


class Attempt(Protocol):
    """A running attempt."""

    def interrupt(self) -> None:
        """Ask it to end in order, like Ctrl-C."""

    def ended(self) -> Ended:
        """Return the result; only after it has ended."""


class Forked:
    """An attempt in a child process."""

    def __init__(
        self,
        spec: Spec,
        runs_dir: Path,
        keep: Callable[[Verdict], bool],
        *,
        to_the_end: bool = True,
        draw: bool = True,
        searches: bool = False,
        preload_s: float = math.inf,
        turn: Turn | None = None,
    ) -> None:
        """Start it. With `searches`, a regression test also plays variations of its steps."""
        self._spec = spec
        self._runs_dir = runs_dir
        self._began_s = time.monotonic()
        options = RunOptions(
            keep=keep, draw=draw, to_the_end=to_the_end, preload_s=preload_s, turn=turn
        )
        run = partial(_child, spec, runs_dir, options, searches)
        self._process = Child(run, when_orphaned=signal.SIGTERM)
        self.reader = self._process.pipe
        self._interruptions = 0

    def interrupt(self) -> None:
        self._interruptions += 1
        self._process.interrupt()

    def interrupt_up_to(self, count: int) -> None:
        """Interrupt the run until it has been interrupted `count` times in total."""
        while self._interruptions < count:
            self.interrupt()

    def ended(self) -> Ended:
        answer: Ended | Died[Spec] = self._process.answer(self._spec)
        self._process.join()
        ended = self._died(answer) if isinstance(answer, Died) else answer
        return msgspec.structs.replace(ended, seconds=round(time.monotonic() - self._began_s, 3))

    def directory(self) -> Path | None:
        """Return the directory of the run, once it has one."""
        return max(_runs_of(self._runs_dir, self._spec), default=None)

    def _died(self, died: Died[Spec]) -> Ended:
        why = f"the process of the run died: {died}"
        left = _unfinished(self._runs_dir, self._spec)
        if left is None:
            return Ended(Verdict.ERROR, why, why)
        return Ended(Verdict.ERROR, why, why, path=str(left))


def wait_forked(attempts: Sequence[Forked], seconds: float) -> Sequence[Forked]:
    """Return the attempts that have ended, or an empty list after `seconds`."""
    ready = ready_children([attempt._process for attempt in attempts], seconds)
    return [attempt for attempt in attempts if attempt._process in ready]


def run_forked(
    spec: Spec,
    runs_dir: Path,
    interruption: Interruption,
    *,
    to_the_end: bool = True,
    searches: bool = False,
) -> Ended:
    """Run a test in its own process, keep its directory, and return how it ended.

    An interruption is passed on, so that the run undoes its faults and removes its nodes. If it
    `searches`, a regression test also plays variations of its steps.
    """
    attempt = Forked(spec, runs_dir, _keep, to_the_end=to_the_end, searches=searches)
    while not wait_forked([attempt], _POLL_S):
        attempt.interrupt_up_to(interruption.count)
    return attempt.ended()


def _keep(verdict: Verdict) -> bool:
    return True


def _child(
    spec: Spec,
    runs_dir: Path,
    options: RunOptions,
    searches: bool,
    pipe: PipeEnd,
    interruption: Interruption,
) -> None:
    """Run the test and send the result. Ctrl-C reaches only the parent, which tells the child."""
    os.setsid()
    try:
        with unless_interrupted(interruption):
            fetch_for(spec)
        if backend_of(spec.env).uses_namespaces:
            from labrys.control.environments.netns import enter

            enter()  # from here on this is another process, inside
        ended = _run(
            spec, runs_dir, msgspec.structs.replace(options, interruption=interruption), searches
        )
    except Interrupted:
        why = "interrupted before the run began"
        ended = Ended(Verdict.UNKNOWN, why, why, interrupted=True)
    except LabrysError as error:
        why = one_line(str(error))
        ended = Ended(Verdict.ERROR, why, why)
    except Exception as error:
        why = one_line(f"internal error: {type(error).__name__}: {error}")
        ended = Ended(Verdict.ERROR, why, f"{why}\n\n{traceback.format_exc()}")
    pipe.send(ended)


def _run(spec: Spec, runs_dir: Path, options: RunOptions, searches: bool) -> Ended:
    interruption, keep = options.interruption, options.keep or (lambda verdict: True)
    outcome = run_test(spec, runs_dir, options)
    remarks: list[str] = []
    hidden: dict[str, str] = {}
    if searches:
        if not interruption.count:
            outcome = with_narrow_names(outcome, known_bugs(), interruption.asked)
        outcome = searched_around(
            outcome, spec, runs_dir, interruption, remarks.append, accept=hidden.update
        )
    results = outcome.results
    verdict = results.verdict_or_error
    if not keep(verdict) and outcome.run.path.exists():
        outcome.run.remove()
    is_valid = verdict is Verdict.VALID
    return Ended(
        verdict,
        "" if is_valid else text.reason(results),
        "" if is_valid else _shortened("\n".join(text.verdict_tree(results))),
        path=str(outcome.run.path) if keep(verdict) else None,
        interrupted=results.interrupted,
        rerun=results.rerun,
        kinds=kinds_of(results),
        failures=tuple(named_failures(results)),
        is_harmless=is_harmless(results),
        is_otherwise_valid=is_otherwise_valid(results),
        remarks=tuple(remarks),
        hidden=hidden,
        contention=None if backend_of(spec.env).is_simulated else contention(),
        figures=figures_of(results),
        is_partial=results.ended_at_violation or bool(results.ended_early),
    )


def _shortened(told: str) -> str:
    if len(told) <= TOLD_CHARS_MAX:
        return told
    return f"{told[:TOLD_CHARS_MAX]}\n... labrys show has the rest"


def _runs_of(runs_dir: Path, spec: Spec) -> list[Path]:
    """Return the directories of this test and seed, the oldest first."""
    assert spec.name is not None, "only a resolved spec can be run"
    return sorted((runs_dir / spec.name).glob(f"*Z-{spec.seed}*"))


def _unfinished(runs_dir: Path, spec: Spec) -> Path | None:
    """Return the newest directory of this test and seed without results."""
    runs = _runs_of(runs_dir, spec)
    left = [run for run in runs if not (run / RESULTS).exists() and not RunDirectory(run).goes_on()]
    return left[-1].resolve() if left else None

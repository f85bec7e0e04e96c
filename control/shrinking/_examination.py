"""What follows a finding: its cause, and then its regression test."""

from collections.abc import Callable
from functools import partial
from threading import Event
from typing import Any, NamedTuple

from labrys.control._terminal.status import status
from labrys.control.forking import Died
from labrys.control.run._experiments.needed_faults import INTERRUPTED, needs_in_words, prove_cause
from labrys.control.run._experiments.player import Player
from labrys.control.run._experiments.second_run import Repetition, repetition_of
from labrys.control.run._experiments.workers import Workers
from labrys.control.shrinking._regression import RegressionTest, regression_test
from labrys.control.store.run_directory import RunDirectory


class Examined(NamedTuple):
    """The result of all experiments. The cause itself is stored in the run."""

    no_cause: str
    """The reason why there is none."""
    test: RegressionTest
    repetition: Repetition


def examine(
    run: RunDirectory,
    name: str,
    workers: Workers[Any],
    say: Callable[[str], None],
    *,
    may_repeat: bool,
) -> Examined:
    """Examine one failure of a run.

    If no test can be compared with a second run, and the caller says that it `may_repeat`, the
    whole run is compared instead.
    """
    with status("finding out which faults the failure needs"):
        answer = workers.call(partial(_why_no_cause, run, name))
    no_cause = answer if isinstance(answer, str) else _why_no_answer(answer)
    cause = needs_in_words(run.read_results() or {}, name)
    say(f"  cause      {cause or f'not determined, because {no_cause}'}")
    with status("making a regression test"):
        made = workers.call(partial(_test, run, name, may_repeat))
    if not isinstance(made, tuple):
        made = RegressionTest(why_not=_why_no_answer(made)), Repetition()
    test, repetition = made
    for line in (*test.lines(), *repetition.lines()):
        say(line)
    return Examined("" if cause else no_cause, test, repetition)


def _why_no_answer(died: Died[Any] | None) -> str:
    return INTERRUPTED if died is None else f"the process of a rerun died: {died}"


def _why_no_cause(run: RunDirectory, name: str, player: Player) -> str:
    reasons: list[str] = []
    prove_cause(run, name, Event(), player=player, why_not=reasons.append)
    return "".join(reasons)


def _test(
    run: RunDirectory, name: str, may_repeat: bool, player: Player
) -> tuple[RegressionTest, Repetition]:
    test, repetition = regression_test(run, name, player)
    is_due = may_repeat and repetition.is_repeatable is None
    return test, repetition_of(run) if is_due else repetition

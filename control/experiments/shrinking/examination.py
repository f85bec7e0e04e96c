"""What follows a finding: its cause, and then its regression test."""

from collections.abc import Callable
from functools import partial
from threading import Event
from typing import Any, NamedTuple, TypeVar

from labrys.control.base.forking import Died
from labrys.control.base.secrets.masking import masked
from labrys.control.experiments.causes.needed_faults import INTERRUPTED, needs_in_words, prove_cause
from labrys.control.experiments.player import Player
from labrys.control.experiments.second_run import Repetition, repetition_of
from labrys.control.experiments.shrinking.regression import RegressionTest, regression_test
from labrys.control.experiments.workers import Workers
from labrys.control.store.run_directory import RunDirectory

_T = TypeVar("_T")


class Examined(NamedTuple):
    """The result of all experiments. The cause itself is stored in the run."""

    no_cause: str
    """The reason why there is none."""
    test: RegressionTest
    repetition: Repetition
    instead: str = ""
    """The name of the failure that has got the cause, if that may be another one of the run."""


def examine(
    run: RunDirectory,
    name: str,
    workers: Workers[Any],
    say: Callable[[str], None],
    *,
    may_repeat: bool,
    real: RunDirectory | None = None,
) -> Examined:
    """Examine one failure of a run.

    If no test can be compared with a second run, and the caller says that it `may_repeat`, the
    whole run is compared instead. For `real`, see `regression_test`.
    """
    finding_out = "finding out which faults the failure needs"
    no_cause = _in_worker(workers, partial(_why_no_cause, run, name), finding_out)
    cause = needs_in_words(run.stored_results(), name)
    say(f"  cause      {cause or f'not determined, because {no_cause}'}")
    testing = partial(_test, run, name, may_repeat, real)
    made = _in_worker(workers, testing, "making a regression test")
    test, repetition = (
        (RegressionTest(why_not=made), Repetition()) if isinstance(made, str) else made
    )
    for line in (*test.lines(), *repetition.lines()):
        say(line)
    return Examined("" if cause else no_cause, test, repetition)


def _in_worker(workers: Workers[Any], work: Callable[[Player], _T], doing: str) -> _T | str:
    """Return the result of some experiments, or the reason why there is none."""
    try:
        answer = workers.call(work, doing)
    except Exception as error:  # An error in an experiment never changes a verdict.
        return masked(f"an experiment raised {type(error).__name__}: {error}")
    if isinstance(answer, Died):
        return f"the process of a rerun died: {answer}"
    return INTERRUPTED if answer is None else answer


def _why_no_cause(run: RunDirectory, name: str, player: Player) -> str:
    reasons: list[str] = []
    prove_cause(run, name, Event(), player=player, why_not=reasons.append)
    return "".join(reasons)


def _test(
    run: RunDirectory, name: str, may_repeat: bool, real: RunDirectory | None, player: Player
) -> tuple[RegressionTest, Repetition]:
    test, repetition = regression_test(run, name, player, real)
    is_due = may_repeat and repetition.is_repeatable is None
    return test, repetition_of(run) if is_due else repetition

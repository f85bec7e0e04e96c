"""Looks for the cause of a stored run's failure, and writes it into the run's results."""

import threading
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from typing import Final

import msgspec

from labrys.checkers.verdict import reworded
from labrys.control.base.interruption import Interruption
from labrys.control.base.secrets.masking import masked
from labrys.control.base.temporary import temporary_folder
from labrys.control.environments.backends import backend_of
from labrys.control.errors import LabrysError
from labrys.control.experiments.causes.cause import Needs
from labrys.control.experiments.causes.cause_search import (
    TOO_LONG,
    CauseSearch,
    NoCause,
    variant_of,
)
from labrys.control.experiments.late_failures import can_be_loaded
from labrys.control.experiments.listed import with_listed_steps
from labrys.control.experiments.player import Player
from labrys.control.experiments.runner import Runner, runner_for
from labrys.control.experiments.trials import Over
from labrys.control.judging.failures.names import (
    LABEL,
    RACE,
    Failure,
    Named,
    broader_name,
    failures_of,
    named_failures,
    sentences_of,
)
from labrys.control.report.page import write_report
from labrys.control.run.lifecycle import RunOutcome
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory

FINDINGS_MAX: Final = 3
"""A hunt or a suite looks for the causes of at most this many findings."""
INTERRUPTED: Final = "the experiments were interrupted"
_NAMED_BY_PLACE: Final = ("logs", "error")
"""The name of a crash already says where it happened."""


def needs_of(results: Results, failure: Failure) -> Needs | None:
    """Return what experiments have found out about a failure of a run, if anything."""
    stored = failures_of(results)[failure].data.get("needs")
    return None if stored is None else msgspec.convert(stored, Needs)


def needs_in_words(results: Results, name: str) -> str:
    """Return the sentence that `prove_cause` has added to the headline of a failure, if any."""
    named = (each for failure, each in failures_of(results).items() if failure.name == name)
    return next((str(finding.data.get("needs_in_words", "")) for finding in named), "")


def can_be_narrowed(spec: Spec, name: str) -> bool:
    """Whether the cause of such a failure becomes a part of its name.

    Not in a cluster, where one bug shows under other faults in each seed.
    """
    scenario = Scenario(spec)
    is_of_promise = name.partition(":")[0] not in _NAMED_BY_PLACE
    return is_of_promise and scenario.backend.is_simulated and scenario.is_application


def prove_cause(
    run: RunDirectory,
    name: str,
    stop: threading.Event,
    runner: Runner | None = None,
    *,
    is_variant: bool = False,
    known: Needs | None = None,
    player: Player | None = None,
    given: Collection[str] = (),
    why_not: Callable[[str], object] = lambda reason: None,
) -> str | None:
    """Put the cause of a run's failure into its headline, and return that; None without a cause.

    A `runner` that has shrunk the run already has its snapshots, and knows some of the answers.
    `is_variant` says that the run is itself a changed form of another with the same failure, and
    `known` is what experiments on that other run have shown. A worker passes the `player` that has
    its snapshots. If there is no cause, `why_not` gets the reason. The names that the user has
    `given` get every experiment that could confirm them.
    """
    try:
        results, failure = examinable(run, name)
        finding = failures_of(results)[failure]
        if "needs" not in finding.data:
            with (
                nullcontext(runner) if runner else runner_of(results, failure, stop, player) as runs
            ):
                is_race = f"{name}:{RACE}" in given
                search = CauseSearch(runs, run, results, finding, known, expects_race=is_race)
                cause = search.find(is_variant=is_variant)
            if not cause.sentence():
                raise NoCause("the run failed without any fault")
            results = _amend(
                run, results, failure, cause.needs, masked(cause.sentence()), cause.label()
            )
        return sentences_of(results)[name]
    except (NoCause, LabrysError) as error:
        why_not(masked(str(error)))
    except Over:
        why_not(INTERRUPTED)
    return None


def examinable(run: RunDirectory, name: str) -> tuple[Results, Failure]:
    """Return the results of a run and its failure, if experiments are possible. Raises NoCause."""
    results = run.read_results()
    named = [each for each in failures_of(results) if each.name == name] if results else []
    if results is None or not named:
        raise NoCause("the run has no stored violation with that name")
    if not backend_of(results.environment).is_simulated:
        raise NoCause("a run on real nodes cannot be repeated exactly")
    if not can_be_loaded(run):
        raise NoCause(TOO_LONG)
    return results, named[0]


@contextmanager
def runner_of(
    results: Results, failure: Failure, stop: threading.Event, player: Player | None
) -> Iterator[Runner]:
    """Yield a runner whose runs are temporary, and end like the run that has these results."""
    to_the_end = not results.ended_at_violation
    with (
        temporary_folder("cause") as folder,
        runner_for(
            failure, folder, jobs=1, stop=stop, to_the_end=to_the_end, player=player
        ) as runs,
    ):
        yield runs


def inherit_cause(shrunk: RunDirectory, original: RunDirectory, failure: Failure) -> bool:
    """Copy the cause of a run to its shrunk form, if it was proved with the same faults."""
    earlier, results = original.stored_results(), shrunk.stored_results()
    finding, needs = failures_of(earlier)[failure], needs_of(earlier, failure)
    if needs is None or needs.excerpt is None or failure not in failures_of(results):
        return False
    examined = variant_of(original, with_listed_steps(original), finding, needs)
    spec = spec_of(shrunk)
    if _steps_of(examined) != _steps_of(spec):
        return False
    own = Needs(needs.kinds, spec.seed or 0, also_with=needs.also_with)
    data = finding.data
    _amend(shrunk, results, failure, own, data["needs_in_words"], data.get(LABEL, ""))
    return True


def borrow_cause(run: RunDirectory, failure: Failure, sentence: str) -> None:
    """Give the failure of a real run the cause that the simulator has shown for it."""
    said = f"In the simulator, {sentence[:1].lower()}{sentence[1:]}"
    _amend(run, run.stored_results(), failure, None, said, "")


def _steps_of(spec: Spec) -> list[tuple[str, object]]:
    """Return the steps that a cause speaks of: the faults, or without any the operations."""
    if spec.fault_plan:
        return [(fault.kind, fault.plan) for fault in spec.fault_plan]
    return [(op.f, op.key) for op in spec.operations or ()]


def unexplained(results: Results, given: Collection[str]) -> list[str]:
    """Return the failures that only their cause could match with a narrow name that is `given`."""
    asked = {broader_name(name) for name in given} - {*given}
    return [each.name for each in named_failures(results) if each.name in asked and not each.label]


def with_narrow_names(
    outcome: RunOutcome, given: Collection[str], stop: threading.Event, player: Player | None = None
) -> RunOutcome:
    """Find the causes of those failures of a run that the user has `given` narrower names for."""
    due = unexplained(outcome.results, given)
    if not [
        name for name in due if prove_cause(outcome.run, name, stop, player=player, given=given)
    ]:
        return outcome
    return msgspec.structs.replace(outcome, results=outcome.run.read_results() or outcome.results)


def narrow_names_of(failures: Iterable[Named]) -> dict[str, str]:
    """Return the names with their causes, by the names without them."""
    return {each.name: each.narrow_name for each in failures if each.label}


def narrow_names_in(spec: Spec, name: str, moves: int, player: Player) -> dict[str, str]:
    """Run a test again whose run is gone, to find the narrow name of one of its failures."""
    if not can_be_narrowed(spec, name):
        return {}
    with temporary_folder("again") as folder:
        run = player.in_folder(folder).play(spec, Interruption(), to_the_end=True, moves=moves).run
        prove_cause(run, name, threading.Event(), player=player)
        return narrow_names_of(named_failures(run.stored_results()))


def _amend(
    run: RunDirectory,
    results: Results,
    failure: Failure,
    needs: Needs | None,
    sentence: str,
    label: str,
) -> Results:
    """Replace the list of faults in the headline of a failure, in the results and the report."""
    finding = failures_of(results)[failure]
    proof = {"needs": msgspec.to_builtins(needs), "needs_in_words": sentence}
    if label and can_be_narrowed(spec_of(run), failure.name):
        proof[LABEL] = label
    what = finding.headline.removesuffix(finding.data.get("faults", "")).rstrip()
    explained = reworded(finding, headline=f"{what} {sentence}", **proof)
    results = results.with_findings(lambda one: explained if one == finding else one)
    run.write_results(results)
    if run.report.exists():
        with suppress(Exception):  # an error in the report never changes a verdict
            write_report(run.path)
    return results

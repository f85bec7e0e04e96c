"""Looks for the cause of a stored run's failure, and writes it into the run's results."""

import threading
from collections.abc import Collection, Mapping
from contextlib import ExitStack, suppress
from typing import Any, Final

import msgspec

from labrys.control._secrets.masking import masked
from labrys.control.environments._backends.table import backend_of
from labrys.control.errors import LabrysError
from labrys.control.judging._failures.names import (
    LABEL,
    Failure,
    broader_name,
    failures_of,
    named_failures,
    sentences_of,
)
from labrys.control.report.page import write_report
from labrys.control.run._experiments.cause import Needs
from labrys.control.run._experiments.cause_search import CauseSearch, is_affordable, variant_of
from labrys.control.run._experiments.listed import with_listed_steps
from labrys.control.run._experiments.runner import Runner, runner_for
from labrys.control.run._experiments.trials import Over
from labrys.control.run.lifecycle import Outcome
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory
from labrys.control.temporary import temporary_folder

FINDINGS_MAX: Final = 3
"""A hunt or a suite looks for the causes of at most this many findings."""
_NAMED_BY_PLACE: Final = ("logs", "error")
"""The name of a crash already says where it happened."""


def needs_of(results: Mapping[str, Any], failure: Failure) -> Needs | None:
    """Return what experiments have found out about a failure of a run, if anything."""
    stored = failures_of(results)[failure].data.get("needs")
    return None if stored is None else msgspec.convert(stored, Needs)


def needs_in_words(results: Mapping[str, Any], name: str) -> str:
    """Return the sentence that `prove_cause` has added to the headline of a failure, if any."""
    named = (each for failure, each in failures_of(results).items() if failure.name == name)
    return next((str(finding.data.get("needs_in_words", "")) for finding in named), "")


def can_be_narrowed(spec: Spec, name: str) -> bool:
    """Whether the cause of such a failure becomes a part of its name.

    Not in a cluster, where one bug shows under other faults in each seed.
    """
    scenario = Scenario.of(spec)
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
) -> str | None:
    """Put the cause of a run's failure into its headline, and return that; None without a cause.

    A `runner` that has shrunk the run already has its snapshots, and knows some of the answers.
    `is_variant` says that the run is itself a changed form of another with the same failure, and
    `known` is what experiments on that other run have shown.
    """
    results = run.read_results()
    if results is None or not backend_of(results["environment"]).is_simulated:
        return None
    named = [each for each in failures_of(results).items() if each[0].name == name]
    if not named or not is_affordable(results):
        return None
    failure, finding = named[0]
    if "needs" in finding.data:
        return sentences_of(results)[name]
    with ExitStack() as left, suppress(Over, LabrysError):
        if runner is None:
            folder = left.enter_context(temporary_folder("cause"))
            to_the_end = not results.get("ended_at_violation")
            runner = left.enter_context(
                runner_for(failure, folder, jobs=1, stop=stop, to_the_end=to_the_end)
            )
        cause = CauseSearch(runner, run, results, finding, known).find(is_variant=is_variant)
        if cause is not None and cause.sentence():
            _amend(run, results, failure, cause.needs, masked(cause.sentence()), cause.label())
            return sentences_of(results)[name]
    return None


def inherit_cause(shrunk: RunDirectory, original: RunDirectory, failure: Failure) -> bool:
    """Copy the cause of a run to its shrunk form, if it was proved with the same faults."""
    earlier, results = original.read_results() or {}, shrunk.read_results() or {}
    finding, needs = failures_of(earlier)[failure], needs_of(earlier, failure)
    if needs is None or needs.excerpt is None or failure not in failures_of(results):
        return False
    examined = variant_of(original, with_listed_steps(original), finding, needs)
    spec = shrunk.spec()
    if _steps_of(examined) != _steps_of(spec):
        return False
    own = Needs(needs.kinds, spec.seed or 0, also_with=needs.also_with)
    data = finding.data
    _amend(shrunk, results, failure, own, data["needs_in_words"], data.get(LABEL, ""))
    return True


def _steps_of(spec: Spec) -> list[tuple[str, object]]:
    """Return the steps that a cause speaks of: the faults, or without any the operations."""
    if spec.fault_plan:
        return [(fault.kind, fault.plan) for fault in spec.fault_plan]
    return [(op.f, op.key) for op in spec.operations or ()]


def with_narrow_names(outcome: Outcome, given: Collection[str], stop: threading.Event) -> Outcome:
    """Find the causes of those failures of a run that the user has `given` narrower names for."""
    asked = {broader_name(name) for name in given} - {*given}
    due = [each.name for each in named_failures(outcome.results) if each.name in asked]
    if not [name for name in due if prove_cause(outcome.run, name, stop)]:
        return outcome
    return msgspec.structs.replace(outcome, results=outcome.run.read_results() or outcome.results)


def _amend(
    run: RunDirectory,
    results: dict[str, Any],
    failure: Failure,
    needs: Needs,
    sentence: str,
    label: str,
) -> None:
    """Replace the list of faults in the headline of a failure, in the results and the report."""
    finding = failures_of(results)[failure]
    proof = {"needs": msgspec.to_builtins(needs), "needs_in_words": sentence}
    if label and can_be_narrowed(run.spec(), failure.name):
        proof[LABEL] = label
    for stored in results["checkers"][failure.checker].get("findings", ()):
        if stored["message"] == finding.message:
            head, newline, rest = finding.message.partition("\n")
            head = head.removesuffix(finding.data.get("faults", "")).rstrip()
            stored["message"] = f"{head} {sentence}{newline}{rest}"
            stored["data"] = {**finding.data, **proof}
    run.write_results(results)
    if run.report.exists():
        with suppress(Exception):  # an error in the report never changes a verdict
            write_report(run.path)

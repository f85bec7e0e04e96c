"""Everything that amends the results of the checkers, in the order in which it is applied.

Runs and tests with the fixture `cluster` use the same two lists. A rule whose checker has not run
leaves the results as they are.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from labrys.checkers.kinds import NOT_RECOVERED
from labrys.checkers.support.ranking import in_ranked_order
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging.rules import (
    causes,
    expiry,
    preload,
    regression,
    simulation,
    unusual,
    waits,
)
from labrys.control.judging.rules.facts import Facts, Results, Rule
from labrys.control.judging.rules.finding_evidence import with_evidence
from labrys.control.judging.rules.in_force import with_faults
from labrys.control.judging.rules.when_lost import moments_of_loss, with_time_of_loss


def _rank_findings(results: Results, facts: Facts) -> Results:
    return in_ranked_order(results)


def _add_evidence(results: Results, facts: Facts) -> Results:
    faults, logs = facts.evidence.faults, facts.evidence.logs
    return with_evidence(results, facts.named, faults, logs, facts.losses, facts.line_time)


def _add_active_faults(results: Results, facts: Facts) -> Results:
    lost_files = {loss.fault for loss in facts.losses}
    return with_faults(results, facts.named, facts.evidence.faults, facts.line_time, lost_files)


def _add_time_of_loss(results: Results, facts: Facts) -> Results:
    return with_time_of_loss(results, facts.named, facts.evidence.faults)


VERDICT_RULES: Final[tuple[Rule, ...]] = (
    simulation.excuse_unknown_calls,  # liveness: invalid to unknown
    preload.excuse_expiry,  # preload: invalid to valid or unknown
    expiry.excuse_expiry,  # checkers of the history: to valid; may add an unknown result
    waits.accept_slow_recovery,  # evidence and stats: unknown to valid
    waits.doubt_skipped_recovery,  # adds an unknown result
    waits.doubt_interrupted_wait,  # promises: invalid to unknown
    regression.accept_regression,  # checkers that saw too little: unknown to valid
    simulation.doubt_shared_files,  # any checker: invalid to unknown
    simulation.name_flood,  # adds an unknown result; availability: invalid to unknown
    causes.complete_evidence,  # evidence: valid to unknown, so it has to see the final verdicts
)
"""Only these rules may change a verdict."""

EXPLANATIONS: Final[tuple[Rule, ...]] = (
    causes.drop_quiet_checkers,
    simulation.add_notes,
    causes.name_unproven_losses,
    causes.hint_at_failed_operations,
    causes.hint_at_broken_invariant,
    causes.hint_at_storage_faults,
    causes.hint_at_cache,
    unusual.hint_at_unusual_operations,
    waits.add_notes,
    causes.lead_with_assertions,
    _rank_findings,  # only the first findings get evidence
    _add_evidence,
    _add_active_faults,
    _add_time_of_loss,
)
"""These change only words and findings. A result that they add or remove is valid."""


def amended(results: Results, facts: Facts) -> Results:
    """Return the results after all rules."""
    for rule in VERDICT_RULES:
        results = rule(results, facts)
    indices = [*named_by(results)]
    if any(one.kind == NOT_RECOVERED for each in results.values() for one in each.findings):
        indices += facts.overview.last_successes.values()
    facts = replace(facts, named=facts.events.named(indices))
    for rule in EXPLANATIONS:
        results = rule(results, facts)
    return results


def named_by(results: Mapping[str, CheckResult]) -> Iterator[int]:
    """Yield the events that violations name."""
    for result in (each for each in results.values() if each.verdict is Verdict.INVALID):
        named = (index for one in result.findings for index in (*one.ops, one.moment))
        yield from (each for each in (*moments_of_loss(result.data), *named) if type(each) is int)

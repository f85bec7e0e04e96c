"""A regression test repeats the few operations and faults with which a run once failed."""

from collections import Counter

from labrys.checkers.run import evidence as _evidence
from labrys.checkers.run.availability import Availability
from labrys.checkers.run.coverage import FaultCoverage
from labrys.checkers.run.stats import Stats
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.control.judging.rules.facts import Facts, Results
from labrys.control.nemesis.events.events import FILE
from labrys.control.nemesis.timing.moves import moves
from labrys.control.spec.spec import Spec


def accept_regression(results: Results, facts: Facts) -> Results:
    """Ask no more of a regression test than its spec has planned."""
    is_regression = facts.spec.regression and not facts.is_scripted
    if not is_regression:
        return results
    return as_regression(results, facts.spec, facts.overview.moves_played)


def require_places(results: Results, facts: Facts) -> Results:
    """Do not let a regression test pass if a fault has missed the place at which it once hit."""
    spec, coverage = facts.spec, results.get(FaultCoverage.name)
    if not spec.regression or coverage is None or coverage.verdict is not Verdict.VALID:
        return results
    waits = [event for event in facts.evidence.faults if event.at]
    missed = [event.kind for event in waits if "place" not in event.at and spec.moves is None]
    if isinstance(spec.moves, list):
        crashes = [move for move in spec.moves if move.until_file not in (None, moves.UNFLUSHED)]
        hits = [event for event in waits if "role" in event.at and event.at["event"] == FILE]
        missed = ["crash"] * (len(crashes) > len(hits))
    if not missed:
        return results
    unknown = CheckResult(
        Verdict.UNKNOWN,
        f"inconclusive: the {missed[0]} never met its place",
        hint="the program has changed since this test was shrunk; run it with labrys test --env "
        "sim, which searches around its steps, or hunt and shrink the bug again",
        data=coverage.data,
        saw_too_little=True,
        cause=Cause.FAULT_WITHOUT_EFFECT,
    )
    return results | {FaultCoverage.name: unknown}


def as_regression(results: Results, spec: Spec, moves_played: int = 0) -> Results:
    """Accept few operations, and faults without an observed effect.

    A run has failed with no more than these, so the test can find what it was made for. But it must
    have sent all its operations and applied all its faults, and every key must have been read after
    that: then it does not matter that the cluster refused what it once got wrong. Without any
    operations, an invariant or a log had shown the failure, and has to be valid now.
    """
    accepted = {}
    stats, coverage = results[Stats.name], results[FaultCoverage.name]
    outcomes = stats.data.get("main", {})
    planned = len(spec.operations or ())
    is_sent, done = sum(outcomes.values()) >= planned, counted(planned, "operation")
    faults = Counter(fault.kind for fault in spec.fault_plan)
    if isinstance(spec.moves, list):
        planned, done = sum(outcomes.values()), counted(len(spec.moves), "move")
        is_sent = bool(outcomes.get("ok")) and moves_played == len(spec.moves)
        faults = Counter({kind for move in spec.moves for kind in move.away})
    if stats.verdict is Verdict.UNKNOWN and is_sent:
        counts = ", ".join(f"{count} {outcome}" for outcome, count in outcomes.items())
        accepted[Stats.name] = (
            f"{'sent' if spec.moves is None else 'played'} {done}, as planned: {counts}"
        )
    main, found = next(iter(results.items()))
    after = results[Availability.name].data
    is_read_again = "recovery_s" in after and not after["never_read_again"]
    if planned and is_sent and is_read_again and found.is_vacuous:
        accepted[main] = f"nothing is wrong after {done}, as planned"
    kinds = coverage.data.get("kinds", {})
    if coverage.verdict is Verdict.UNKNOWN and all(
        kinds[kind]["applied"] >= count for kind, count in faults.items()
    ):
        applied = sum(each["applied"] for each in kinds.values())
        accepted[FaultCoverage.name] = f"applied {counted(applied, 'fault')}, as planned"
    if not planned and not stats.data.get("phases") and not spec.no_invariants:
        for name in (main, Availability.name):
            if results[name].verdict is Verdict.UNKNOWN:
                accepted[name] = "no operations, as planned"
    if spec.follow_leader and is_read_again:
        results = results | {_evidence.NAME: _evidence.with_followers(results[_evidence.NAME])}
    return results | {
        name: CheckResult(Verdict.VALID, summary, data=results[name].data)
        for name, summary in accepted.items()
    }

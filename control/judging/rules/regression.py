"""A regression test repeats the few operations and faults with which a run once failed."""

from labrys.checkers.run import evidence as _evidence
from labrys.checkers.run.availability import Availability
from labrys.checkers.run.stats import Stats
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging.rules.facts import Facts, Results


def accept_regression(results: Results, facts: Facts) -> Results:
    """Ask for no more operations than a regression test has planned.

    A run has failed with no more than these, so the test can find what it was made for. But it must
    have sent all of them, and every key must have been read after that: then it does not matter
    that the cluster refused what it once got wrong. Without any operations, an invariant or a log
    had shown the failure, and has to be valid now.
    """
    spec = facts.spec
    if not spec.regression or facts.is_scripted:
        return results
    accepted = {}
    stats = results[Stats.name]
    outcomes = stats.data.get("main", {})
    planned = len(spec.operations or ())
    is_sent, done = sum(outcomes.values()) >= planned, counted(planned, "operation")
    if isinstance(spec.moves, list):
        planned, done = sum(outcomes.values()), counted(len(spec.moves), "move")
        is_sent = bool(outcomes.get("ok")) and facts.overview.moves_played == len(spec.moves)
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

"""The control experiment of real nodes: does their data also disappear when nothing happens?

After a long outage, the loss of old objects may be an expiry. Real nodes cannot skip time, so the
objects that were written since are left alone until they are just as old, and are then read again.
"""

from collections.abc import Callable, Sequence
from typing import Final

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import History, Operation
from labrys.checkers.op import Op
from labrys.checkers.run.errors import was_answered
from labrys.checkers.wording import ended
from labrys.control.judging._rules.expiry import looks_gone
from labrys.control.judging._rules.lifetimes import SECOND_NS, Lifetimes, long_outages
from labrys.control.judging._rules.remarks import Aging, duration_text, remarks_in
from labrys.control.run._deployment.absence import still_existing
from labrys.control.run._deployment.unrecorded import Call, Perform, again, outcomes
from labrys.control.run._lifecycle.expiry import SLACK, failures_in
from labrys.control.spec._scenario.scenario import Scenario

_READS_MAX: Final = 8
_OUTAGES_MAX: Final = 3
"""The wait is at most this many times as long as the longest outage."""


def watch_aging(
    scenario: Scenario,
    history: History,
    faults: Sequence[FaultEvent],
    perform: Perform,
    wait: Callable[[float], bool],
    say: Callable[[str], None],
) -> Aging | None:
    """Return what time alone does to the data, or None if that is not needed or cannot be seen.

    `wait` lets seconds pass, and returns False if the run was stopped meanwhile.
    """
    lifetimes = Lifetimes(scenario, faults, history.phases, [*remarks_in(history.ops)])
    by_key = history.operations_by_key()
    lives = [
        (0 if key is None else by_key[key][0].invoke.time, ended(failure).time)
        for key, failure in failures_in(scenario, history).items()
    ]
    if not lives or not all(lifetimes.is_too_old(*life) for life in lives):
        return None
    outages = long_outages(faults)
    youngest_ns = min(failed_ns - born_ns for born_ns, failed_ns in lives)
    longest_ns = max(end_ns - begin_ns for begin_ns, end_ns in outages)
    age_ns = min(youngest_ns, _OUTAGES_MAX * longest_ns)
    reads = _reads_of_fresh_data(scenario, history, max(end_ns for _, end_ns in outages))
    before = {Call.of(one.invoke): one for one in perform([*map(again, reads)]) if one.is_ok}
    if not before:
        return None
    wait_s = (age_ns + age_ns // SLACK) / SECOND_NS
    say(
        f"old data is gone; waiting {duration_text(wait_s)} to see whether new data expires too. "
        "To skip this wait, set keeps_data_s in the system's class"
    )
    if not wait(wait_s):
        return None
    after = perform([again(one.invoke) for one in before.values()])
    answered = [one for one in after if was_answered(one) or looks_gone(one)]
    promise = scenario.declared.promise
    is_exact = promise is None or promise.model is not None
    changed = [
        one
        for one in answered
        if outcomes(one)[is_exact] != outcomes(before[Call.of(one.invoke)])[is_exact]
    ]
    if changed:
        is_expiry = not still_existing(changed, promise, perform)
        return Aging(round(wait_s, 3), has_expired=True) if is_expiry else None
    is_proof = bool(answered) and age_ns == youngest_ns
    return Aging(round(wait_s, 3), has_expired=False) if is_proof else None


def _reads_of_fresh_data(scenario: Scenario, history: History, since_ns: int) -> list[Op]:
    """Return the last few reads of objects that were written after this time."""
    written: set[str | None] = set()
    reads: dict[Call, Operation] = {}
    for one in history.operations:
        if not one.is_ok or one.invoke.time < since_ns:
            continue
        if not scenario.workload.has_no_effect(one.invoke):
            written |= {one.key, None}
        elif one.key in written:
            reads[Call.of(one.invoke)] = one
    return [one.invoke for one in sorted(reads.values(), key=lambda one: one.call)[-_READS_MAX:]]

"""When lost elements were acknowledged: the same moment of the same fault for all is no chance."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from labrys.checkers.by_key import LOST_AT
from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import History
from labrys.checkers.verdict import CheckResult
from labrys.control.judging.rules.in_force import Applied, applied


def with_time_of_loss(
    results: Mapping[str, CheckResult], history: History, events: Sequence[FaultEvent]
) -> dict[str, CheckResult]:
    """Add to each summary when the lost elements were acknowledged, if all have that in common."""
    faults = applied(events)
    found = dict(results)
    for name, result in results.items():
        moments = set(moments_of_loss(result.data))
        if not moments:
            continue
        times = [op.time for op in history.ops if op.index in moments]
        if said := _in_words(times, faults):
            found[name] = msgspec.structs.replace(result, summary=f"{result.summary}; {said}")
    return found


def moments_of_loss(data: Mapping[str, Any]) -> Iterator[int]:
    """Yield the events with which lost elements were acknowledged, of all keys."""
    yield from data.get(LOST_AT, ())
    for of_key in data.get("per_key", {}).values():
        yield from of_key.get(LOST_AT, ())


def _in_words(times: Sequence[int], faults: Sequence[Applied]) -> str | None:
    """Say how long after the beginning of a fault all `times` were, or else before it."""
    during = [
        (fault.kind, time - fault.start_ns)
        for time in times
        for fault in faults[::-1]
        if fault.start_ns <= time <= fault.end_ns
    ]
    before = [
        (fault.kind, fault.start_ns - time)
        for time in times
        if (fault := next((one for one in faults if time < one.start_ns), None)) is not None
    ]
    for waits, place in ((during, "after the beginning of"), (before, "before")):
        kinds = {kind for kind, _ in waits}
        if len(waits) == len(times) and len(kinds) == 1:
            seconds = sorted(wait / 1e9 for _, wait in waits)
            return (
                f"all {len(times)} lost writes were acknowledged {seconds[0]:.1f} to "
                f"{seconds[-1]:.1f} s {place} a {kinds.pop()} fault"
            )
    return None

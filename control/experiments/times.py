"""Cuts and moves the times of a test whose faults and operations are lists."""

from bisect import bisect_right
from collections.abc import Callable
from itertools import pairwise
from typing import Final

import msgspec

from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.spec.spec import Spec
from labrys.workloads.planned_operation import PlannedOperation

HOLD_MIN_S: Final = 0.001


def operations_of(spec: Spec) -> list[PlannedOperation]:
    """Return the list of operations."""
    assert spec.operations is not None, "only a test with a list of operations can be made smaller"
    return spec.operations


def steps_of(spec: Spec) -> tuple[int, int]:
    """Return the numbers of operations and of faults."""
    return len(operations_of(spec)), len(spec.fault_plan)


def until(spec: Spec, end_s: float) -> Spec:
    """Return the test with this time limit in seconds."""
    return msgspec.structs.replace(
        spec,
        fault_plan=[
            msgspec.structs.replace(fault, hold_s=round(min(fault.until_s, end_s) - fault.at_s, 9))
            for fault in spec.fault_plan
            if fault.at_s < end_s
        ],
        operations=[each for each in operations_of(spec) if each.at_s < end_s],
        time_limit=end_s,
    )


def since(spec: Spec, start_s: float) -> Spec:
    """Return the test without what was over at this time. Faults that were not begin at once."""
    rest = msgspec.structs.replace(
        spec,
        fault_plan=[fault for fault in spec.fault_plan if fault.until_s > start_s],
        operations=[each for each in operations_of(spec) if each.at_s >= start_s],
    )
    return without_span(rest, 0.0, start_s)


def moments(spec: Spec) -> list[float]:
    """Return all times when something begins or ends, from 0 to the time limit."""
    times = {0.0, spec.time_limit}
    for fault in spec.fault_plan:
        times |= {fault.at_s, min(fault.until_s, spec.time_limit)}
    return sorted(times | {each.at_s for each in operations_of(spec)})


def without_span(spec: Spec, start_s: float, end_s: float) -> Spec:
    """Return the test without the span of time: everything after it comes earlier.

    What comes before it keeps its exact time, so the simulation is the same up to there.
    """
    span_s = round(end_s - start_s, 3)

    def moved(at_s: float) -> float:
        return at_s if at_s <= start_s else max(start_s, at_s - span_s)

    return _at_other_times(spec, moved, digits=9)


def without_pauses(spec: Spec, longest_s: float) -> Spec:
    """Return the test in which each longer time without any fault or operation has this length."""
    ends_s, saved_s = [0.0], [0.0]
    for start_s, end_s in pairwise(moments(spec)):
        is_long = end_s - start_s > longest_s
        if is_long and not any(it.at_s <= start_s < it.until_s for it in spec.fault_plan):
            ends_s.append(end_s)
            saved_s.append(saved_s[-1] + end_s - start_s - longest_s)
    return _at_other_times(
        spec, lambda at_s: at_s - saved_s[bisect_right(ends_s, at_s) - 1], digits=9
    )


def in_milliseconds(spec: Spec) -> Spec:
    """Return the test with rounded times."""
    return _at_other_times(spec, lambda at_s: at_s, digits=3)


def _at_other_times(spec: Spec, moved: Callable[[float], float], *, digits: int) -> Spec:
    def fault_moved(fault: PlannedFault) -> PlannedFault:
        at_s, until_s = round(moved(fault.at_s), digits), round(moved(fault.until_s), digits)
        hold_s = round(until_s - at_s, digits) or HOLD_MIN_S
        return msgspec.structs.replace(fault, at_s=at_s, hold_s=hold_s)

    operations = [
        msgspec.structs.replace(each, at_s=round(moved(each.at_s), digits))
        for each in operations_of(spec)
    ]
    faults = [fault_moved(fault) for fault in spec.fault_plan]
    last_s = max([f.at_s for f in faults] + [each.at_s for each in operations], default=0.0)
    return msgspec.structs.replace(
        spec,
        fault_plan=faults,
        operations=operations,
        time_limit=max(round(moved(spec.time_limit), 3), round(last_s + HOLD_MIN_S, 3)),
    )

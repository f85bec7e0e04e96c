"""Log lines of nodes whose clocks were meddled with, put back in their place."""

from itertools import pairwise
from typing import Any

from hypothesis import given
from hypothesis import strategies as st
from tests.control.report.report_runs import MS

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.control.store.files.log_times import NEAR_NS, Bend, bends, straightened


def clock_fault(id_: int, plan: dict[str, Any], start: int, end: int) -> list[FaultEvent]:
    return [
        FaultEvent(id_, FaultStage.PLANNED, start - 1, "clock", ("n1",), plan=plan),
        FaultEvent(id_, FaultStage.APPLIED, start, "clock"),
        FaultEvent(id_, FaultStage.UNDONE, end, "clock"),
    ]


def mono_at(true: int, bent: list[Bend]) -> int:
    """What a monotonic clock says that showed 1 s at time 0."""
    mono = 1_000 * MS + true
    for bend in bent:
        if true >= bend.start:
            end = true if bend.end is None else min(true, bend.end)
            mono += round((end - bend.start) * (bend.rate - 1)) + bend.skip
    return mono


def test_a_jump_of_the_wall_clock_leaves_the_lines_where_they_were() -> None:
    times = [0, 400 * MS, 500 * MS, 900 * MS]
    jump = 3600_000 * MS
    stamps: list[tuple[int | None, int | None]] = [
        (t + (jump if 400 * MS <= t < 900 * MS else 0), mono_at(t, [])) for t in times
    ]
    assert straightened(stamps, []) == times


def test_without_a_monotonic_clock_the_wall_clock_is_all_there_is() -> None:
    assert straightened([(5, None), (None, None), (7, None)], []) == [5, None, 7]


def test_a_machine_that_began_anew_goes_by_its_wall_clock() -> None:
    second = 1_000 * MS
    assert straightened([(second, 90 * second), (2 * second, 0)], []) == [second, 2 * second]


def test_only_faults_that_touch_the_node_and_its_monotonic_clock_bend_it() -> None:
    drift = {"mode": "drift", "rate": 1.1, "clocks": ["wall", "monotonic"]}
    of_wall = {"mode": "drift", "rate": 1.1, "clocks": ["wall"]}
    events = [
        *clock_fault(1, drift, 50, 60),
        *clock_fault(2, of_wall, 10, 20),
        *clock_fault(3, {"mode": "skip", "skip_ms": 2.0}, 30, 40),
        FaultEvent(4, FaultStage.APPLIED, 1, "kill", ("n1",)),
    ]
    assert bends(events, "n1") == [Bend(30, 40, skip=2 * MS), Bend(50, 60, rate=1.1)]
    assert bends(events, "n2") is None
    assert bends(clock_fault(2, {"mode": "jump", "jump_ms": 5.0}, 10, 20), "n1") == []


one_fault = st.tuples(
    st.integers(1, 5_000), st.integers(1, 5_000), st.floats(0.2, 5.0), st.integers(0, 10_000)
)


@given(
    faults=st.lists(one_fault, max_size=4),
    gaps_ms=st.lists(st.integers(0, 3_000), min_size=1, max_size=20),
    wrong_ms=st.integers(-(10**9), 10**9),
)
def test_whatever_is_done_to_both_clocks_lines_come_back_to_their_time(
    faults: list[tuple[int, int, float, int]], gaps_ms: list[int], wrong_ms: int
) -> None:
    bent: list[Bend] = []
    at = 1
    for quiet_ms, holds_ms, rate, skip_ms in faults:
        start = at + quiet_ms * MS
        at = start + holds_ms * MS
        bent.append(Bend(start, at, skip=skip_ms * MS) if skip_ms else Bend(start, at, rate=rate))
    times = [0]
    for gap_ms in gaps_ms:
        times.append(times[-1] + gap_ms * MS)
    stamps: list[tuple[int | None, int | None]] = [
        (t + (wrong_ms * MS if t else 0), mono_at(t, bent)) for t in times
    ]
    found = [moment for moment in straightened(stamps, bent) if moment is not None]
    assert all(abs(f - t) <= NEAR_NS for f, t in zip(found, times, strict=True))
    if abs(wrong_ms) > 1_000:
        assert all(a <= b for a, b in pairwise(found))

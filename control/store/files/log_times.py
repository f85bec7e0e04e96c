"""When a node wrote a line of its log, on the clock of the history.

A line begins with the node's wall clock, and that is what counts as long as nobody meddles with it.
In runs with the clock fault it may be years off. Then the node's monotonic clock, which stands
beside it, tells better: a jump or a strobe of the wall clock leaves it alone, and how a drift or a
skip bends it is in the ledger.
"""

import re
from bisect import bisect_right
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from typing import Final

import msgspec

from labrys.checkers.fault import FaultEvent, FaultStage

CLOCK_FAULT: Final = "clock"
NEAR_NS: Final = 100_000_000
"""Where both clocks agree so well, the wall clock is right."""


class Bend(msgspec.Struct, frozen=True):
    """What a fault does to a monotonic clock; nanoseconds of the history."""

    start: int
    end: int | None
    """None: it is never undone."""
    rate: float = 1.0
    skip: int = 0
    """How far the clock is ahead all at once."""


def bends(events: Iterable[FaultEvent], node: str) -> list[Bend] | None:
    """Return how the faults of a run bend the monotonic clock of `node`, in order of time.

    None: no fault touches a clock of this node.
    """
    plans = {}
    targets = {}
    starts: dict[int, int] = {}
    ends: dict[int, int] = {}
    for event in events:
        if event.kind != CLOCK_FAULT:
            continue
        if event.plan:
            plans[event.id] = event.plan
        if event.targets:
            targets[event.id] = event.targets
        if event.stage in (FaultStage.APPLIED, FaultStage.FAILED):
            starts.setdefault(event.id, event.time)
        if event.stage is FaultStage.UNDONE:
            ends[event.id] = event.time
    touched = [id_ for id_ in starts if node in targets.get(id_, ())]
    if not touched:
        return None
    found: list[Bend] = []
    for id_ in touched:
        plan = plans.get(id_, {})
        rate, clocks, skip = plan.get("rate"), plan.get("clocks"), plan.get("skip_ms")
        if plan.get("mode") == "drift" and isinstance(rate, int | float) and rate > 0:
            if isinstance(clocks, list | tuple) and "monotonic" in clocks:
                found.append(Bend(starts[id_], ends.get(id_), rate=float(rate)))
        elif plan.get("mode") == "skip" and isinstance(skip, int | float):
            found.append(Bend(starts[id_], ends.get(id_), skip=round(skip * 1e6)))
    return sorted(found, key=lambda bend: bend.start)


def line_times(
    lines: Sequence[str], zero: datetime | None, bent: list[Bend] | None
) -> list[int | None]:
    """Return when the lines of a log were written, in nanoseconds of the history; None: unknown.

    `zero` is the wall time at time 0, and `bent` how faults bent the clocks of this node.
    """
    stamps = [_stamp(line, zero) for line in lines]
    return [wall for wall, _ in stamps] if bent is None else straightened(stamps, bent)


def _stamp(line: str, zero: datetime | None) -> tuple[int | None, int | None]:
    """What the wall clock and the monotonic clock of the node said, in nanoseconds."""
    if zero is None or (moment := wall_time(line)) is None:
        return None, None
    mono = _MONO.match(line)
    wall_ns = round((moment - zero).total_seconds() * 1e9)
    return wall_ns, int(mono[1]) * 1_000_000 if mono else None


_MONO: Final = re.compile(r"\S+ mono_ms=(\d{1,18}) ")
_STAMP = re.compile(
    r"\D{0,20}(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d{1,6})\d*)?\s?(Z|[+-]\d\d:?\d\d)?"
)


def wall_time(text: str) -> datetime | None:
    """Return the time that `text` begins with; UTC unless it says otherwise."""
    found = _STAMP.match(text)
    if found is None:
        return None
    day, clock, fraction, zone = found.groups()
    try:
        moment = datetime.fromisoformat(f"{day}T{clock}.{(fraction or '0'):0<6}{zone or 'Z'}")
    except ValueError:
        return None
    return moment.astimezone(UTC)


def straightened(
    stamps: Sequence[tuple[int | None, int | None]], bent: Sequence[Bend]
) -> list[int | None]:
    """Return when each line was written; None where it says no time.

    A stamp is what wall clock (from time 0 of the history) and monotonic clock said. The first one
    that says both is taken to be right: faults come later.
    """
    first = next(((w, m) for w, m in stamps if w is not None and m is not None), None)
    if first is None:
        return [wall for wall, _ in stamps]
    known = _knots(first[0], first[1], bent)
    monos = [mono for mono, _, _ in known]
    return [
        wall if wall is None or mono is None else _straight(wall, mono, known, monos)
        for wall, mono in stamps
    ]


def _knots(wall: int, mono: int, bent: Sequence[Bend]) -> list[tuple[int, int, float]]:
    """Where the monotonic clock changes its rate: its time, the true time, its rate from there."""
    known = [(mono, wall, 1.0)]

    def turn(at: int, rate: float, skip: int = 0) -> None:
        last_mono, last_true, last_rate = known[-1]
        at = max(at, last_true)
        known.append((last_mono + round((at - last_true) * last_rate) + skip, at, rate))

    for bend in bent:
        if bend.skip:
            turn(bend.start, 1.0, bend.skip)
        else:
            turn(bend.start, bend.rate)
            if bend.end is not None:
                turn(bend.end, 1.0)
    return known


def _straight(
    wall: int, mono: int, known: Sequence[tuple[int, int, float]], monos: Sequence[int]
) -> int:
    place = bisect_right(monos, mono) - 1
    if place < 0:
        return wall  # the machine began anew, and its clock with it
    from_mono, from_true, rate = known[place]
    true = from_true + round((mono - from_mono) / rate)
    if place + 1 < len(known):
        true = min(true, known[place + 1][1])
    return wall if abs(true - wall) <= NEAR_NS else true

"""Notes about resources that grow steadily. They are guesses, and never part of a verdict.

The first quarter of the samples is left out as warm-up, and the rest is cut into equal periods.
Only the lowest value of each period counts, because garbage collection and compaction return to it.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from labrys.control.report.schema import Resources
from labrys.control.store.files.kept_data import size_in_words

_MINUTE_US: Final = 60_000_000
_DURATION_US_MIN: Final = 5 * _MINUTE_US
_PERIODS: Final = 5
_PERIOD_SAMPLES_MIN: Final = 3
_GROWTH_SHARE_MIN: Final = 0.1


class _Kind(NamedTuple):
    column: str
    name: str
    growth_min: int
    text: Callable[[int], str]
    meaning: str


class _Point(NamedTuple):
    value: int
    at: int
    pid: int | None


_NEW_DATA: Final = "unless the workload keeps adding data"
_KINDS: Final = (
    _Kind("memory_bytes", "Memory", 8 << 20, size_in_words, f"This may be a leak, {_NEW_DATA}."),
    _Kind("open_files", "The number of open files", 20, str, "This may be a leak."),
    _Kind(
        "data_bytes",
        "Data size",
        8 << 20,
        size_in_words,
        f"Compaction may be missing, {_NEW_DATA}.",
    ),
)


def growth_notes(nodes: Sequence[Resources]) -> Iterator[str]:
    """Yield a note for each resource that grew steadily on any node."""
    for kind in _KINDS:
        grown = {each.node: ends for each in nodes if (ends := _growth(each, kind))}
        if grown:
            node = max(grown, key=lambda name: grown[name][1].value - grown[name][0].value)
            first, last = grown[node]
            most = f", most on {node}" if len(grown) > 1 else ""
            yield (
                f"{kind.name} grew steadily on {', '.join(grown)}{most}: from "
                f"{kind.text(first.value)} to {kind.text(last.value)} in "
                f"{(last.at - first.at) / _MINUTE_US:.0f} minutes. {kind.meaning}"
            )


def _growth(node: Resources, kind: _Kind) -> tuple[_Point, _Point] | None:
    """Look at the whole run, and then at the longest incarnation, since a restart hides a leak."""
    rows = zip(getattr(node, kind.column), node.at, node.pid, strict=True)
    points = [_Point(*row) for row in rows if row[0] is not None]
    incarnations = ([*own] for _, own in groupby(points, lambda point: point.pid))
    return _steady(points, kind) or _steady(max(incarnations, key=len, default=[]), kind)


def _steady(points: Sequence[_Point], kind: _Kind) -> tuple[_Point, _Point] | None:
    """Return the first and the last point of steady growth, if there is any."""
    if not points or (duration := points[-1].at - points[0].at) < _DURATION_US_MIN:
        return None
    start = points[0].at + duration // 4
    warm = [point for point in points if point.at >= start]
    periods: list[list[int]] = [[] for _ in range(_PERIODS)]
    for point in warm:
        periods[(point.at - start) * _PERIODS // (warm[-1].at - start + 1)].append(point.value)
    if min(map(len, periods)) < _PERIOD_SAMPLES_MIN:
        return None
    lows = [*map(min, periods)]
    growth = lows[-1] - lows[0]
    steps = [later - earlier for earlier, later in pairwise(lows)]
    largest_drop = max(earlier.value - later.value for earlier, later in pairwise(warm))
    is_large = growth > max(kind.growth_min, _GROWTH_SHARE_MIN * lows[0], largest_drop)
    is_levelling_off = steps[-1] < growth / len(steps) / 2
    return (warm[0], warm[-1]) if is_large and min(steps) > 0 and not is_levelling_off else None

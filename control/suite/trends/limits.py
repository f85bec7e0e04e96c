"""The limits that a suite states for its figures. No other figure fails a suite."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

import msgspec

from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.verdict import Verdict, combine
from labrys.control.environments.backends import backend_of
from labrys.control.spec.project.tested import some
from labrys.control.spec.spec import Spec
from labrys.control.suite.trends.kinds import KINDS, kind_of, noun_of
from labrys.control.suite.trends.nights import Measured


class Limit(NamedTuple):
    """What a key in a suite file limits."""

    kinds: tuple[str, ...]
    """The last of these figures that a test has measured counts."""
    is_for_each_run: bool = False
    """Whether one run can break it, even if that run ended early. Otherwise the median counts."""
    if_missing: str = "no run measured that figure"
    timeouts_max: float = 1
    """With a larger share of timeouts, the true figure may be any higher than the measured one."""


LIMITS: Final = {
    "min_rate": Limit(("rate",)),
    "max_p50_ms": Limit(("p50_ms", "p50_with_timeouts_ms"), timeouts_max=0.5),
    "max_p99_ms": Limit(("p99_ms", "p99_with_timeouts_ms"), timeouts_max=0.01),
    "min_availability": Limit(("availability", "least_availability")),
    "max_downtime_s": Limit(("downtime_s",), True),
    "max_outage_s": Limit(("longest_outage_s",), True),
    "max_failover_s": Limit(
        ("slowest_failover_s",),
        True,
        "no fault took a known leader away from a majority; use a fault such as kill:leader",
    ),
    "max_recovery_s": Limit(("recovery_s", "slowest_recovery_s"), True, "no fault was healed"),
    "max_memory_mib": Limit(
        ("memory_mib",), True, "no run measured the memory, which needs real nodes"
    ),
}

Limits = dict[str, dict[str, float]]
"""By test and key."""


class Broken(msgspec.Struct, frozen=True):
    """A figure beyond its limit."""

    test: str
    figure: str
    value: float
    key: str
    limit: float

    @property
    def sentence(self) -> str:
        value = KINDS[kind_of(self.figure)].text(self.value, digits=5)
        limit = f"{self.key}: {self.limit:g}"
        return f"{self.test}: the {noun_of(self.figure)} is {value}, but the suite sets {limit}"


class Unchecked(msgspec.Struct, frozen=True):
    """A limit that a test has neither broken nor been seen to keep."""

    test: str
    key: str
    why: str


def can_measure(key: str, spec: Spec) -> bool:
    """Whether a test can be expected to yield the figure that a key limits."""
    if key == "max_memory_mib":
        return not backend_of(spec.env).is_simulated
    if spec.regression or spec.operations is not None:
        return False  # It may have only a few operations.
    if key == "max_failover_s":
        kinds = spec.fault_kinds
        can_depose = "partition" in kinds or any(fault_kind(k).halts_node for k in kinds)
        return spec.nodes > 2 and can_depose
    return key != "max_recovery_s" or bool(spec.fault_kinds)


def broken_limits(tests: Mapping[str, Measured], limits: Limits) -> list[Broken]:
    """Return the figures that break a limit."""
    return [
        Broken(name, figure, value, key, limit)
        for name, test in tests.items()
        for key, limit in limits.get(name, {}).items()
        for figure, value in _limited(test, key).items()
        if (value < limit if KINDS[kind_of(figure)].is_more_better else value > limit)
    ]


def unchecked_limits(tests: Mapping[str, Measured], limits: Limits) -> list[Unchecked]:
    """Return the limits that were not broken, but may have been, unless a bug was found."""
    broken = {(each.test, each.key) for each in broken_limits(tests, limits)}
    return [
        Unchecked(name, key, why)
        for name, test in tests.items()
        if test.verdict is not Verdict.INVALID
        for key in limits.get(name, ())
        if (name, key) not in broken and (why := _why_unchecked(test, key))
    ]


def with_limits(
    tests: Mapping[str, Measured], found: Iterable[Broken | Unchecked]
) -> dict[str, Measured]:
    """Return the tests with the verdicts that follow from their limits."""
    judged = dict(tests)
    for each in found:
        if test := judged.get(each.test):
            own = Verdict.INVALID if isinstance(each, Broken) else Verdict.UNKNOWN
            judged[each.test] = msgspec.structs.replace(test, verdict=combine([test.verdict, own]))
    return judged


def unchecked_sentences(unchecked: Iterable[Unchecked]) -> Iterator[str]:
    """Yield one sentence for all limits that the same tests have missed for the same reason."""
    tests: dict[tuple[str, str], list[str]] = {}
    for each in unchecked:
        tests.setdefault((each.key, each.why), []).append(each.test)
    keys: dict[str, list[str]] = {}
    for (key, why), names in tests.items():
        keys.setdefault(f"not checked for {some(names)}: {why}", []).append(key)
    for rest, its in keys.items():
        yield f"{', '.join(its)} {'was' if len(its) == 1 else 'were'} {rest}"


def _why_unchecked(test: Measured, key: str) -> str | None:
    if key not in LIMITS:
        return "only a later release of labrys knows it"
    if test.is_partial:
        return "no run was complete"
    if not _limited(test, key):
        return LIMITS[key].if_missing
    shares = (share for name, share in test.figures.items() if kind_of(name) == "timeouts")
    if max(shares, default=0) > LIMITS[key].timeouts_max:
        return "too many requests timed out before the limit was reached; raise op_timeout"
    return None


def _limited(test: Measured, key: str) -> dict[str, float]:
    """Return the figures to which a limit applies, one for each operation."""
    limit = LIMITS.get(key, Limit(()))
    figures = test.peaks if limit.is_for_each_run else {} if test.is_partial else test.figures
    names = (name for kind in limit.kinds for name in figures if kind_of(name) == kind)
    by_operation = {name.partition(":")[2]: name for name in names}
    return {name: figures[name] for name in by_operation.values()}

"""The kinds of figures: how each is named, and how much of a change is noise."""

from typing import Final, NamedTuple


class Kind(NamedTuple):
    """A kind of figure."""

    noun: str
    unit: str
    offset: float = 0
    """This is added before values are compared as ratios, so that tiny values are all alike."""
    factor: float = 1
    """The usual range extends at least this far from the median."""
    is_more_better: bool = False
    is_timed: bool = True
    """Whether a busy machine makes it worse."""
    is_erratic: bool = True
    """Whether it depends on where the seed happens to put the faults."""
    has_spikes: bool = False
    """Whether chance can change it by any amount, as when one more request meets a fault."""

    def text(self, value: float, digits: int = 3) -> str:
        """Return a value with its unit."""
        value = round(value * (100 if self.unit == "%" else 1), digits)
        is_large = value >= 10 ** (digits - 1)
        return f"{value:.0f}{self.unit}" if is_large else f"{value:.{digits}g}{self.unit}"


TRENDS: Final = {
    "downtime_s": Kind("time without service", " s", offset=1, factor=1.5),
    "longest_outage_s": Kind("longest outage", " s", offset=1, factor=1.5),
    # An election waits for timers, which a busy machine hardly slows down.
    "failover_s": Kind("failover time", " s", offset=0.2, factor=1.5, is_timed=False),
    "slowest_recovery_s": Kind("slowest recovery time", " s", offset=1, factor=2),
    "rate": Kind("rate", " ops/s", offset=1, factor=1.5, is_more_better=True),
    "p50_ms": Kind("median latency", " ms", offset=0.5, factor=1.8, is_erratic=False),
    "p99_ms": Kind("p99 latency", " ms", offset=20, factor=3, has_spikes=True),
    "availability": Kind(
        "availability", "%", offset=1, factor=1.1, is_more_better=True, is_timed=False
    ),
    "recovery_s": Kind("recovery time", " s", offset=1, factor=2),
    "memory_mib": Kind(
        "peak memory", " MiB", offset=4, factor=1.25, is_timed=False, is_erratic=False
    ),
}
"""The kinds that are compared across nights."""
KINDS: Final = TRENDS | {
    "p50_with_timeouts_ms": Kind("median latency (with timeouts)", " ms"),
    "p99_with_timeouts_ms": Kind("p99 latency (with timeouts)", " ms"),
    "least_availability": Kind("availability", "%", is_more_better=True),
    "timeouts": Kind("share of timeouts", "%"),
    "slowest_failover_s": Kind("slowest failover", " s"),
}
SUCCESSORS: Final = {"recovery_s": "slowest_recovery_s"}
"""People see a figure only where the more telling one is missing, as in an older night."""


def kind_of(figure: str) -> str:
    """Return `p50_ms` for `p50_ms:read`."""
    return figure.partition(":")[0]


def noun_of(figure: str) -> str:
    """Return `median latency of read` for `p50_ms:read`."""
    kind, _, operation = figure.partition(":")
    return KINDS[kind].noun + (f" of {operation}" if operation else "")

"""Quantiles of measured values: always one of the values, never one in between."""

import math
from array import array
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, TypeVar

Number = TypeVar("Number", int, float)
SHARES: Final = {"p50": 0.5, "p95": 0.95, "p99": 0.99, "max": 1.0}
EXACT_MAX: Final = 100_000
"""Of more values a sample keeps only about three digits."""
_KEPT_BITS: Final = 10
_MASKS: Final = tuple(-1 << max(0, bits - _KEPT_BITS) for bits in range(65))
"""The bits that are kept of a value, by its length."""


def quantile(ordered: Sequence[Number], share: float) -> Number:
    """Return the least of the rising values `ordered` that `share` of them do not exceed."""
    return ordered[max(0, math.ceil(share * len(ordered)) - 1)]


def quantiles_ms(times_ns: Iterable[int]) -> dict[str, float]:
    """Return median, 95th and 99th percentile and maximum of durations (ns) in milliseconds."""
    ordered = sorted(times_ns)
    return {name: round(quantile(ordered, share) / 1e6, 3) for name, share in SHARES.items()}


class Sample:
    """Any number of whole values, none of them negative, for their quantiles.

    Of very many the quantiles are up to 0.1 % too low. The number and the maximum are always exact.
    """

    def __init__(self, exact_max: int = EXACT_MAX) -> None:
        self._exact_max = exact_max
        self._values = array("q")
        self._rounded: Counter[int] = Counter()
        self._max = 0
        self.count = 0

    @classmethod
    def of_all(cls, samples: Iterable["Sample"]) -> "Sample":
        whole = cls()
        for each in samples:
            whole._values += each._values
            whole._rounded += each._rounded
            whole._max = max(whole._max, each._max)
            whole.count += each.count
        return whole

    def add(self, value: int) -> None:
        """Take one more value."""
        self.count += 1
        self._values.append(value)
        if len(self._values) > self._exact_max:
            self._round()

    def quantiles(self) -> dict[str, int]:
        """Return the quantiles of `SHARES`; empty without any value."""
        if not self.count:
            return {}
        if not self._rounded:
            ordered = sorted(self._values)
            return {name: quantile(ordered, share) for name, share in SHARES.items()}
        self._round()
        found = {}
        values = iter(sorted(self._rounded.items()))
        value, below = next(values)
        for name, share in SHARES.items():
            while below < math.ceil(share * self.count):
                value, count = next(values)
                below += count
            found[name] = value
        return found | {"max": self._max}

    def _round(self) -> None:
        self._max = max(self._max, *self._values) if self._values else self._max
        self._rounded.update([value & _MASKS[value.bit_length()] for value in self._values])
        del self._values[:]

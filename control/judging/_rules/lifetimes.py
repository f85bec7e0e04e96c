"""For how long the objects of a run certainly have not expired.

A system can state that with `keeps_data_s`. Otherwise only time that the fault `age` has skipped
makes an object suspect, so that runs without this fault are judged in full. An object then counts
as young for a few seconds, and only within one minute of the calendar, because quotas are reset at
such times. A system that need not keep its data through a restart may drop it at any timer.

The long outage in some seeds of a hunt also makes objects suspect, once they are a minute old.
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Sequence
from itertools import accumulate
from typing import Final

from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import FINAL, FOREVER, History, Operation
from labrys.checkers.text import counted
from labrys.checkers.wording import ended
from labrys.control.nemesis._routine.age import Age
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec._scenario.timing import APPLICATION

_SECOND_NS: Final = 10**9
_YOUNG_NS: Final = 5 * _SECOND_NS
_MINUTE_NS: Final = 60 * _SECOND_NS
_CLOCK_ERROR_NS: Final = _SECOND_NS // 20
_LONG_OUTAGE_S: Final = 120


def _stated_s(scenario: Scenario) -> float | None:
    """Return the system's `keeps_data_s`. The built-in databases keep their data for ever."""
    system = scenario.system
    is_built_in = system.__module__.startswith("labrys.control.systems.builtin.")
    return math.inf if is_built_in and not system._speaks_lines else system.keeps_data_s


def may_expire(scenario: Scenario) -> bool:
    """Whether a violation in this test may turn out to be an expiry."""
    stated_s = _stated_s(scenario)
    if stated_s is not None:
        return stated_s < math.inf
    return Age.kind in scenario.spec.fault_kinds or _has_long_outage(scenario)


def _has_long_outage(scenario: Scenario) -> bool:
    spec = scenario.spec
    kill = spec.faults.get("kill") if isinstance(spec.faults, dict) else None
    hold_s: float = (kill or {}).get("hold_s") or 0
    return spec.fault_timing == APPLICATION and spec.fault_rounds == 1 and hold_s >= _LONG_OUTAGE_S


class Lifetimes:
    """The ages of objects in one run. Its methods take times of the history."""

    def __init__(self, scenario: Scenario, faults: Sequence[FaultEvent]) -> None:
        self._stated_s = _stated_s(scenario)
        self.is_stated = self._stated_s is not None
        self._has_long_outage = _has_long_outage(scenario)
        seen = (event.observed.get("clocks") for event in faults if event.kind == Age.kind)
        passages = [facts for facts in seen if isinstance(facts, dict) and facts.get("hops")]
        hops = [hop for facts in passages for hop in facts["hops"]]
        self._hops_ns: list[int] = [at_ns for at_ns, _ in hops]
        self._sums_ns: list[int] = [0, *accumulate(length_ns for _, length_ns in hops)]
        self._wall_ns = passages[0]["wall_ns"] if passages else 0
        self._is_volatile = any(facts["is_volatile"] for facts in passages)

    def skipped_ns(self, time_ns: int) -> int:
        """Return how much time had been skipped by then."""
        return self._sums_ns[bisect_left(self._hops_ns, time_ns)]

    def is_much_later(self, time_ns: int) -> bool:
        """Whether so much time had passed by then that a login may have expired."""
        return self.skipped_ns(time_ns) > 0 or (self._has_long_outage and time_ns > _MINUTE_NS)

    def between_ns(self, begin_ns: int, end_ns: int) -> int:
        """Return how much time passed on the clocks of the nodes."""
        return end_ns - begin_ns + self.skipped_ns(end_ns) - self.skipped_ns(begin_ns)

    def late_calls(self, history: History, is_late: Callable[[Operation], bool]) -> set[int]:
        """Return the operations that may have met an expired object, and later ones on it.

        What is left of each object's history ends at a moment when none of its operations runs.
        """
        late: set[int] = set()
        # The wait of the final phase is the same as in a run without an outage.
        is_after_outage = self._has_long_outage and not self.is_stated
        last_ns = history.phases.began_ns.get(FINAL, FOREVER) if is_after_outage else FOREVER
        for key, operations in history.operations_by_key().items():
            born_ns = 0 if key is None else operations[0].invoke.time
            suspects = (
                one.call
                for one in operations
                if self.may_be_gone(born_ns, min(ended(one).time, last_ns)) or is_late(one)
            )
            if (cut := next(suspects, None)) is not None:
                for one in reversed(operations):
                    if ended(one).index >= cut:
                        cut = min(cut, one.call)
                late.update(one.call for one in operations if one.call >= cut)
        return late

    def may_be_gone(self, born_ns: int, time_ns: int) -> bool:
        """Whether an object that was first used at `born_ns` may have expired by `time_ns`."""
        age_ns = self.between_ns(born_ns, time_ns)
        if self._stated_s is not None:
            return age_ns >= self._stated_s * _SECOND_NS
        if self._has_long_outage and age_ns > _MINUTE_NS:
            return True
        if not self._hops_ns or time_ns <= self._hops_ns[0]:
            return False
        is_during = born_ns <= self._hops_ns[-1]
        if is_during and (self._is_volatile or age_ns > _YOUNG_NS):
            return True
        wall_ns = self._wall_ns + self.between_ns(0, born_ns)
        minute = (wall_ns - _CLOCK_ERROR_NS) // _MINUTE_NS
        return is_during and minute != (wall_ns + age_ns + _CLOCK_ERROR_NS) // _MINUTE_NS


def in_words(length_ns: int) -> str:
    """Return a duration in a fitting unit."""
    seconds = length_ns / _SECOND_NS
    if seconds < 120:
        return counted(math.ceil(seconds), "second")
    return f"{seconds / 60:.0f} minutes" if seconds < 7200 else f"{seconds / 3600:.1f} hours"

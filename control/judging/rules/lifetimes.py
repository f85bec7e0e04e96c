"""For how long the objects of a run certainly have not expired.

A system states that with `keeps_data_s`. Otherwise an object is in doubt once labrys has let much
time pass in its life: with the fault `age`, with a long outage, or while it waits in the simulator
for marked methods.
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from itertools import accumulate
from typing import Final

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FINAL, FOREVER, History, Operation, Phases
from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.wording import ended
from labrys.control.judging.rules.remarks import Remark
from labrys.control.nemesis.faults.age import Age
from labrys.control.nemesis.faults.kill import Kill
from labrys.control.scenario.scenario import Scenario

SECOND_NS: Final = 10**9
MINUTE_NS: Final = 60 * SECOND_NS
"""A shorter lifetime has to be stated."""
_LONG_OUTAGE_S: Final = 120


def stated_lifetime_s(scenario: Scenario) -> float | None:
    """Return the system's `keeps_data_s`. The built-in databases keep their data for ever."""
    system = scenario.system
    is_built_in = system.__module__.startswith("labrys.control.systems.builtin.")
    return math.inf if is_built_in and not system._speaks_lines else system.keeps_data_s


def may_expire(scenario: Scenario) -> bool:
    """Whether a test plans to last long enough for data to expire, and may not end early.

    The fault `age` does not count, because a run can end early until that fault begins.
    """
    stated_s = stated_lifetime_s(scenario)
    if stated_s is not None:
        return stated_s < math.inf
    spec = scenario.spec
    kill = spec.faults.get(Kill.kind) if isinstance(spec.faults, dict) else None
    planned = (fault.hold_s or 0 for fault in spec.fault_plan if fault.kind == Kill.kind)
    longest_s: float = max([(kill or {}).get("hold_s") or 0, *planned])
    return longest_s >= _LONG_OUTAGE_S


def starts_expiry(scenario: Scenario, op: Op) -> bool:
    """Whether data may rightly expire from this operation on."""
    return op.process == NEMESIS and op.f == Age.start_f and stated_lifetime_s(scenario) is None


def can_expire(scenario: Scenario, faults: Sequence[FaultEvent]) -> bool:
    """Whether a violation in a run with these faults can turn out to be an expiry."""
    stated_s = stated_lifetime_s(scenario)
    if stated_s is not None:
        return stated_s < math.inf
    is_aged = any(one.kind == Age.kind for one in faults)
    return is_aged or _waits_for_late_changes(scenario) or _has_long_outage(faults)


def _waits_for_late_changes(scenario: Scenario) -> bool:
    return scenario.declared.promise is not None and scenario.backend.is_simulated


def _has_long_outage(faults: Iterable[FaultEvent]) -> bool:
    """Whether a kill lasted long enough for data to expire."""
    began_ns: dict[int, int] = {}
    for event in (each for each in faults if each.kind == Kill.kind):
        length_ns = event.time - began_ns.setdefault(event.id, event.time)
        if event.stage is FaultStage.UNDONE and length_ns >= _LONG_OUTAGE_S * SECOND_NS:
            return True
    return False


class Lifetimes:
    """The ages of objects in one run. Its methods take times of the history."""

    def __init__(
        self,
        scenario: Scenario,
        faults: Sequence[FaultEvent],
        phases: Phases,
        remarks: Sequence[tuple[int, Remark]],
    ) -> None:
        self._stated_s = stated_lifetime_s(scenario)
        self.is_stated = self._stated_s is not None
        self._has_long_waits = _waits_for_late_changes(scenario)
        self._has_long_outage = _has_long_outage(faults)
        self._final_ns = phases.began_ns.get(FINAL, FOREVER)
        seen = (event.observed.get("clocks") for event in faults if event.kind == Age.kind)
        passages = [facts for facts in seen if isinstance(facts, dict) and facts.get("hops")]
        aged = [(at_ns, length_ns) for facts in passages for at_ns, length_ns in facts["hops"]]
        # A remark follows its skip, and the next operation may begin at the same time.
        waited = [(at_ns - 1, each.skipped_ns) for at_ns, each in remarks]
        hops = sorted(hop for hop in (*aged, *waited) if hop[1])
        self._aged_ns: list[int] = [at_ns for at_ns, _ in aged]
        self._hops_ns: list[int] = [at_ns for at_ns, _ in hops]
        self._sums_ns: list[int] = [0, *accumulate(length_ns for _, length_ns in hops)]

    def on_clocks_ns(self, time_ns: int) -> int:
        """Return how much time had passed by then on the clocks of the nodes."""
        return time_ns + self._sums_ns[bisect_left(self._hops_ns, time_ns)]

    def between_ns(self, begin_ns: int, end_ns: int) -> int:
        """Return how much time passed on those clocks."""
        return self.on_clocks_ns(end_ns) - self.on_clocks_ns(begin_ns)

    def is_much_later(self, time_ns: int) -> bool:
        """Whether a fault had let so much time pass by then that a login may have expired."""
        is_aged = bool(self._aged_ns) and time_ns > self._aged_ns[0]
        return is_aged or (self._has_long_outage and time_ns > MINUTE_NS)

    def is_too_old(self, born_ns: int, time_ns: int) -> bool:
        """Whether an object that was first used at `born_ns` may have expired by `time_ns`."""
        if self._stated_s is not None:
            return self.between_ns(born_ns, time_ns) >= self._stated_s * SECOND_NS
        # Even a young object: the calendar may reset it, as it does a quota.
        if self._aged_ns and born_ns <= self._aged_ns[-1] and time_ns > self._aged_ns[0]:
            return True
        # Final reads that take a few seconds make no object old.
        is_old = min(time_ns, self._final_ns) - born_ns > MINUTE_NS
        if self._has_long_waits:
            return is_old or self.between_ns(max(born_ns, self._final_ns), time_ns) > MINUTE_NS
        return is_old and self._has_long_outage


def first_late_calls(
    history: History, is_late: Callable[[int, Operation], bool]
) -> dict[str | None, int]:
    """Return, by object, the first call that may have met it after it had expired.

    `is_late` gets the time at which the object was first used. What is left of each object's
    history ends at a moment when none of its operations runs.
    """
    cuts: dict[str | None, int] = {}
    for key, operations in history.operations_by_key().items():
        born_ns = 0 if key is None else operations[0].invoke.time
        suspects = (one.call for one in operations if is_late(born_ns, one))
        if (cut := next(suspects, None)) is not None:
            for one in reversed(operations):
                if ended(one).index >= cut:
                    cut = min(cut, one.call)
            cuts[key] = cut
    return cuts

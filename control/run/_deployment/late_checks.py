"""Lets minutes pass in the simulator, and then repeats the final reads of marked methods.

A queue may deliver a job again long after its worker has died. But time alone also changes correct
services, whose data may expire. So the reads are first repeated outside the history. If an answer
has changed, new objects are created, which no fault has touched, and these grow as old as the
others. Only a read whose answer stays the same for those is repeated in the history.
"""

import math
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from labrys.checkers._promises.promise import Kind
from labrys.checkers.history import Operation
from labrys.checkers.op import Op
from labrys.checkers.text import counted
from labrys.control.report._wording.progress import Routine
from labrys.control.run._deployment.unrecorded import (
    Aside,
    Call,
    Unrecorded,
    again,
    last_reads,
    outcomes,
)
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.systems._roles.stack import Stack
from labrys.workloads import generator
from labrys.workloads._promises.workload import PromiseWorkload

_EVENTS_MAX: Final = 10_000
"""Without any sign of background work, the wait ends after about a CPU second."""
_CREATING_S: Final = 60.0


class LateChecks:
    """The second look at the objects of one run."""

    def __init__(
        self, scenario: Scenario, workload: PromiseWorkload, aside: Aside, unrecorded: Unrecorded
    ) -> None:
        self._scenario = scenario
        self._workload = workload
        self._promise = workload.promise
        self._aside = aside
        self._unrecorded = unrecorded

    def changed_reads(self, final: Iterable[Operation], wait_s: float, now_s: float) -> list[Op]:
        """Wait, and return the `final` reads whose answers have changed because of a fault."""
        before = last_reads(self._promise, final)
        waited_s = self._aside.idle(wait_s, math.inf if self._has_background() else _EVENTS_MAX)
        changed = self._changed(before)
        reads = counted(len(before), "final read")
        self._aside.say(Routine(f"{waited_s:.0f} s later, {len(changed)} of {reads} had changed"))
        if changed and self._scenario.system.keeps_data_s is None:
            changed = self._unexplained(changed, now_s + waited_s)
        return [again(one.invoke) for one in changed]

    def unchanged_keys(
        self, final: Iterable[Operation], keys: Collection[str | None]
    ) -> set[str | None]:
        """Return those `keys` that have `final` reads, all of which still give the same answers."""
        reads = last_reads(self._promise, final)
        before = {call: one for call, one in reads.items() if call.key in keys}
        return {call.key for call in before} - {one.key for one in self._changed(before)}

    def _has_background(self) -> bool:
        system = self._scenario.system
        has_workers = issubclass(system, Stack) and system.without_port
        return bool(has_workers or self._promise.of_kind(Kind.EVENTUALLY))

    def _changed(self, before: Mapping[Call, Operation]) -> list[Operation]:
        """Repeat these reads, and return those with another answer that a checker would judge."""
        exact = self._promise.model is not None
        after = self._unrecorded.ask(one.invoke for one in before.values())
        return [
            one
            for call, one in after.items()
            if self._promise.is_answer(one.completion)
            and outcomes(one)[exact] != outcomes(before[call])[exact]
        ]

    def _unexplained(self, changed: list[Operation], age_s: float) -> list[Operation]:
        """Return the reads that do not change for new objects within `age_s`."""
        options = self._scenario.options
        creating = generator.time_limit(_CREATING_S, self._workload.new_objects(options))
        before = last_reads(self._promise, self._unrecorded.perform(creating))
        self._aside.idle(age_s, math.inf)
        aged = {one.f for one in self._changed(before)}
        stable = {call.name for call in before} - aged

        def is_unexplained(read: Operation) -> bool:
            if read.key is not None:
                return read.f in stable
            # A read of the whole service also sees the old objects, whatever the new ones do.
            is_query = self._promise.methods[read.f].kind is Kind.QUERY
            return bool(stable) and not (aged or is_query)

        if names := sorted({one.f for one in changed if not is_unexplained(one)}):
            self._aside.say(
                f"the answers of {', '.join(names)} change with time, so this is not counted as a "
                "bug; if they must not, set keeps_data_s = math.inf in the system's class"
            )
        return [*filter(is_unexplained, changed)]

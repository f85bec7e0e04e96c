"""A time limit that waits for the faults that a test is still owed.

The nemesis does one thing at a time, so on a busy machine its steps are late. A late fault must
neither be dropped at the time limit, nor be undone before it can have had an effect. A fault that
had no chance of one is repeated at the end, where it cannot disturb the order of the others.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import msgspec

from labrys.checkers.op import NEMESIS, Op
from labrys.control.nemesis.events.events import is_in_first_start
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.timing.fault_plan import LANE, lane_of
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.nemesis.timing.schedule import Together
from labrys.workloads.generator import Generator, Pending, Step, assign, template
from labrys.workloads.generator.context import CLIENTS_MASK, NEMESIS_MASK, Context

_SETTLE_NS: Final = 2 * 10**9
"""After a slow step has ended, the next one is held back for at most this long."""
_RETRY_WAITS_NS: Final = (3 * 10**9, 6 * 10**9, 12 * 10**9)
"""How long the supervisor gets to restart a node before each further try."""


class Due(NamedTuple):
    """The start or the end of a fault."""

    at_ns: int
    is_start: bool
    kind: str


def listed_steps(faults: Iterable[PlannedFault]) -> list[Due]:
    """Return all steps of a list of faults."""
    return [
        Due(round(at_s * 1e9), is_start, fault.kind)
        for fault in faults
        if not is_in_first_start(fault.plan)
        for at_s, is_start in ((fault.at_s, True), (fault.until_s, False))
    ]


def first_steps(schedule: Generator) -> list[Due]:
    """Return the first start of each kind of fault in a drawn schedule."""
    kinds = schedule.schedules if isinstance(schedule, Together) else ()
    return [Due(each.begun_at(0).due, True, each.package.kind) for each in kinds]


@dataclass
class _Fault:
    start: Op
    package: FaultPackage
    hold_ns: int | None = None
    """None until it is undone for the first time."""
    is_active: bool = True
    """It stays active after an undo that has failed."""
    is_disturbed: bool = False
    """Whether another fault, or what that has left behind, may have been in its way."""
    is_aimless: bool = False
    """Whether it was aimed at the leader, and found none."""
    is_in_vain: bool = False
    """Whether it is known to have had no effect."""

    @property
    def stop(self) -> Op:
        lane = lane_of(self.start)
        return template(self.package.stop_f, {LANE: lane} if lane else None)


class Retries:
    """Repeats the faults that found their nodes dead.

    In a drawn schedule, it also repeats those that found no leader, or that another fault may have
    kept from having an effect.
    """

    def __init__(
        self, missed: Callable[[], Collection[int]], *, is_for_each: bool, is_drawn: bool = False
    ) -> None:
        """`missed` returns their ids. Unless it `is_for_each`, one effect per kind is enough."""
        self._missed = missed
        self._is_for_each = is_for_each
        self._is_drawn = is_drawn
        self._faults: dict[int, _Fault] = {}
        self._effective_kinds: set[str] = set()
        self._has_begun = False

    def see(self, package: FaultPackage, invoke: Op, completion: Op) -> None:
        """Take a step of the nemesis."""
        done = completion.value or {}
        if done.get("bit") and not (self._is_drawn and done.get("no_leader")):
            self._effective_kinds.add(package.kind)
        if "fault" in done and invoke.f == package.start_f:
            fault = _Fault(invoke, package, is_aimless=bool(done.get("no_leader")))
            fault.is_in_vain = done.get("bit") is False
            fault.is_disturbed = self._has_begun  # The cluster may need a longer wait.
            for other in self._active():
                fault.is_disturbed = other.is_disturbed = True
            self._faults[done["fault"]] = fault
        elif (known := self._faults.get(done.get("fault", -1))) is not None:
            known.hold_ns = known.hold_ns or invoke.time - known.start.time
            known.is_in_vain = not done.get("bit")
            for each in self._active():  # An undo also covers the earlier ones that have failed.
                if (each.package, lane_of(each.start)) == (package, lane_of(invoke)):
                    each.is_active = bool(completion.error)

    def script(self) -> Iterator[Op | int]:
        """Yield the ops of the nemesis, and the nanoseconds to wait between them."""
        if not self._owed():
            return
        self._has_begun = True
        yield from self._undos()
        for wait_ns in _RETRY_WAITS_NS:
            for number in self._owed():
                yield wait_ns
                if undos := self._undos():  # The cluster may only now be able to carry them out.
                    yield from undos
                    yield wait_ns
                fault = self._faults.pop(number)
                start = template(fault.start.f, fault.start.value)
                yield from (start, fault.hold_ns or 0, fault.stop)
        yield _SETTLE_NS

    @property
    def has_work(self) -> bool:
        """Whether a fault has to be repeated, as far as is known now."""
        return bool(self._owed())

    def _undos(self) -> list[Op]:
        """The supervisor restarts no node while a fault is active."""
        active = sorted(self._active(), key=lambda fault: fault.package.undo_order)
        return [*{(each.package, lane_of(each.start)): each.stop for each in active}.values()]

    def _active(self) -> list[_Fault]:
        return [fault for fault in self._faults.values() if fault.is_active]

    def _had_no_chance(self, fault: _Fault) -> bool:
        is_unlucky = fault.is_aimless or (fault.is_in_vain and fault.is_disturbed)
        return self._is_drawn and is_unlucky and not fault.package.is_optional

    def _owed(self) -> list[int]:
        dead = self._missed()
        missed = [n for n, fault in self._faults.items() if n in dead or self._had_no_chance(fault)]
        if self._is_for_each:
            return missed
        last = {self._faults[number].package.kind: number for number in missed}
        return [number for kind, number in last.items() if kind not in self._effective_kinds]


class Owed:
    """Follows the nemesis through one main phase, and decides when that phase is over."""

    def __init__(
        self,
        packages: Mapping[str, FaultPackage],
        steps: Sequence[Due],
        limit_ns: int,
        retries: Retries | None,
        *,
        keeps_gaps: bool,
    ) -> None:
        """`packages` are by the `f` of their ops.

        Past the time limit, a step gets at least half of its planned time. With `keeps_gaps`, that
        also holds before the limit.
        """
        self._packages = packages
        self._steps = deque(sorted(step for step in steps if step.at_ns < limit_ns))
        self._limit_ns = limit_ns
        self._retries = retries
        self._script = iter(()) if retries is None else retries.script()
        self._keeps_gaps = keeps_gaps
        self._ends_ns: int | None = None
        self._invoke: Op | None = None
        """The op of the nemesis that is in flight."""
        self._gap_ns = 0
        """The least time between that op and the next one."""
        self._rests_until_ns = 0
        self._is_retrying = False

    def op(self, child: Generator, ctx: Context) -> Step | None:
        """Return the next step of `child` or of a retry, or None if the phase is over."""
        if self._ends_ns is None:
            self._ends_ns = ctx.time + self._limit_ns
        if ctx.time < self._rests_until_ns:
            return _of_clients(child, ctx, self._rests_until_ns)
        if ctx.time < self._ends_ns:
            return _by(child.op(ctx), self._ends_ns)
        if any(step.is_start or self._keeps_gaps for step in self._steps):
            return child.op(ctx)
        if not ctx.free & NEMESIS_MASK:
            goes_on = (
                self._gap_ns or self._is_retrying or (self._retries and self._retries.has_work)
            )
            return _of_clients(child, ctx, ctx.time + _SETTLE_NS) if goes_on else None
        if (step := next(self._script, None)) is None:
            return None
        self._is_retrying = True
        self._steps.clear()
        if isinstance(step, Op):
            return assign(ctx, msgspec.structs.replace(step, process=NEMESIS)), child
        self._rests_until_ns = ctx.time + step
        return self.op(child, ctx)

    def see(self, event: Op) -> None:
        """Take an invocation or a completion of the nemesis."""
        if (package := self._packages.get(event.f)) is None:
            return
        if (invoke := self._invoke) is None:
            self._invoke, self._gap_ns = event, self._take_step(package, event)
            return
        self._invoke = None
        if gap_ns := self._gap_ns:
            self._rests_until_ns = max(invoke.time + gap_ns, event.time + min(gap_ns, _SETTLE_NS))
        if self._retries is not None:
            self._retries.see(package, invoke, event)

    def _take_step(self, package: FaultPackage, invoke: Op) -> int:
        """Cross off the step of an op, and return the least time until the next one."""
        assert self._ends_ns is not None, "the phase has begun"
        wanted = invoke.f == package.start_f, package.kind
        step = next((one for one in self._steps if (one.is_start, one.kind) == wanted), None)
        if step is None:
            return 0
        self._steps.remove(step)
        if not self._keeps_gaps and invoke.time < self._ends_ns:
            return 0
        next_ns = self._steps[0].at_ns if self._steps else self._limit_ns
        return max(0, next_ns - step.at_ns) // 2


class WithOwedFaults(Generator, frozen=True):
    """The ops of `child` until `owed` ends the phase. It has state, so no step may be discarded."""

    child: Generator
    owed: Owed
    then: Callable[[Generator], Generator] | None = None
    """Returns what follows, given the rest of `child`."""

    def op(self, ctx: Context) -> Step | None:
        if (step := self.owed.op(self.child, ctx)) is None:
            return None if self.then is None else self.then(self.child).op(ctx)
        op, child = step
        return op, self if child is self.child else WithOwedFaults(child, self.owed, self.then)

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.process == NEMESIS:
            self.owed.see(event)
        child = self.child.update(ctx, event)
        return self if child is self.child else WithOwedFaults(child, self.owed, self.then)


def _of_clients(child: Generator, ctx: Context, until_ns: int) -> Step | None:
    """Return the next step of `child` as if the nemesis were busy."""
    return _by(child.op(msgspec.structs.replace(ctx, free=ctx.free & CLIENTS_MASK)), until_ns)


def _by(step: Step | None, until_ns: int) -> Step | None:
    """Return a step that waits at most until this time."""
    if step is not None and type(step[0]) is Pending and step[0].until > until_ns:
        return Pending(until_ns), step[1]
    return step

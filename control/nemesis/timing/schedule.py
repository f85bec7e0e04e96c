"""Schedules faults in rounds, with quiet time between them, as generators.

A round has one fault of each kind that takes part, and quiet time after them. The faults start one
after the other within the first quarter of the round, overlap, and end together. If all started at
the same moment, only the first would find a leader as its target. Spread over the whole round, they
would leave no quiet time in which the cluster can recover.

If a round had many kinds of faults at once, no operation could succeed. So only some kinds take
part in each round, drawn so that all come up, in proportion to their weights.

Plans and times depend on the seed alone, never on what the cluster does.
"""

import math
import random
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

from labrys.checkers.op import NEMESIS, Op
from labrys.control.errors import UsageError
from labrys.control.nemesis.package import FaultPackage, Options
from labrys.workloads.generator import DONE, Generator, Pending, Step, assign, template
from labrys.workloads.generator.context import Context

JITTER: Final = 0.15
"""Each start and end is early or late by up to this part of the interval."""

STARTS_WITHIN: Final = 0.25
"""The part of a round in which all its faults start."""

ALL_AT_ONCE_MAX: Final = 4
"""Up to this number of kinds, all take part in every round by default."""


class Timetable(msgspec.Struct, frozen=True):
    """How often faults come and how long they last. Times are in seconds."""

    interval_s: float
    """How long a fault lasts."""
    quiet_s: float | None = None
    """Quiet time after a fault; None: as long as the fault. 0: the next fault starts as others
    end."""
    at_once: int | None = None
    """How many kinds of faults take part in a round; None: see `kinds_at_once`."""
    time_limit_s: float = 60.0
    rounds: int | None = None
    """With a number the times follow the cluster instead; see `timing.pace`."""
    pivots: str | None = None
    """The style of those rounds if they move the majority; see `timing.pivots`."""

    def round_s(self, interval_s: float | None) -> float:
        """Return the length of a round, for a kind that may have its own interval."""
        holds_s = self.interval_s if interval_s is None else interval_s
        return holds_s + (holds_s if self.quiet_s is None else self.quiet_s)

    def check(self, options: Mapping[str, Options]) -> None:
        """Raise UsageError if a fault would outlast its round, or a weight would have no effect."""
        if self.at_once is not None and self.at_once < 1:
            raise UsageError(f"--faults-at-once {self.at_once}: must be at least 1")
        if self.quiet_s is not None and not 0 <= self.quiet_s < math.inf:
            raise UsageError(f"--fault-quiet {self.quiet_s:g}: must be 0 or more seconds")
        for kind, given in options.items() if self.rounds is None else ():
            round_s = self.round_s(given.interval_s)
            if given.hold_s is not None and given.hold_s >= round_s:
                raise UsageError(
                    f"faults: {kind}: hold_s: {given.hold_s:g} s is longer than a round (fault "
                    f"and quiet time: {round_s:g} s); set a shorter hold_s or a longer "
                    "--fault-quiet"
                )
            if given.weight != 1 and self.kinds_at_once(len(options)) == len(options):
                raise UsageError(
                    f"faults: {kind}: weight: has no effect, because every round injects all fault "
                    f"kinds; set --faults-at-once below {len(options)}"
                )

    def kinds_at_once(self, kind_count: int) -> int:
        """Return how many of the kinds take part in a round.

        By default all, if there are few. Otherwise as many as it takes for each kind to come up
        within the time limit, three times if possible: a fault may find no suitable target.
        """
        if self.at_once is not None:
            return min(self.at_once, kind_count)
        if kind_count <= ALL_AT_ONCE_MAX:
            return kind_count
        rounds = max(1, int(self.time_limit_s / self.round_s(None)))
        once, thrice = -(-kind_count // rounds), -(-3 * kind_count // rounds)
        return min(kind_count, max(2, once, min(thrice, ALL_AT_ONCE_MAX)))


class Rounds:
    """Chooses the kinds of faults of each round, by weight.

    With equal weights no kind comes up twice before all came up once. Rounds are drawn on demand,
    always with the same result.
    """

    def __init__(self, weights: Mapping[str, int], at_once: int, seed: str) -> None:
        assert 1 <= at_once <= len(weights), f"{at_once} of {len(weights)} kinds at once"
        self._weights = weights
        self._at_once = at_once
        self._rng = random.Random(f"{seed}/rounds")
        self._rounds: dict[str, list[int]] = {kind: [] for kind in weights}
        self._due = {kind: self._rng.random() / weight for kind, weight in weights.items()}
        self._count = 0

    def of_turn(self, kind: str, turn: int) -> int:
        """Return the round of the fault number `turn` of a kind, both counted from 0."""
        rounds = self._rounds[kind]
        while len(rounds) <= turn:
            for chosen in sorted(self._due, key=self._due.__getitem__)[: self._at_once]:
                self._rounds[chosen].append(self._count)
                turns = len(self._rounds[chosen])
                self._due[chosen] = (turns + self._rng.random()) / self._weights[chosen]
            self._count += 1
        return rounds[turn]


class Schedule(Generator, frozen=True, kw_only=True):
    """The faults of one kind: one in each round in which it takes part.

    The first round begins after half an interval. `phase` delays the fault by a part of the round,
    from 0 to 1. If the nemesis was late, because it was busy with another fault, the next step
    waits until this one has lasted for half of its time.
    """

    package: FaultPackage
    rounds: Rounds
    seed: str
    round_ns: int
    hold_ns: int
    interval_ns: int
    phase: float = 0.0
    step: int = 0
    origin: int | None = None
    """When the first round begins for this kind, without jitter; None before the first call. All
    times are relative to it, so that jitter does not add up and kinds keep their phases."""
    due: int = 0
    """When the next step is due, once the schedule has `begun`. Cached: `op` is called very
    often."""

    def begun(self, ctx: Context) -> "Schedule":
        """Return the schedule with its origin set, to now if it had none."""
        return self.begun_at(ctx.time) if self.origin is None else self

    def begun_at(self, time_ns: int) -> "Schedule":
        wait_ns = self.interval_ns // 2 + round(self.phase * self.round_ns)
        return msgspec.structs.replace(self, origin=time_ns + wait_ns)._at(self.step, 0)

    def op(self, ctx: Context) -> "tuple[Op | Pending, Schedule]":
        """Return the next op when it is due. Never ends: wrap it in a time limit."""
        if self.origin is None:
            return self.begun(ctx).op(ctx)
        if ctx.time < self.due:
            return Pending(self.due), self
        op = assign(ctx, self._next())
        if isinstance(op, Pending):
            return op, self
        return op, self._at(self.step + 1, ctx.time + self._length_ns() // 2)

    def _at(self, step: int, not_before: int) -> "Schedule":
        assert self.origin is not None, "not begun"
        there = msgspec.structs.replace(self, step=step)
        due = max(not_before, self.origin + there._offset_ns())
        return msgspec.structs.replace(there, due=due)

    def _next(self) -> Op:
        turn, is_stop = divmod(self.step, 2)
        if is_stop:
            op = template(self.package.stop_f)
        else:
            op = template(self.package.start_f, self.package.scheduled_plan(turn, self.seed))
        return msgspec.structs.replace(op, process=NEMESIS)

    def _length_ns(self) -> int:
        """Return how long the fault, or the quiet time, that begins at this step lasts."""
        return self.round_ns - self.hold_ns if self.step % 2 else self.hold_ns

    def _offset_ns(self) -> int:
        """Return when this step is due, relative to the origin."""
        turn, is_stop = divmod(self.step, 2)
        rng = random.Random(f"{self.seed}/jitter/{self.step}")
        # Jitter must not cancel out a short fault.
        jitter_ns = min(self.interval_ns, self.hold_ns) * rng.uniform(-JITTER, JITTER)
        number = self.rounds.of_turn(self.package.kind, turn)
        return number * self.round_ns + is_stop * self.hold_ns + round(jitter_ns)


class Together(Generator, frozen=True, kw_only=True):
    """Merges several schedules in order of time, even when the nemesis falls behind.

    Out of order, a fault could start before an earlier one has been undone.
    """

    schedules: tuple[Schedule, ...]
    due: int = 0
    """When the first of them is due. Cached: `op` is called very often."""

    def op(self, ctx: Context) -> Step:
        """Return the op that is due first, when it is due."""
        if self.schedules[0].origin is None:
            return self._of([each.begun(ctx) for each in self.schedules]).op(ctx)
        if ctx.time < self.due:
            return Pending(self.due), self
        schedules = list(self.schedules)
        place = min(range(len(schedules)), key=lambda place: schedules[place].due)
        op, schedules[place] = schedules[place].op(ctx)
        if isinstance(op, Pending):
            return op, self
        return op, self._of(schedules)

    def _of(self, schedules: Sequence[Schedule]) -> "Together":
        due = min(each.due for each in schedules)
        return Together(schedules=tuple(schedules), due=due)


def compose(packages: Sequence[FaultPackage], timetable: Timetable, seed: str) -> Generator:
    """Return the endless schedule of all packages."""
    if not packages:
        return DONE
    weights = {package.kind: package.weight for package in packages}
    rounds = Rounds(weights, timetable.kinds_at_once(len(weights)), seed)
    last = max(1, len(packages) - 1)
    return Together(
        schedules=tuple(
            schedule_of(package, timetable, rounds, seed, phase=STARTS_WITHIN * place / last)
            for place, package in enumerate(
                sorted(packages, key=lambda package: package.strike_order)
            )
        )
    )


def schedule_of(
    package: FaultPackage, timetable: Timetable, rounds: Rounds, seed: str, *, phase: float = 0.0
) -> Schedule:
    """Return the schedule of one kind of fault."""
    interval_s = package.interval_s or timetable.interval_s
    hold_s = package.holds * interval_s if package.hold_s is None else package.hold_s
    return Schedule(
        package=package,
        rounds=rounds,
        seed=f"{seed}/{package.kind}",
        round_ns=round(timetable.round_s(package.interval_s) * 1e9),
        hold_ns=round(hold_s * 1e9),
        interval_ns=round(interval_s * 1e9),
        phase=phase,
    )

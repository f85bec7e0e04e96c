"""Schedules faults by what the cluster does, for runs that are short and still full of them.

A fixed timetable (see `schedule`) is too fast for a store whose elections take seconds, so that
nothing is ever written, and wastes its time on one that needs milliseconds. Here a round is one
fault and then a few acknowledged writes, which give the next fault something to lose. Some faults
are undone after a moment; the others last until those writes have come, and may stay while the next
fault strikes. If the writes do not come, everything is undone.

All times are multiples of the election time. At first that is the time from the start of the nodes
to the first write. It is measured whenever writes stay away during a fault, and then come back.

Nothing but the seed and the history decides. So a simulated run repeats exactly, also from the list
of its faults.
"""

import random
from collections import Counter, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.run.stats import OK_MIN
from labrys.control.nemesis._events import PLAN_FIELDS
from labrys.control.nemesis._progress import Progress
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.schedule import Rounds, Timetable
from labrys.control.nemesis.targets import LEADER
from labrys.workloads.generator import MARKS, NEVER, Generator, Pending, Step, assign, template
from labrys.workloads.generator.context import Context

_SECOND_NS: Final = 1_000_000_000
_WRITES: Final = (1, 2, 4, 8)
"""How many acknowledged writes end a round."""
_AT_ONCE: Final = 2
"""How many faults may be in force together, unless the timetable says."""
_BRIEF: Final = 0.5
"""How often a fault that stops processes is undone without waiting for writes."""
_AT_LEADER: Final = 0.7
"""How often a fault is aimed at the leader if it can be, besides its turn for that."""
_KEPT: Final = 0.85
"""How often the faults in force stay for the next round."""
_HOLD: Final = (0.0, 0.7)
"""In election times: how long a fault lasts at least, and two together that stop the writes."""
_PAUSE: Final = (0.0, 0.1)
"""In election times: from the end of a round to the next fault."""
_PATIENCE: Final = 3
"""In election times: how long a write is awaited during a fault."""
_ELECTION_MIN_NS: Final = _SECOND_NS // 10
_ELECTIONS_KEPT: Final = 3
"""The longest of the last so many counts."""
_LONG_WAIT_NS: Final = 10 * _SECOND_NS
"""How long a write is awaited without a fault; also for the first failover, since a cluster may
start much faster than it elects."""
_DRAWS: Final = 8
"""Among so many plans of a kind, each group of its targets comes up, and each event."""
_EXTRA_ROUNDS: Final = 4
"""How many more rounds a kind of fault gets, if it has not shown all that was asked for."""
_OUTAGE: Final = 6
"""After so many operations in a row without an answer, only `_LOOKS` begin per election time."""
_LOOKS: Final = 10
_STOPPING: Final = frozenset({"kill", "power", "pause", "freeze"})
"""The kinds of faults whose targets do nothing at all."""

_Steps = Iterator[Op | Pending]


class Script:
    """The rounds of one run, step by step; see `InRounds`."""

    def __init__(
        self, packages: Sequence[FaultPackage], timetable: Timetable, seed: str, progress: Progress
    ) -> None:
        self._packages = {package.kind: package for package in packages}
        self._timetable = timetable
        self._seed = seed
        self._progress = progress
        self._rng = random.Random(f"{seed}/script")
        self._now_ns = 0
        self._completion: Op | None = None
        """Of the last op of the nemesis."""
        self._in_force: list[FaultPackage] = []
        self._turns: Counter[str] = Counter()
        self._seen: set[tuple[str, str | None]] = set()
        """Kinds of faults with an event that came, or with None if they took effect."""
        self._elections_ns: deque[int] = deque(maxlen=_ELECTIONS_KEPT)
        self._awaits_failover = True
        self._steps = self._all_steps()

    def next(self, now_ns: int) -> Op | Pending | None:
        """Return what the nemesis does now; None after the last round."""
        self._now_ns = now_ns
        return next(self._steps, None)

    def clients_due_ns(self) -> int:
        """Return when the next operation may begin. While nothing is answered they only look for
        the end of that: refusals cost as much as answers, and show nothing."""
        progress = self._progress
        if progress.unanswered < _OUTAGE:
            return 0
        outage_ns = progress.begun_ns - progress.answered_ns
        return progress.begun_ns + min(max(self._election_ns, outage_ns) // _LOOKS, _SECOND_NS)

    def see(self, op: Op) -> None:
        """Take the next op of the history."""
        if op.is_client:
            self._progress.see(op)
        elif op.f not in MARKS:
            self._completion = op

    def _all_steps(self) -> _Steps:
        progress = self._progress
        yield from self._await(lambda: bool(progress.writes), _LONG_WAIT_NS)
        first_ns = progress.writes[0] if progress.writes else self._now_ns
        self._elections_ns.append(first_ns - progress.started_ns)
        # How nodes answer without a fault tells a follower from a broken node; see `AfterHeal`.
        yield from self._await(lambda: progress.ended >= OK_MIN, _LONG_WAIT_NS)
        for package in self._kinds():
            yield from self._round(package)
        yield from self._undo(self._in_force)
        yield from self._await_writes(self._rng.choice(_WRITES), self._long_wait_ns)
        yield from self._await(self._has_evidence, self._long_wait_ns)

    def _kinds(self) -> Iterator[FaultPackage]:
        """Yield the kind of fault of each round."""
        if not self._packages:
            return
        weights = {kind: package.weight for kind, package in self._packages.items()}
        rounds = Rounds(weights, 1, self._seed)
        for number in range(self._timetable.rounds or 0):
            kind = next(k for k in weights if rounds.of_turn(k, self._turns[k]) == number)
            yield self._packages[kind]
        for kind in list(weights) * _EXTRA_ROUNDS:
            if not self._has_shown(self._packages[kind]):
                yield self._packages[kind]

    def _round(self, package: FaultPackage) -> _Steps:
        rng, progress = self._rng, self._progress
        owed = rng.choice(_WRITES)
        yield from self._strike(package)
        began_ns = self._now_ns
        is_failover = self._in_force == [package] and _loses_minority(package, self._done)
        if (brief_ns := self._brief_ns(package)) is not None:
            is_failover = False
            yield from self._sleep(brief_ns)
            yield from self._undo([package])
        elif len(self._in_force) > 1:
            yield from self._await_writes(1, self._span_ns(_HOLD))
            if not progress.writes:
                yield from self._undo(self._in_force[:-1])
        is_patient = not self._in_force or (is_failover and self._awaits_failover)
        yield from self._await_writes(owed, self._long_wait_ns if is_patient else self._patience_ns)
        if is_failover:
            self._note_failover(began_ns, was_leader=self._done.get("targets") == LEADER)
        if len(progress.writes) < owed and self._in_force:
            yield from self._undo(self._in_force)
            yield from self._await_writes(owed, self._long_wait_ns)
        elif self._in_force:
            yield from self._sleep(began_ns + self._span_ns(_HOLD) - self._now_ns)
            if rng.random() >= _KEPT:
                yield from self._undo(self._in_force)
        yield from self._sleep(self._span_ns(_PAUSE))

    def _plan(self, package: FaultPackage) -> dict[str, Any]:
        """Return the next plan of a kind, or one at the leader. Either way events take turns."""
        seed, turn = f"{self._seed}/{package.kind}", self._turns[package.kind]
        plan = package.plan(turn, seed)
        if self._rng.random() >= _AT_LEADER:
            return plan
        drawn = (package.plan(number, f"{seed}/{turn}") for number in range(_DRAWS))
        aimed = next((each for each in drawn if each.get("targets") == LEADER), plan)
        event = {name: plan[name] for name in PLAN_FIELDS if name in plan}
        return {name: value for name, value in aimed.items() if name not in PLAN_FIELDS} | event

    def _brief_ns(self, package: FaultPackage) -> int | None:
        """Return how long the fault that has just struck lasts, unless it waits for writes."""
        if (own_s := package.hold_s or package.interval_s) is not None:
            return round(own_s * _SECOND_NS)
        if package.kind not in _STOPPING:
            return None
        if _loses_minority(package, self._done) and self._rng.random() >= _BRIEF:
            return None
        return self._span_ns(_HOLD)

    def _note_failover(self, began_ns: int, *, was_leader: bool) -> None:
        """Learn from how long writes stayed away after the cluster lost a minority."""
        if not self._progress.writes:
            self._awaits_failover = False  # perhaps it never fails over
            return
        taken_ns = self._progress.writes[0] - began_ns
        if was_leader or taken_ns > self._election_ns:
            self._elections_ns.append(taken_ns)

    # ---- steps ----

    def _strike(self, package: FaultPackage) -> _Steps:
        """Apply the next fault of a kind, in place of its last one and of those too many."""
        others = [each for each in reversed(self._in_force) if each is not package]
        kept = others[: (self._timetable.at_once or _AT_ONCE) - 1]
        yield from self._undo([each for each in self._in_force if each not in kept])
        plan = self._plan(package)
        self._turns[package.kind] += 1
        self._in_force.append(package)
        yield from self._do(package, template(package.start_f, plan))

    def _undo(self, packages: Sequence[FaultPackage]) -> _Steps:
        for package in tuple(packages):
            self._in_force.remove(package)
            yield from self._do(package, template(package.stop_f))

    def _do(self, package: FaultPackage, op: Op) -> _Steps:
        yield msgspec.structs.replace(op, process=NEMESIS)
        self._progress.mark()
        if self._done.get("bit") and not self._done.get("no_leader"):
            self._seen.add((package.kind, None))
        if self._done.get("has_event"):
            self._seen.add((package.kind, self._done["at"]))

    def _await_writes(self, count: int, patience_ns: int) -> _Steps:
        """Wait for so many writes since the last op of the nemesis, for each at most so long."""
        progress = self._progress
        while (had := len(progress.writes)) < count:
            yield from self._await(lambda: len(progress.writes) > had, patience_ns)
            if len(progress.writes) == had:
                return

    def _await(self, has_come: Callable[[], bool], patience_ns: int) -> _Steps:
        until_ns = self._now_ns + patience_ns
        while self._now_ns < until_ns and not has_come():
            yield Pending(until_ns)

    def _sleep(self, length_ns: int) -> _Steps:
        return self._await(lambda: False, length_ns)

    # ---- what is known ----

    @property
    def _done(self) -> Mapping[str, Any]:
        """What the nemesis did last."""
        return (self._completion and self._completion.value) or {}

    @property
    def _election_ns(self) -> int:
        return max(_ELECTION_MIN_NS, *self._elections_ns)

    @property
    def _patience_ns(self) -> int:
        return _PATIENCE * self._election_ns

    @property
    def _long_wait_ns(self) -> int:
        return max(_LONG_WAIT_NS, self._patience_ns)

    def _span_ns(self, elections: tuple[float, float]) -> int:
        return round(self._election_ns * self._rng.uniform(*elections))

    def _has_shown(self, package: FaultPackage) -> bool:
        """Whether a kind has taken effect, and has fallen at each event that was asked for."""
        plans = (package.plan(turn, self._seed) for turn in range(_DRAWS))
        events = {plan.get("at") for plan in plans if not plan.get("optional")}
        return all((package.kind, event) in self._seen for event in {None, *events})

    def _has_evidence(self) -> bool:
        """Whether enough has succeeded for a verdict; see `Stats`."""
        return self._progress.oks >= OK_MIN and all(self._progress.is_answered.values())


class InRounds(Generator, frozen=True):
    """The ops of `clients` and the faults of `script`, until its last round is over.

    Unlike other generators it can be played only once, for the script changes.
    """

    clients: Generator
    script: Script
    keeps_rate: bool = False
    """Whether clients never slow down, because the length of outages is judged."""

    def op(self, ctx: Context) -> Step | None:
        """Return the next op of the nemesis if one is due, otherwise one of a client."""
        until = NEVER
        if ctx.free & ctx.bit_of(NEMESIS):
            fault = self.script.next(ctx.time)
            if fault is None:
                return None
            if type(fault) is not Pending:
                return assign(ctx, fault), self
            until = fault.until
        if not self.keeps_rate and ctx.time < (due_ns := self.script.clients_due_ns()):
            return Pending(min(until, due_ns)), self
        op, clients = self.clients.op(ctx) or (Pending(), self.clients)
        if type(op) is Pending:
            op = Pending(min(until, op.until))
        return op, InRounds(clients, self.script, self.keeps_rate)

    def update(self, ctx: Context, event: Op) -> Generator:
        """Show the op to both."""
        self.script.see(event)
        return InRounds(self.clients.update(ctx, event), self.script, self.keeps_rate)


def _loses_minority(package: FaultPackage, done: Mapping[str, Any]) -> bool:
    """Whether a fault takes some nodes away altogether, and leaves a majority."""
    is_loss = package.kind in _STOPPING or done.get("shape") == "isolate-leader"
    return is_loss and 0 < 2 * len(done.get("nodes", ())) < len(package.env.nodes)

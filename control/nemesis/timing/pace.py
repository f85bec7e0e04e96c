"""Times faults by what the cluster does, for runs that are short and still full of them.

A fixed timetable (see `schedule`) is too fast for a store whose elections take seconds, so that
nothing is ever written, and wastes its time on one that needs milliseconds. Here faults wait for
acknowledged writes, and all times are multiples of the election time. At first that is the time
from the start of the nodes to the first write, up to a few seconds. It is measured whenever writes
stay away during a fault, and then come back.

Which faults come is up to a script: `rounds`, `pivots` or `application`. Nothing but the seed and
the history decides. So a simulated run repeats exactly, also from the list of its faults.
"""

import math
import random
import statistics
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.history import DEAD, PHASE
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.stats import OK_MIN
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.timing.progress import ASKED_MIN, Progress
from labrys.workloads.generator import (
    MARKS,
    NEVER,
    Generator,
    Pending,
    Step,
    assign,
    mark,
    template,
)
from labrys.workloads.generator.context import Context, mask_of
from labrys.workloads.promises.steering import Steering

SECOND_NS: Final = 1_000_000_000
_PATIENCE: Final = 3
"""In election times: how long a write is awaited during a fault."""
_ELECTION_MIN_NS: Final = SECOND_NS // 10
_START_MAX_NS: Final = 3 * SECOND_NS
"""A first start that takes longer does more than elect a leader."""
_ELECTIONS_KEPT: Final = 3
"""The longest of the last so many counts."""
_LONG_WAIT_NS: Final = 10 * SECOND_NS
"""How long a write is awaited without a fault; also for the first failover, since a cluster may
start much faster than it elects."""
_STEP_NS: Final = 1000
"""Between two steps; clients begin halfway. Lists keep the order of all that only by its times."""
_DRAWS: Final = 8
"""Among so many plans of a kind, each of its events comes up."""
_OUTAGE: Final = 4
"""After so many operations in a row without an answer, only `_LOOKS` begin per election time."""
_LOOKS: Final = 5
_LULL_RATE: Final = 1.0
_FLAT_OUT_RATE: Final = 200.0
"""With `--rate max`, scripts size their bursts and waits as if for this rate."""
_SILENCE_NS: Final = _LONG_WAIT_NS // 2
"""Once writes have failed for this long without a fault, the next fault waits for an answer."""

Steps = Iterator[Op | Pending]
"""What the nemesis does next, or until when it has nothing to do."""


class Pace:
    """What is known of the cluster, and the steps that scripts are made of."""

    def __init__(
        self,
        progress: Progress,
        rng: random.Random,
        rate: float,
        *,
        keeps_rate: bool = False,
        steering: Steering | None = None,
    ) -> None:
        """`rate`: how many operations begin in a second, while they are worth it; always with
        `keeps_rate`, which is for runs in which the length of outages is judged. An infinite rate
        is always kept."""
        self.progress = progress
        self.rng = rng
        self._is_flat_out = math.isinf(rate)
        self.rate = _FLAT_OUT_RATE if self._is_flat_out else rate
        self.keeps_rate = keeps_rate or self._is_flat_out
        self.steering = steering or Steering()
        self.now_ns = 0
        self.in_force: list[FaultPackage] = []
        self.awaits_failover = True
        """Until the cluster has once stayed silent without a minority of its nodes."""
        self.writes_max: int | None = None
        """Clients slow down when so many writes have succeeded since the last op of the nemesis."""
        self.rate_max = math.inf
        """Clients slow down to this rate, unless they have to keep theirs."""
        self.is_lull: Callable[[], bool] = lambda: False
        """Whether the nemesis only waits for a node, so that a few operations are enough."""
        self.burst = 0
        """The number of operations to start at once."""
        self.volley = 1
        """The number of operations that begin together whenever one is due."""
        self.clients_max: int | None = None
        """Only this many clients get operations, unless the workload needs the others."""
        self.is_dead = False
        """Whether the cluster was given up, which ends the rounds."""
        self.faults = 0
        """How many faults have been applied."""
        self._gap = 0.0
        """From the last operation to the next, as a multiple of the mean time between them."""
        self._completion: Op | None = None
        """Of the last op of the nemesis."""
        self._seen: set[tuple[str, str | None]] = set()
        """Kinds of faults with an event that came, or with None if they took effect."""
        self._owed: dict[str, set[str | None]] = {}
        """By kind: what it has to show, in the same form."""
        self._elections_ns: deque[int] = deque(maxlen=_ELECTIONS_KEPT)
        self._start_ns = 0
        """From the start of the nodes to the first write."""

    def see(self, op: Op) -> None:
        """Take the next op of the history."""
        if op.is_client:
            self.progress.see(op)
            if op.type is OpType.INVOKE:
                volley = 1 if self.keeps_rate or self.is_lull() else self.volley
                self.burst = (self.burst or volley) - 1
                self._gap = self.rng.random() * 2
        elif op.f not in MARKS:
            self._completion = op

    def clients_due_ns(self) -> int:
        """Return when the next operation may begin.

        While nothing is answered, clients only look for the end of that: refusals cost as much as
        answers, and show nothing. But a stall is proved only while they keep asking.
        """
        progress = self.progress
        watched_ns = max(progress.suspicious_ns, progress.begun_ns + SECOND_NS // ASKED_MIN)
        step_ns = self._completion.time + _STEP_NS // 2 if self._completion else 0
        return max(min(self._paced_ns(), watched_ns), step_ns)

    def _paced_ns(self) -> int:
        progress = self.progress
        rate_max = min(self.rate_max, _LULL_RATE) if self.is_lull() else self.rate_max
        rate = self.rate if self.keeps_rate else min(self.rate, rate_max)
        if not (rate or self.burst):
            return NEVER
        gap_ns = 0 if self.burst or self._is_flat_out else int(self._gap * SECOND_NS / rate)
        has_enough = self.writes_max is not None and len(progress.writes) >= self.writes_max
        may_slow_down = not (self.burst or self.keeps_rate)
        if may_slow_down and (has_enough or progress.unanswered >= _OUTAGE):
            outage_ns = progress.begun_ns - progress.answered_ns
            gap_ns = max(gap_ns, min(max(self.election_ns, outage_ns) // _LOOKS, SECOND_NS))
        return progress.begun_ns + gap_ns

    # ---- steps ----

    def begin(self, patience_ns: int = _LONG_WAIT_NS) -> Steps:
        """Wait until the cluster has shown how it works without a fault."""
        progress = self.progress
        yield from self.wait(lambda: bool(progress.writes), patience_ns)
        yield from self.await_life()
        first_ns = progress.writes[0] if progress.writes else self.now_ns
        self._start_ns = first_ns - progress.started_ns
        self._elections_ns.append(min(self._start_ns, _START_MAX_NS))
        # How nodes answer without a fault tells a follower from a broken node; see `AfterHeal`.
        yield from self.wait(lambda: progress.ended >= OK_MIN, patience_ns)
        if not progress.has_one_node:
            yield from self.wait(lambda: len(progress.asked) > 1, self.election_ns)

    def end(self, writes: int) -> Steps:
        """Undo all faults; wait for so many writes, and for enough to give a verdict."""
        self.writes_max = None
        yield from self.undo(self.in_force)
        yield from self.await_writes(writes, self.long_wait_ns)
        yield from self.wait(self._has_evidence, self.long_wait_ns)

    def strike(self, package: FaultPackage, plan: Mapping[str, Any]) -> Steps:
        """Apply a fault, in place of the last one of its kind."""
        yield from self.await_life()
        yield from self.undo([package]) if package in self.in_force else self.sleep(_STEP_NS)
        self.in_force.append(package)
        self.faults += 1
        yield from self._do(package, template(package.start_f, plan))

    def undo(self, packages: Sequence[FaultPackage]) -> Steps:
        """Undo those of these kinds that are in force."""
        for package in [each for each in packages if each in self.in_force]:
            yield from self.sleep(_STEP_NS)
            self.in_force.remove(package)
            yield from self._do(package, template(package.stop_f))

    def await_writes(self, count: int, patience_ns: int) -> Steps:
        """Wait for so many writes since the last op of the nemesis, for each at most so long."""
        progress = self.progress
        while (had := len(progress.writes)) < count:
            yield from self.wait(lambda: len(progress.writes) > had, patience_ns)
            if len(progress.writes) == had:
                return

    def wait(self, has_come: Callable[[], bool], patience_ns: int) -> Steps:
        """Wait for something, at most so long."""
        until_ns = self.now_ns + patience_ns
        while self.now_ns < until_ns and not has_come():
            yield Pending(until_ns)

    def sleep(self, length_ns: int) -> Steps:
        """Do nothing for so long."""
        return self.wait(lambda: False, length_ns)

    def await_life(self) -> Steps:
        """Give a cluster that fails without a fault all the time that it may need, or give it up.

        Further faults would show nothing, and would keep a slow cluster from ever recovering.
        """
        progress = self.progress
        since_ns = progress.failing_since_ns
        is_silent = progress.failed_writes and self.now_ns - since_ns >= _SILENCE_NS
        if progress.dead_after_s is None or self.in_force or not is_silent:
            return
        until_ns = since_ns + round(progress.dead_after_s * SECOND_NS)
        rate_max, self.rate_max = self.rate_max, self.rate_max or _LULL_RATE
        yield from self.wait(lambda: not progress.failed_writes, until_ns - self.now_ns)
        self.rate_max = rate_max
        if progress.failed_writes >= OK_MIN:
            self.is_dead = True
            yield mark(PHASE, DEAD)

    def _do(self, package: FaultPackage, op: Op) -> Steps:
        yield msgspec.structs.replace(op, process=NEMESIS)
        self.progress.mark()
        if self.done.get("bit") and not self.done.get("no_leader"):
            self._seen.add((package.kind, None))
        if self.done.get("has_event"):
            self._seen.add((package.kind, self.done["at"]))

    # ---- what is known ----

    @property
    def done(self) -> Mapping[str, Any]:
        """What the nemesis did last."""
        return (self._completion and self._completion.value) or {}

    @property
    def election_ns(self) -> int:
        """How long an election takes."""
        return max([_ELECTION_MIN_NS, *self._elections_ns])

    @property
    def usual_election_ns(self) -> int:
        """How long it takes if nothing gets in its way."""
        return max(_ELECTION_MIN_NS, statistics.median_high(self._elections_ns))

    @property
    def patience_ns(self) -> int:
        """How long a write is awaited during a fault."""
        return _PATIENCE * self.election_ns

    @property
    def long_wait_ns(self) -> int:
        """How long it is awaited without one."""
        return max(_LONG_WAIT_NS, self.patience_ns, _PATIENCE * self._start_ns)

    def span_ns(self, elections: tuple[float, float]) -> int:
        """Draw a time between so many election times."""
        return round(self.election_ns * self.rng.uniform(*elections))

    def note_failover(self, began_ns: int, *, was_leader: bool) -> None:
        """Learn from how long writes stayed away after the cluster lost a minority."""
        if not self.progress.writes:
            self.awaits_failover = False  # perhaps it never fails over
            return
        taken_ns = self.progress.writes[0] - began_ns
        if was_leader or taken_ns > self.election_ns:
            self._elections_ns.append(taken_ns)

    def has_shown(self, package: FaultPackage) -> bool:
        """Whether a kind has taken effect, and has fallen at each event that was asked for."""
        if (kind := package.kind) not in self._owed:
            plans = (package.plan(n, "") for n in range(_DRAWS) if fault_kind(kind).can_wait)
            self._owed[kind] = {None, *(one.get("at") for one in plans if not one.get("optional"))}
        return all((kind, event) in self._seen for event in self._owed[kind])

    def _has_evidence(self) -> bool:
        """Whether enough has succeeded for a verdict; see `Stats`."""
        return self.progress.oks >= OK_MIN and all(self.progress.is_answered.values())


class InRounds(Generator, frozen=True):
    """The ops of `clients` and the faults of `script`, until its last round is over.

    Unlike other generators it can be played only once, for the script changes.
    """

    clients: Generator
    pace: Pace
    script: Steps

    def op(self, ctx: Context) -> Step | None:
        """Return the next op of the nemesis if one is due, otherwise one of a client."""
        if self.pace.is_dead:
            return None
        until = NEVER
        if ctx.free & ctx.bit_of(NEMESIS):
            self.pace.now_ns = ctx.time
            fault = next(self.script, None)
            if fault is None:
                return None
            if type(fault) is not Pending:
                return assign(ctx, fault), self
            until = fault.until
        if ctx.time < (due_ns := self.pace.clients_due_ns()):
            return Pending(min(until, due_ns)), self
        op, clients = self._client_op(ctx)
        if type(op) is Pending:
            op = Pending(min(until, op.until))
        return op, InRounds(clients, self.pace, self.script)

    def _client_op(self, ctx: Context) -> Step:
        clients, count = self.clients, self.pace.clients_max
        if count is not None and count < ctx.clients:
            few = msgspec.structs.replace(ctx, free=ctx.free & mask_of(range(count)))
            op, clients = clients.op(few) or (Pending(), clients)
            if type(op) is not Pending or op.until != NEVER or self.pace.progress.in_flight:
                return op, clients
        return clients.op(ctx) or (Pending(), clients)

    def update(self, ctx: Context, event: Op) -> Generator:
        """Show the op to both."""
        self.pace.see(event)
        return InRounds(self.clients.update(ctx, event), self.pace, self.script)

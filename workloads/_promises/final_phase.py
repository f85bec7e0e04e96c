"""The calls after the recovery, in four stages.

1. Every `@eventually` of every object is tried until it holds.
2. Every query and invariant of every object is called.
3. A new object is created, and a few old ones get each operation once more. That shows whether the
   service still takes writes; it comes after the reads, so that it cannot hide a loss.
4. These objects are checked again.

A call without an answer is repeated. A condition is given up once it has failed for
`eventually_within_s` in which no other condition came to hold, so a service that is working off a
backlog is not accused. See `control.run._deployment.final_reads` for what follows these stages.
"""

import heapq
import itertools
from collections import deque
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.checkers._promises.promise import WRITES, Kind, Promise
from labrys.checkers.history import RETURNED
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import _BAD_COMPLETION, _is_mistake, error_code
from labrys.workloads._promises.known import Known
from labrys.workloads._promises.marks import Mark, of_kind
from labrys.workloads.generator import PENDING, Pending, assign, template
from labrys.workloads.generator.context import Context

_FIRST_PAUSE_NS: Final = 200_000_000
_PAUSE_MAX_NS: Final = 3_200_000_000
TRIES_PER_WAIT: Final = 8
"""A long wait for a condition allows longer pauses, up to this part of it."""
_DOUBLINGS_MAX: Final = 20
_MISTAKES_MAX: Final = 3
"""A call is not repeated more often if the client itself fails."""
_REWRITTEN_MAX: Final = 3
"""The number of newest objects that are written again, and also of those with unknown outcomes."""
_PEERS_MAX: Final = 8
_READS: Final = (Kind.QUERY, Kind.INVARIANT)


class _Call(NamedTuple):
    mark: Mark
    target: Known
    arguments: dict[str, Any] | None
    """None: they are drawn for each try."""
    tries: int = 0
    failed_ns: int | None = None
    """When it was first found not to hold, if it is a condition."""


class FinalPhase:
    """A `Planner`."""

    _KEY_PREFIX = "final"

    def __init__(
        self,
        promise: Promise,
        marks: Mapping[str, Mark],
        eventually_within_s: float,
        recorded: Iterable[Op],
        first_number: int,
    ) -> None:
        """The values of `unique` count up from `first_number`."""
        self._promise = promise
        self._marks = marks
        self._within_ns = round(eventually_within_s * 1e9)
        self._numbers = itertools.count(first_number)
        self._whole = Known(None, self._peers)
        self._objects: dict[str | None, Known] = {}
        self._hurt: deque[str | None] = deque(maxlen=_REWRITTEN_MAX)
        """The last objects with an unknown outcome: a fault may have left their locks held."""
        self._new_keys = (f"{self._KEY_PREFIX}{number}" for number in itertools.count())
        self._stages: Iterator[list[_Call]] | None = None
        self._deadline_ns = 0
        self._ready: deque[_Call] = deque()
        self._paused: list[tuple[int, int, _Call]] = []
        self._turns = itertools.count()
        self._busy: dict[int | str, tuple[_Call, int]] = {}
        """By process: its call, and when it began."""
        self._overdue: list[_Call] = []
        """The conditions that failed after the deadline."""
        for op in recorded:
            if op.is_client and op.f in marks and op.type in (OpType.OK, OpType.INFO):
                self._learn(op)

    def next(self, ctx: Context) -> Op | Pending | None:
        """See `Planner`."""
        if self._stages is None:
            self._stages, self._deadline_ns = self._in_stages(ctx), ctx.time + self._within_ns
        while self._paused and self._paused[0][0] <= ctx.time:
            self._ready.append(heapq.heappop(self._paused)[-1])
        while not (self._ready or self._busy or self._paused):
            if (stage := next(self._stages, None)) is None:
                return None
            self._ready += stage
        if not self._ready:
            return Pending(self._paused[0][0]) if self._paused else PENDING
        call = self._ready[0]
        if call.mark.method.kind is Kind.CREATES:  # an earlier try may have created its object
            call = call._replace(target=Known(next(self._new_keys)))
        arguments = call.arguments
        if arguments is None:
            arguments = call.target.arguments(call.mark, ctx.rng, self._numbers)
        op = assign(ctx, template(call.mark.method.name, arguments, key=call.target.key))
        if type(op) is Op:
            self._ready.popleft()
            self._busy[op.process] = call, ctx.time
        return op

    def ended(self, completion: Op) -> None:
        """See `Planner`."""
        if completion.process not in self._busy:
            return
        call, began_ns = self._busy.pop(completion.process)
        is_answer = self._promise.is_answer(completion)
        if completion.type is OpType.OK:
            self._learn(completion)
            if call.failed_ns is not None or call.mark.method.kind in WRITES:
                self._deadline_ns = max(self._deadline_ns, completion.time + self._within_ns)
                self._ready += self._overdue
                self._overdue = []
        elif not is_answer:
            code = error_code(completion)
            if call.tries < _MISTAKES_MAX or not (code == _BAD_COMPLETION or _is_mistake(code)):
                self._pause(call, completion.time)
        elif call.mark.method.kind is Kind.EVENTUALLY:
            failed_ns = began_ns if call.failed_ns is None else call.failed_ns
            call = call._replace(failed_ns=failed_ns)
            deadline_ns = max(self._deadline_ns, failed_ns + self._within_ns)
            if began_ns >= deadline_ns:
                self._overdue.append(call)
            else:
                longest_ns = max(_PAUSE_MAX_NS, self._within_ns // TRIES_PER_WAIT)
                self._pause(call, completion.time, min(longest_ns, deadline_ns - completion.time))

    def _pause(self, call: _Call, now_ns: int, longest_ns: int = _PAUSE_MAX_NS) -> None:
        due_ns = now_ns + min(_FIRST_PAUSE_NS << min(call.tries, _DOUBLINGS_MAX), longest_ns)
        again = call._replace(tries=call.tries + 1)
        heapq.heappush(self._paused, (due_ns, next(self._turns), again))

    def _peers(self) -> list[Known]:
        return [*itertools.islice(reversed(self._objects.values()), _PEERS_MAX)]

    def _learn(self, completion: Op) -> None:
        mark, key = self._marks[completion.f], completion.key
        method, is_ok = mark.method, completion.type is OpType.OK
        result = completion.value[RETURNED] if is_ok else None
        if method.kind is Kind.CREATES:  # of an object that may not exist, nothing is promised
            is_new = is_ok and (method.has_key or result is not None)
        else:
            is_new = method.kind in WRITES and not self._promise.of_kind(Kind.CREATES)
        if is_new and key is not None:
            self._objects.setdefault(key, Known(key, self._peers))
        target = self._whole if key is None else self._objects.get(key)
        if target is not None and is_ok:
            target.learn(mark, result, self._marks)
        elif target is not None and key not in (None, *self._hurt):
            self._hurt.append(key)

    def _in_stages(self, ctx: Context) -> Iterator[list[_Call]]:
        objects = [*self._objects.values()][::-1]
        yield self._reads(ctx, objects[::-1], Kind.EVENTUALLY)  # as a queue works them off
        yield self._reads(ctx, objects, *_READS)
        if not self._overdue:
            yield from self._writes(ctx, [*map(self._objects.__getitem__, self.rewritten_keys())])

    def rewritten_keys(self) -> list[str | None]:
        """Return the keys of the old objects that the third stage writes again."""
        return [*dict.fromkeys([*[*self._objects][::-1][:_REWRITTEN_MAX], *self._hurt])]

    def _writes(self, ctx: Context, few: list[Known]) -> Iterator[list[_Call]]:
        """Yield the last two stages, for these objects and for a new one."""
        known = len(self._objects)
        yield [_Call(mark, self._whole, None) for mark in of_kind(self._marks, Kind.CREATES)]
        few += [*self._objects.values()][known:]
        # One method at a time is the cheapest to check.
        for mark in of_kind(self._marks, Kind.OPERATION):
            targets = few if mark.method.has_key else [self._whole]
            yield [_Call(mark, each, None) for each in targets if each.allows(mark)]
        yield self._reads(ctx, few, Kind.EVENTUALLY)
        yield self._reads(ctx, few, *_READS)

    def _reads(self, ctx: Context, objects: list[Known], *kinds: Kind) -> list[_Call]:
        return [
            _Call(mark, target, arguments)
            for mark in of_kind(self._marks, *kinds)
            for target in (objects if mark.method.has_key else [self._whole])
            for arguments in target.all_arguments(mark, ctx.rng, self._numbers)
        ]


class OnlyReads(FinalPhase):
    """The first two stages, for objects that are checked after all others."""

    def _in_stages(self, ctx: Context) -> Iterator[list[_Call]]:
        for kinds in ((Kind.EVENTUALLY,), _READS):
            reads = self._reads(ctx, [*self._objects.values()], *kinds)
            yield [call for call in reads if call.mark.method.has_key]


class LateWork(FinalPhase):
    """Waits longer for the conditions that have not held yet."""

    open_conditions: Sequence[Op] = ()
    """The invocations of those conditions."""

    def _in_stages(self, ctx: Context) -> Iterator[list[_Call]]:
        yield [
            _Call(self._marks[op.f], self._objects.get(op.key, self._whole), op.value)
            for op in self.open_conditions
        ]


class LateWrites(FinalPhase):
    """The last two stages after a long wait, during which old objects may have expired."""

    _KEY_PREFIX = "later"
    unchanged: Collection[str | None] = ()
    """The keys of the old objects that may be used. None stands for the service as a whole."""

    def _in_stages(self, ctx: Context) -> Iterator[list[_Call]]:
        self._objects = {key: each for key, each in self._objects.items() if key in self.unchanged}
        if not self._promise.of_kind(Kind.CREATES):
            key = next(self._new_keys)
            self._objects[key] = Known(key, self._peers)
        for stage in self._writes(ctx, [*self._objects.values()]):
            yield [call for call in stage if None in self.unchanged or not _is_of_whole(call)]


def _is_of_whole(call: _Call) -> bool:
    """Whether a call acts on the service as a whole."""
    return not call.mark.method.has_key and call.mark.method.kind is not Kind.CREATES


class NewObjects(FinalPhase):
    """Creates and reads objects in different states: each gets one operation more than the last."""

    _KEY_PREFIX = "fresh"

    def _in_stages(self, ctx: Context) -> Iterator[list[_Call]]:
        creating = of_kind(self._marks, Kind.CREATES)
        operations = [mark for mark in of_kind(self._marks, Kind.OPERATION) if mark.method.has_key]
        count = len(operations) + 1
        for mark in creating:
            yield [_Call(mark, self._whole, None)] * count
        for key in itertools.islice(self._new_keys, 0 if creating else count):
            self._objects[key] = Known(key, self._peers)
        objects = [*self._objects.values()]
        for number, mark in enumerate(operations):
            later = (each for place, each in enumerate(objects) if place % count > number)
            yield [_Call(mark, each, None) for each in later if each.allows(mark)]
        yield self._reads(ctx, objects, Kind.EVENTUALLY)
        yield self._reads(ctx, objects, *_READS)

"""The calls after the recovery, in four stages.

1. Every `@eventually` of every object is tried until it holds.
2. Every query and invariant of every object is called.
3. A new object is created, and a few old ones get each operation once more. That shows whether the
   service still takes writes; it comes after the reads, so that it cannot hide a loss.
4. These objects are checked again.

Calls that fail are repeated in rounds, and a round ends after a few failures in a row. So a
service that is stuck costs a few calls in each round, however many objects it has. A condition is
overdue once it has failed for `eventually_within_s` in which no other condition came to hold, so a
service that is working off a backlog is not accused. The planner then stalls before its next write.
See `control.run.final.marked_checks` for how it goes on, and for what follows these stages.
"""

import itertools
import math
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from labrys.checkers.history import RETURNED
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import WRITES, Kind, Promise
from labrys.checkers.run.errors import BAD_COMPLETION, error_code, is_mistake
from labrys.workloads.generator import PENDING, Pending, assign, template
from labrys.workloads.generator.context import Context
from labrys.workloads.promises.known import Known
from labrys.workloads.promises.marks import Mark, of_kind

_FIRST_PAUSE_NS: Final = 200_000_000
_PAUSE_MAX_NS: Final = 3_200_000_000
_ROUNDS_PER_WAIT: Final = 8
"""A long wait for a condition allows longer pauses, up to this part of it."""
_DOUBLINGS_MAX: Final = 20
_FAILURES_MAX: Final = 6
"""A round ends after this many failures in a row."""
_MISTAKES_MAX: Final = 3
"""A call is not repeated more often if the client itself fails."""
_REWRITTEN_MAX: Final = 3
"""The number of newest objects that are written again, and also of those with unknown outcomes."""
_PEERS_MAX: Final = 8
_READS: Final = (Kind.QUERY, Kind.INVARIANT)
_STALL: Final = None
"""Stands between two stages if the second one must not begin while a condition is overdue."""

Unchanged = Callable[[Collection[str | None]], Collection[str | None]]
"""Selects the keys whose objects have not expired. None stands for the service as a whole."""


class _Call(NamedTuple):
    mark: Mark
    target: Known
    arguments: dict[str, Any] | None
    """None: they are drawn for each try."""
    number: int = 0
    """Its place in its stage."""
    unanswered: int = 0
    """How many of its tries in a row got no answer."""
    failed_ns: int | None = None
    """When it was first found not to hold, if it is a condition."""
    sent: Op | None = None
    """The invocation of its last try."""


class FinalPhase:
    """A `Planner`."""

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
        self._peers = self._newest
        """One bound method serves all objects, of which a long run has very many."""
        self._whole = Known(None, self._peers)
        self._objects: dict[str | None, Known] = {}
        self._hurt: deque[str | None] = deque(maxlen=_REWRITTEN_MAX)
        """The last objects with an unknown outcome: a fault may have left their locks held."""
        self._new_keys = (f"final{number}" for number in itertools.count())
        self._stages: Iterator[Iterable[_Call] | None] | None = None
        self._deadline_ns = 0
        self._ready: deque[_Call] = deque()
        self._busy: dict[int | str, _Call] = {}
        """By process."""
        self._failed: list[_Call] = []
        """The calls that wait for the next round."""
        self._overdue: list[_Call] = []
        """The conditions that failed after the deadline."""
        self._round_ns: int | None = None
        """When the next round begins, once the last one has ended."""
        self._rounds = 0
        self._failures = 0
        self._failures_max = math.inf
        self._is_single_round = False
        self._usable: Collection[str | None] | None = None
        """The keys that may still be written; None: all."""
        self.is_stalled = False
        self.progress = 0
        """How many calls have succeeded after they had failed."""
        self.jobs_done = 0
        """How many conditions have come to hold. An answer after a timeout does not count."""
        for op in recorded:
            if op.is_client and op.f in marks and op.type in (OpType.OK, OpType.INFO):
                self._learn(op)

    def next(self, ctx: Context) -> Op | Pending | None:
        if self._stages is None:
            self._stages, self._deadline_ns = self._in_stages(ctx), ctx.time + self._within_ns
        while not self._ready or self._failures >= self._failures_max:
            if self._busy:
                return PENDING
            self._failed += self._ready
            self._ready.clear()
            if self._is_single_round:
                self._is_single_round = False
                return None
            if self._failed:
                self._round_ns = self._round_ns or self._next_round_ns(ctx.time)
                if ctx.time < self._round_ns:
                    return Pending(self._round_ns)
                self._begin_round(is_complete=self._is_last_round(ctx.time))
            elif not self._begin_stage():
                return None
        call = self._ready[0]
        if call.mark.method.kind is Kind.CREATES:  # an earlier try may have created its object
            call = call._replace(target=Known(next(self._new_keys)))
        arguments = call.arguments
        if arguments is None:
            arguments = call.target.arguments(call.mark, ctx.rng, self._numbers)
        op = assign(ctx, template(call.mark.method.name, arguments, key=call.target.key))
        if type(op) is Op:
            self._ready.popleft()
            self._busy[op.process] = call._replace(sent=op)
        return op

    def ended(self, completion: Op) -> None:
        if (call := self._busy.pop(completion.process, None)) is None:
            return
        assert call.sent is not None, "it was in flight"
        is_ok, kind = completion.type is OpType.OK, call.mark.method.kind
        if not self._promise.is_answer(completion):
            code = error_code(completion)
            self._failures += 1
            if call.unanswered < _MISTAKES_MAX or not (code == BAD_COMPLETION or is_mistake(code)):
                self._failed.append(call._replace(unanswered=call.unanswered + 1))
            return
        if call.unanswered:
            self.progress, self._failures, self._rounds = self.progress + 1, 0, 0
        if is_ok:
            self._learn(completion)
            if call.failed_ns is not None:
                self.progress, self._failures = self.progress + 1, 0
                self.jobs_done += 1
            if call.failed_ns is not None or kind in WRITES:
                self._deadline_ns = max(self._deadline_ns, completion.time + self._within_ns)
                self._failed += self._overdue
                self._overdue = []
        elif kind is Kind.EVENTUALLY:
            began_ns = call.sent.time
            failed_ns = began_ns if call.failed_ns is None else call.failed_ns
            call = call._replace(failed_ns=failed_ns, unanswered=0)
            self._failures += 1
            (self._overdue if began_ns >= self._due_ns(call) else self._failed).append(call)

    # ---- after a stall, or at a time limit ----

    @property
    def unanswered(self) -> list[Op]:
        """The invocations of a few calls whose last try got no answer."""
        return _few(each for each in (*self._failed, *self._ready) if each.unanswered)

    @property
    def overdue(self) -> list[Op]:
        """The invocations of a few overdue conditions, the oldest first."""
        return _few(sorted(self._overdue, key=_turn))

    def retry(self, *, is_complete: bool) -> None:
        """Plan one round of the calls that have failed, after which `next` returns None once."""
        if not self.unanswered:
            self._failed += self._overdue
            self._overdue = []
        self._begin_round(is_complete=is_complete)
        self._is_single_round = True

    def go_on(self, unchanged: Unchanged) -> None:
        """End a stall. Only the old objects that have not changed during it are written."""
        self.is_stalled = False
        self._usable = unchanged([None, *self._rewritten_keys()])

    # ---- rounds and stages ----

    def _due_ns(self, condition: _Call) -> int:
        return max(self._deadline_ns, (condition.failed_ns or 0) + self._within_ns)

    def _last_round_ns(self) -> float:
        """Return when all conditions that have failed can be found overdue in one round."""
        conditions = (each for each in self._failed if not each.unanswered)
        return max(map(self._due_ns, conditions), default=math.inf)

    def _is_last_round(self, now_ns: int) -> bool:
        return now_ns >= self._last_round_ns()

    def _next_round_ns(self, now_ns: int) -> int:
        longest_ns = _PAUSE_MAX_NS
        if not any(each.unanswered for each in self._failed):
            longest_ns = max(longest_ns, self._within_ns // _ROUNDS_PER_WAIT)
        pause_ns = min(_FIRST_PAUSE_NS << min(self._rounds, _DOUBLINGS_MAX), longest_ns)
        return round(min(now_ns + pause_ns, max(now_ns, self._last_round_ns())))

    def _begin_round(self, *, is_complete: bool) -> None:
        self._ready = deque(sorted([*self._failed, *self._ready], key=_turn))
        self._failed, self._round_ns, self._failures = [], None, 0
        self._failures_max = math.inf if is_complete else _FAILURES_MAX
        self._rounds += 1

    def _begin_stage(self) -> bool:
        """Return False at the end, and at a stall."""
        assert self._stages is not None, "`next` has begun"
        for stage in () if self.is_stalled else self._stages:
            if stage is not _STALL:
                self._ready += (call._replace(number=n) for n, call in enumerate(stage))
                self._failures_max, self._rounds = math.inf, 0
                return True
            if self._overdue:
                self.is_stalled = True
                break
        return False

    def _newest(self) -> list[Known]:
        return [*itertools.islice(reversed(self._objects.values()), _PEERS_MAX)]

    def _learn(self, completion: Op) -> None:
        mark, key = self._marks[completion.f], completion.key
        method, is_ok = mark.method, completion.type is OpType.OK
        result = completion.value[RETURNED] if is_ok else None
        if method.kind is Kind.CREATES:  # of an object that may not exist, nothing is promised
            is_new = is_ok and (method.has_key or result is not None)
        else:
            is_new = method.kind in WRITES and not self._promise.of_kind(Kind.CREATES)
        if is_new and key is not None and key not in self._objects:
            self._objects[key] = Known(key, self._peers)
        target = self._whole if key is None else self._objects.get(key)
        if target is not None and is_ok:
            target.learn(mark, result, self._marks)
        elif target is not None and key not in (None, *self._hurt):
            self._hurt.append(key)

    def _in_stages(self, ctx: Context) -> Iterator[Iterable[_Call] | None]:
        objects = [*self._objects.values()]
        yield self._reads(ctx, objects, Kind.EVENTUALLY)  # as a queue works them off
        yield self._reads(ctx, objects[::-1], *_READS)
        yield _STALL
        few = [self._objects[key] for key in self._rewritten_keys() if self._is_usable(key)]
        creating = of_kind(self._marks, Kind.CREATES)
        if self._usable is not None and not creating:
            key = next(self._new_keys)
            self._objects[key] = Known(key, self._peers)
        yield [_Call(mark, self._whole, None) for mark in creating]
        few += [*self._objects.values()][len(objects) :]
        # One method at a time is the cheapest to check.
        for mark in of_kind(self._marks, Kind.OPERATION):
            targets = few if mark.method.has_key else [self._whole] * self._is_usable(None)
            yield [_Call(mark, each, None) for each in targets if each.allows(mark)]
        for kinds in ((Kind.EVENTUALLY,), _READS):
            reads = self._reads(ctx, few, *kinds)
            yield [call for call in reads if call.mark.method.has_key or self._is_usable(None)]

    def _rewritten_keys(self) -> list[str | None]:
        """Return the keys of the old objects that the third stage writes again."""
        return [*dict.fromkeys([*[*self._objects][::-1][:_REWRITTEN_MAX], *self._hurt])]

    def _is_usable(self, key: str | None) -> bool:
        return self._usable is None or key in self._usable

    def _reads(self, ctx: Context, objects: list[Known], *kinds: Kind) -> Iterator[_Call]:
        return (
            _Call(mark, target, arguments)
            for mark in of_kind(self._marks, *kinds)
            for target in (objects if mark.method.has_key else [self._whole])
            for arguments in target.all_arguments(mark, ctx.rng, self._numbers)
        )


class OnlyReads(FinalPhase):
    """The first two stages, for objects that are checked after all others."""

    def _in_stages(self, ctx: Context) -> Iterator[Iterable[_Call] | None]:
        for kinds in ((Kind.EVENTUALLY,), _READS):
            reads = self._reads(ctx, [*self._objects.values()], *kinds)
            yield [call for call in reads if call.mark.method.has_key]


class OnlyConditions(FinalPhase):
    """The first stage, for objects whose conditions have stopped holding."""

    def _in_stages(self, ctx: Context) -> Iterator[Iterable[_Call] | None]:
        yield self._reads(ctx, [*self._objects.values()], Kind.EVENTUALLY)


def _turn(call: _Call) -> tuple[int, int]:
    """Calls without an answer take turns. Conditions keep their order, as jobs in a queue do."""
    return call.unanswered, call.number


def _few(calls: Iterable[_Call]) -> list[Op]:
    return [call.sent for call in itertools.islice(calls, _FAILURES_MAX) if call.sent is not None]

"""The calls of the main phase: all workers crowd on a few objects, which are soon replaced.

Races need several calls on one object at once, but the search for an order needs few orders to
choose from. A write that begins while n others are in flight or have an unknown outcome multiplies
their number by at most n + 1. With a model, an object is replaced before that product gets large.

Some calls go back to older objects, which may have been through a fault since they were last used.
Some objects get only some of the operations, or none, because one operation can hide what another
has broken (Groce et al., Swarm Testing, 2012).
"""

import itertools
import math
import random
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from labrys.checkers.history import RETURNED
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.promise import WRITES, Kind, Promise
from labrys.workloads.generator import PENDING, Pending, assign, template
from labrys.workloads.generator.context import CLIENTS_MASK, Context
from labrys.workloads.promises.early_values import EarlyValues
from labrys.workloads.promises.growth import Growth
from labrys.workloads.promises.known import Known
from labrys.workloads.promises.marks import Mark, of_kind
from labrys.workloads.promises.steering import Focus, Steering

_WORKERS_PER_OBJECT: Final = 5
_HOT_MIN: Final = 2
_ORDERS_MAX: Final = 1_000
"""Clients move to a new object before its writes have more possible orders than this."""
_IN_FLIGHT_MAX: Final = 4
"""The most writes at once on a service that has only one object, which cannot be replaced."""
_WRITE_SHARE: Final = 0.6
_FOCUS_SHARE: Final = 0.85
"""The share of writes, or of reads, while the focus is on them."""
_OLD_SHARE: Final = 0.1
_OLD_MAX: Final = 100
_RECENT_SHARE: Final = 0.5
"""Without operations: the share of calls that read a recent object, whose job may be running."""
_RECENT_MAX: Final = 12
_OLD_PEERS: Final = 2
_PEERS_MAX: Final = 8
_REFUSAL_COST: Final = 5
"""A refused write counts as this number of calls, since an empty card shows little that is new."""
_SUBSET_SHARE: Final = 0.4
"""The share of objects that get each operation only with a chance of one half."""
_CHECKED_MAX: Final = 3
"""A check reads at most this many objects. The final phase reads all."""
_CHECK_TRIES: Final = 8
_RETRIES_MAX: Final = 12


class _Object(Known):
    __slots__ = ("calls_left", "is_written", "open_writes", "operations", "orders")

    def __init__(
        self, key: str | None, calls_left: float, peers: Callable[[], Sequence[Known]]
    ) -> None:
        super().__init__(key, peers)
        self.calls_left = calls_left
        self.is_written = False
        self.open_writes = 0
        """The writes that are in flight or have an unknown outcome."""
        self.orders = 1
        """An upper bound for the number of orders in which its writes can have taken effect."""
        self.operations: Sequence[Mark] | None = None
        """The operations that it gets; None: all."""


class _Check(NamedTuple):
    mark: Mark
    target: _Object
    tries: int = 0


class _Call(NamedTuple):
    target: _Object
    factor: int
    """What the call adds to the orders of its object."""
    early: Mapping[str, Any]
    check: _Check | None
    is_growth: bool


class MainPhase(Steering):
    """A `Planner`."""

    def __init__(
        self,
        promise: Promise,
        marks: Mapping[str, Mark],
        ops_per_key: int,
        first_number: int = 1,
        grow_to: int = 0,
    ) -> None:
        """The values of `unique` count up from `first_number`. One object gets `grow_to` writes."""
        self._promise = promise
        self._marks = marks
        self._creating = of_kind(marks, Kind.CREATES)
        self._writes = of_kind(marks, Kind.OPERATION)
        self._reads = of_kind(marks, Kind.QUERY, Kind.INVARIANT)
        self._conditions = [m for m in of_kind(marks, Kind.EVENTUALLY) if m.method.has_key]
        self._ops_per_key = ops_per_key if self._writes else 1
        self._keys, self._numbers = itertools.count(), itertools.count(first_number)
        self._early = EarlyValues(marks)
        self._whole = _Object(None, math.inf, self._peers)
        """What the methods without `key` act on."""
        self._has_keys = bool(self._creating) or any(m.method.has_key for m in marks.values())
        self._hot: list[_Object] = []
        self._old: deque[_Object] = deque(maxlen=_OLD_MAX)
        self._being_created = 0
        self._open: dict[int | str, _Call] = {}
        """By process."""
        self._unchecked: deque[_Object] = deque(maxlen=_OLD_MAX)
        self._checks: deque[_Check] = deque()
        self._last_written: _Object | None = None
        self._unmet: set[tuple[str, str | None]] = set()
        """The conditions of the last `check_job` that have not held, each with its key."""
        self._growth = Growth(self._writes, grow_to)
        self._large: _Object | None = None
        self._unanswered: dict[tuple[str, _Object], bool] = {}
        """The methods and objects whose last call had no answer, and whether it was repeated."""
        self._waiting: set[str] | None = None
        """The methods that had no answer even before the first episode, such as long polls."""

    # ---- `Steering` ----

    @property
    def is_checking(self) -> bool:
        return bool(self._checks) or any(call.check for call in self._open.values())

    @property
    def can_grow(self) -> bool:
        return not self._growth.is_over

    @property
    def lacks_objects(self) -> bool:
        return bool(self._creating and self._writes and not self._hot)

    @property
    def conditions(self) -> int:
        return len(self._conditions)

    @property
    def is_job_done(self) -> bool:
        return not self._unmet

    @property
    def has_reads(self) -> bool:
        return bool(self._reads)

    @property
    def has_unanswered(self) -> bool:
        return self._waiting is not None and bool(self._unanswered)

    def begin_episode(self, *, is_extreme: bool) -> None:
        super().begin_episode(is_extreme=is_extreme)
        if self._waiting is None:
            self._waiting = {name for name, _ in self._unanswered}
            self._unanswered.clear()

    def retry(self) -> None:
        """See `Steering`. A write that has hung stays unanswered if its object is full."""
        self._checks.clear()
        for (name, target), has_hung in [*self._unanswered.items()]:
            mark = self._marks[name]
            if self._can_write(mark, target) if mark in self._writes else target.allows(mark):
                self._checks.append(_Check(mark, target, _CHECK_TRIES))
                self._unanswered[name, target] = True
            elif not has_hung:
                del self._unanswered[name, target]

    def renew(self) -> None:
        self._old += self._hot
        self._hot.clear()
        self._checks.clear()

    def check(self) -> None:
        """See `Steering`. Objects with unknown outcomes come first, and then the newest."""
        written = [each for each in dict.fromkeys(reversed(self._unchecked)) if each.key]
        written.sort(key=lambda each: not each.open_writes)
        self._checks += (
            _Check(mark, target)
            for target in (*written[:_CHECKED_MAX], self._whole)
            for mark in self._reads
            if mark.method.has_key == (target is not self._whole) and target.allows(mark)
        )
        self._unchecked.clear()

    def check_job(self) -> None:
        if (target := self._last_written) is not None:
            conditions = [mark for mark in self._conditions if target.allows(mark)]
            self._unmet = {(mark.method.name, target.key) for mark in conditions}
            self._checks = deque(_Check(mark, target, _CHECK_TRIES) for mark in conditions)

    # ---- `Planner` ----

    def next(self, ctx: Context) -> Op | Pending:
        if not ctx.free & CLIENTS_MASK:
            return PENDING
        if self._checks:
            check = self._checks.popleft()
            return self._call(ctx, check.mark, check.target, check)
        if self.can_grow and self.focus in (Focus.GROWTH, None):
            op = self._grow(ctx)
            if type(op) is Op or (self.focus is Focus.GROWTH and self._open):
                return op
        if self.focus is Focus.READS and self._old and ctx.rng.random() < _FOCUS_SHARE:
            target = self._recent(ctx.rng)
            if reads := self._reads_of(target):
                read = ctx.rng.choice(reads)
                return self._call(ctx, read, self._target(read, target))
        chosen = self._object(ctx)
        mark = None if chosen is None else self._method(chosen, ctx.rng)
        if chosen is None or mark is None:
            return self._on_new_object(ctx) if self._has_keys else PENDING
        # Without operations, a stalled read must not hold up the creation of further objects.
        if not (mark.method.has_key and self._writes):
            chosen.calls_left -= 1
            self._retire(chosen)
        return self._call(ctx, mark, self._target(mark, chosen))

    def ended(self, completion: Op) -> None:
        if (call := self._open.pop(completion.process, None)) is None:
            return
        mark, target = self._marks[completion.f], call.target
        kind, is_ok = mark.method.kind, completion.type is OpType.OK
        is_answer = self._promise.is_answer(completion)
        is_unserved = completion.type is OpType.FAIL and not is_answer
        if is_ok:
            target.learn(mark, completion.value[RETURNED], self._marks)
            self._unmet.discard((completion.f, target.key))
        elif is_unserved:
            self._early.give_back(mark, call.early)
        if call.check and not is_answer and call.check.tries < _CHECK_TRIES:
            self._checks.append(call.check._replace(tries=call.check.tries + 1))
        self._note_answer(mark, target, is_answer=is_answer)
        if call.is_growth:
            self._growth.ended(is_ok=is_ok)
        if kind in WRITES:
            is_unknown = completion.type is OpType.INFO and target is not self._whole
            target.open_writes -= not is_unknown
            target.orders //= call.factor if is_unserved else 1
            target.is_written |= is_ok
            if is_ok and target.key and (target.id is not None or mark.method.has_key):
                self._last_written = target
        if kind is Kind.CREATES:
            self._being_created -= 1
            if is_ok and (target.id is not None or mark.method.has_key):
                self._add(target)
        elif is_answer:
            target.calls_left -= _REFUSAL_COST if kind in WRITES and not is_ok else 1
        if kind is Kind.OPERATION and not is_unserved and (target.is_written or not is_answer):
            self._unchecked.append(target)
        self._retire(target)

    def _note_answer(self, mark: Mark, target: _Object, *, is_answer: bool) -> None:
        name = mark.method.name
        if is_answer or mark.method.kind in (Kind.CREATES, Kind.EVENTUALLY):
            self._unanswered.pop((name, target), None)
        elif name not in (self._waiting or ()) and len(self._unanswered) < _RETRIES_MAX:
            self._unanswered.setdefault((name, target), False)

    # ---- objects ----

    def _add(self, created: _Object) -> None:
        is_used = bool(self._writes or self._reads) and created.operations != []
        (self._hot if is_used else self._old).append(created)
        self._unchecked.append(created)

    def _peers(self) -> list[Known]:
        """Return the objects in use, so that calls in opposite directions race, and a few more."""
        return [*self._hot, *itertools.islice(reversed(self._old), _OLD_PEERS)]

    def _object(self, ctx: Context) -> _Object | None:
        """Return the object of the next call; None for a new one."""
        if not self._has_keys:
            return self._whole
        rng, workers = ctx.rng, self.workers or ctx.clients
        if self.focus is Focus.WRITES and not self._writes and rng.random() < _FOCUS_SHARE:
            return None
        if self._old and rng.random() < _OLD_SHARE:
            return rng.choice(self._old)
        if self._old and self._reads and not self._writes and rng.random() < _RECENT_SHARE:
            return self._recent(rng)
        hot_max = max(_HOT_MIN, math.ceil(workers / _WORKERS_PER_OBJECT))
        if self.focus is Focus.WRITES and self._hot:
            hot_max = 1
        if not self._hot or len(self._hot) + self._being_created < hot_max:
            return None
        return rng.choice(self._hot[:hot_max])  # after an outage more may have been created

    def _recent(self, rng: random.Random) -> _Object:
        return self._old[-rng.randint(1, min(len(self._old), _RECENT_MAX))]

    def _on_new_object(self, ctx: Context) -> Op | Pending:
        rng = ctx.rng
        new = _Object(
            f"k{next(self._keys)}", rng.randint(1, 2 * self._ops_per_key - 1), self._peers
        )
        if self._writes and rng.random() < _SUBSET_SHARE:
            some = [mark for mark in self._writes if rng.random() < 0.5]
            new.operations = some if some or self._creating else None
        if self._creating:
            self._being_created += 1
            return self._call(ctx, rng.choice(self._creating), new)
        if (mark := self._method(new, rng)) is None:
            if not any(each.method.others for each in self._writes):
                return PENDING
            self._hot.append(new)  # The first call needs a second object.
            return self._on_new_object(ctx) if len(self._hot) <= _PEERS_MAX else PENDING
        self._hot.append(new)
        return self._call(ctx, mark, self._target(mark, new))

    def _retire(self, target: _Object) -> None:
        if target in self._hot and (target.calls_left <= 0 or not self._has_room(target)):
            self._hot.remove(target)
            self._old.append(target)

    # ---- calls ----

    def _grow(self, ctx: Context) -> Op | Pending:
        """Return the next write of the large object. One at a time adds no possible orders."""
        if any(call.is_growth for call in self._open.values()):
            return PENDING
        if self._large is None and self._hot:
            self._large = self._hot.pop()
            self._old.append(self._large)
        if (large := self._large if self._has_keys else self._whole) is None:
            return PENDING
        mark = self._growth.operation(ctx.rng)
        if not self._can_write(mark, large):
            self._growth.ended(is_ok=False)
            return PENDING
        return self._call(ctx, mark, self._target(mark, large), is_growth=True)

    def _method(self, chosen: _Object, rng: random.Random) -> Mark | None:
        """Return a method that can be called now, if there is one."""
        writes = [mark for mark in self._writes if self._can_write(mark, chosen)]
        if chosen.operations is not None:
            # Its own operations may need the result of another one first.
            own = [mark for mark in writes if mark in chosen.operations]
            writes = own if own or not chosen.operations else writes
        reads = self._reads_of(chosen)
        is_unused = not (chosen.is_written or chosen.open_writes)
        share = _FOCUS_SHARE if self.focus is Focus.WRITES else _WRITE_SHARE
        is_write = writes and (is_unused or not reads or rng.random() < share)
        return rng.choice(writes if is_write else reads) if writes or reads else None

    def _reads_of(self, chosen: _Object) -> list[Mark]:
        return [mark for mark in self._reads if self._target(mark, chosen).allows(mark)]

    def _can_write(self, mark: Mark, chosen: _Object) -> bool:
        target = self._target(mark, chosen)
        return self._has_room(target) and target.allows(mark)

    def _has_room(self, target: _Object) -> bool:
        """Whether the history of an object stays easy to check with one more write."""
        if self._promise.model is None:
            return True
        if target is self._whole:
            return target.open_writes < _IN_FLIGHT_MAX
        return target.orders * (target.open_writes + 1) <= _ORDERS_MAX

    def _target(self, mark: Mark, chosen: _Object) -> _Object:
        return chosen if mark.method.has_key else self._whole

    def _call(
        self,
        ctx: Context,
        mark: Mark,
        target: _Object,
        check: _Check | None = None,
        *,
        is_growth: bool = False,
    ) -> Op | Pending:
        early = self._early.take(mark, ctx.rng)
        extreme = self._early.extreme(mark, ctx.rng) if self.is_extreme else {}
        arguments = target.arguments(mark, ctx.rng, self._numbers) | extreme | early
        op = assign(ctx, template(mark.method.name, arguments, key=target.key))
        assert type(op) is Op, "a worker is free"
        factor = 1
        if mark.method.kind in WRITES:
            target.open_writes += 1
            is_counted = self._promise.model is not None and target is not self._whole
            factor = target.open_writes if is_counted else 1
        target.orders *= factor
        self._open[op.process] = _Call(target, factor, early, check, is_growth)
        self._retire(target)
        return op

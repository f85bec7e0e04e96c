"""The calls of the main phase: all workers crowd on a few objects, which are soon replaced.

Races need several calls on one object at once, but the search for an order needs few orders to
choose from. A write that begins while n others are in flight or have an unknown outcome multiplies
their number by at most n + 1. With a model, an object is replaced before that product gets large.

Some calls go back to older objects, which may have been through a fault since they were last used.
"""

import itertools
import math
import random
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from labrys.checkers._promises.promise import WRITES, Kind, Promise
from labrys.checkers.history import RETURNED
from labrys.checkers.op import Op, OpType
from labrys.workloads._promises.known import Known
from labrys.workloads._promises.marks import Mark, of_kind
from labrys.workloads.generator import PENDING, Pending, assign, template
from labrys.workloads.generator.context import CLIENTS_MASK, Context

_WORKERS_PER_OBJECT: Final = 5
_HOT_MIN: Final = 2
_ORDERS_MAX: Final = 1_000
"""Clients move to a new object before its writes have more possible orders than this."""
_IN_FLIGHT_MAX: Final = 4
"""The most writes at once on a service that has only one object, which cannot be replaced."""
_WRITE_SHARE: Final = 0.6
_OLD_SHARE: Final = 0.1
_OLD_MAX: Final = 100
_OLD_PEERS: Final = 2
_PEERS_MAX: Final = 8
_REFUSAL_COST: Final = 5
"""A refused write counts as this number of calls, since an empty card shows little that is new."""


class _Object(Known):
    __slots__ = ("calls_left", "is_written", "open_writes", "orders")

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


class MainPhase:
    """A `Planner`."""

    def __init__(
        self,
        promise: Promise,
        marks: Mapping[str, Mark],
        ops_per_key: int,
        concurrency: int,
        first_number: int = 1,
    ) -> None:
        """The values of `unique` count up from `first_number`."""
        self._promise = promise
        self._marks = marks
        self._creating = of_kind(marks, Kind.CREATES)
        self._writes = of_kind(marks, Kind.OPERATION)
        self._reads = of_kind(marks, Kind.QUERY, Kind.INVARIANT)
        self._ops_per_key = ops_per_key if self._writes else 1
        self._hot_max = max(_HOT_MIN, math.ceil(concurrency / _WORKERS_PER_OBJECT))
        self._keys, self._numbers = itertools.count(), itertools.count(first_number)
        self._whole = _Object(None, math.inf, self._peers)
        """What the methods without `key` act on."""
        self._has_keys = bool(self._creating) or any(m.method.has_key for m in marks.values())
        self._hot: list[_Object] = []
        self._old: deque[_Object] = deque(maxlen=_OLD_MAX)
        self._being_created = 0
        self._open: dict[int | str, tuple[_Object, int]] = {}
        """By process: the object of its call, and the factor that the call adds to its orders."""

    def next(self, ctx: Context) -> Op | Pending:
        """See `Planner`."""
        if not ctx.free & CLIENTS_MASK:
            return PENDING
        chosen = self._object(ctx.rng)
        mark = None if chosen is None else self._method(chosen, ctx.rng)
        if chosen is None or mark is None:
            return self._on_new_object(ctx) if self._has_keys else PENDING
        # Without operations, a stalled read must not hold up the creation of further objects.
        if not (mark.method.has_key and self._writes):
            chosen.calls_left -= 1
            self._retire(chosen)
        return self._call(ctx, mark, self._target(mark, chosen))

    def ended(self, completion: Op) -> None:
        """See `Planner`."""
        target, factor = self._open.pop(completion.process, (None, 1))
        if target is None:
            return
        mark, is_ok = self._marks[completion.f], completion.type is OpType.OK
        kind = mark.method.kind
        if is_ok:
            target.learn(mark, completion.value[RETURNED], self._marks)
        if kind in WRITES:
            is_unknown = completion.type is OpType.INFO and target is not self._whole
            target.open_writes -= not is_unknown
            if completion.type is OpType.FAIL and not self._promise.is_answer(completion):
                target.orders //= factor
            target.is_written |= is_ok
        if kind is Kind.CREATES:
            self._being_created -= 1
            if is_ok and (target.id is not None or mark.method.has_key):
                (self._hot if self._writes or self._reads else self._old).append(target)
        elif self._promise.is_answer(completion):
            target.calls_left -= _REFUSAL_COST if kind in WRITES and not is_ok else 1
        self._retire(target)

    def _peers(self) -> list[Known]:
        """Return the objects in use, so that calls in opposite directions race, and a few more."""
        return [*self._hot, *itertools.islice(reversed(self._old), _OLD_PEERS)]

    def _object(self, rng: random.Random) -> _Object | None:
        """Return the object of the next call; None for a new one."""
        if not self._has_keys:
            return self._whole
        if self._old and rng.random() < _OLD_SHARE:
            return rng.choice(self._old)
        if not self._hot or len(self._hot) + self._being_created < self._hot_max:
            return None
        return rng.choice(self._hot[: self._hot_max])  # after an outage more may have been created

    def _on_new_object(self, ctx: Context) -> Op | Pending:
        rng = ctx.rng
        new = _Object(
            f"k{next(self._keys)}", rng.randint(1, 2 * self._ops_per_key - 1), self._peers
        )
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

    def _method(self, chosen: _Object, rng: random.Random) -> Mark | None:
        """Return a method that can be called now, if there is one."""
        writes = [mark for mark in self._writes if self._can_write(mark, chosen)]
        reads = [mark for mark in self._reads if self._target(mark, chosen).allows(mark)]
        is_unused = not (chosen.is_written or chosen.open_writes)
        is_write = writes and (is_unused or not reads or rng.random() < _WRITE_SHARE)
        return rng.choice(writes if is_write else reads) if writes or reads else None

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

    def _call(self, ctx: Context, mark: Mark, target: _Object) -> Op | Pending:
        arguments = target.arguments(mark, ctx.rng, self._numbers)
        op = assign(ctx, template(mark.method.name, arguments, key=target.key))
        assert type(op) is Op, "a worker is free"
        factor = 1
        if mark.method.kind in WRITES:
            target.open_writes += 1
            is_counted = self._promise.model is not None and target is not self._whole
            factor = target.open_writes if is_counted else 1
        target.orders *= factor
        self._open[op.process] = target, factor
        self._retire(target)
        return op

    def _retire(self, target: _Object) -> None:
        if target in self._hot and (target.calls_left <= 0 or not self._has_room(target)):
            self._hot.remove(target)
            self._old.append(target)

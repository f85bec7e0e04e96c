"""Operations that bring a store to its maintenance as cheaply as possible: nearly all are writes.

Some stores compact when they have many keys, others after many bytes, and others when most of their
data is dead. So registers get spells of growth, in which most writes go to new keys, and spells of
churn, in which most replace or delete a value. After a fault some keys are read before any write
can hide a loss, and the final reads cover all of them.
"""

from collections import deque
from collections.abc import Collection
from random import Random
from typing import Any, Final

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import is_answer
from labrys.workloads.builtin.register import Values
from labrys.workloads.eventual.workload import announced
from labrys.workloads.exposure.unusual import LARGE_TEXTS, TEXTS, Unusual
from labrys.workloads.generator import PENDING, Generator, Pending, Source, Step, assign, template
from labrys.workloads.generator.context import CLIENTS_MASK, Context
from labrys.workloads.generator.core import generator
from labrys.workloads.promises.planner import Planning
from labrys.workloads.promises.workload import PromiseWorkload
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import Workload

_SPELLS: Final = ((400, 0.8), (600, 0.05))
"""The writes of growth and of churn, each with the share that goes to new keys."""
_WRITE_ONCE_SHARE: Final = 0.3
"""Of the keys. They are never changed again, and neither are half of the deleted ones."""
_DELETE_SHARE: Final = 0.15
_READ_SHARE: Final = 0.05
_TEXT_SHARE: Final = 0.3
_SMALL_WRITES: Final = 100
"""The first writes are numbers, so that they show the routine of a store with small files too."""
_RECENT: Final = 12
"""The number of recent keys that are read after a fault. As many other keys are read too."""
_NUMBERS: Final = 100
"""A store is known to take no larger ones; see `exposing`."""
_OF_REGISTERS: Final = ("register", "read-write")
_DRAWN_AT_RANDOM: Final = ("append", "counter")
"""The built-in workloads that go on if a read is left out. Marked clients do so too."""
_TRIES: Final = 3
"""A read is sent only if the generator has returned this many reads in a row."""


def load_of(
    workload: Workload[Any], options: Any, concurrency: int, accepted: Collection[Unusual]
) -> Source:
    """Return the load for a workload, on a system that takes these unusual operations."""
    is_built_in = WORKLOADS.get(workload.name) is workload
    if is_built_in and workload.name in _OF_REGISTERS and options.values is not Values.SMALL:
        return announced(options, Planning(_RegisterLoad(accepted)))
    ops = workload.generator(options, concurrency)
    if isinstance(workload, PromiseWorkload) or (is_built_in and workload.name in _DRAWN_AT_RANDOM):
        return _FewReads(generator(ops), workload.reads)
    return ops


class _RegisterLoad:
    """A `Planner` of writes, deletes and a few reads. No two changes of a key overlap."""

    def __init__(self, accepted: Collection[Unusual]) -> None:
        """It sends the deletes and long texts that are `accepted`."""
        kinds = (LARGE_TEXTS[0], Unusual.VERY_LONG_TEXT, Unusual.LONG_TEXT)
        self._text = next((TEXTS[each] for each in kinds if each in accepted), None)
        self._can_delete = Unusual.DELETE in accepted
        self._changes = 0
        self._numbers: dict[str, int] = {}
        """By key: the number of its last write, which no earlier one had."""
        self._keys: list[str] = []
        self._idle: list[tuple[str, bool]] = []
        """The keys that may be changed now, and whether each surely has a value."""
        self._returning: set[str] = set()
        """The keys that become idle when their change has ended."""
        self._recent: deque[str] = deque(maxlen=_RECENT)
        self._owed: deque[str] = deque()
        """The keys that are read before the next write."""
        self._checking: set[int | str] = set()
        """The processes that read one of them."""
        self._faults = 0

    def next(self, ctx: Context) -> Op | Pending:
        if not ctx.free & CLIENTS_MASK:
            return PENDING
        rng = ctx.rng
        # A fault and its undo each begin and end; the fault falls with the second of these steps.
        if (faults := (ctx._fault_steps + 2) // 4) != self._faults:
            self._faults = faults
            others = rng.sample(self._keys, min(_RECENT, len(self._keys)))
            self._owed = deque([*self._recent, *others])
        if self._owed:
            op = assign(ctx, template("read", key=self._owed.popleft()))
            assert type(op) is Op, "a worker is free"
            self._checking.add(op.process)
            return op
        if self._checking:
            return PENDING
        if self._keys and rng.random() < _READ_SHARE:
            return assign(ctx, template("read", key=rng.choice(self._keys)))
        return assign(ctx, self._change(rng))

    def ended(self, completion: Op) -> None:
        key, is_ok = str(completion.key), completion.type is OpType.OK
        if completion.process in self._checking:
            self._checking.remove(completion.process)
            if not is_answer(completion):
                self._owed.append(key)
        elif completion.f != "read":
            if is_ok:
                self._recent.append(key)
            if key in self._returning:
                self._returning.remove(key)
                self._idle.append((key, is_ok and completion.f == "write"))

    def _change(self, rng: Random) -> Op:
        (growth, new_in_growth), (churn, new_in_churn) = _SPELLS
        new_share = new_in_growth if self._changes % (growth + churn) < growth else new_in_churn
        self._changes += 1
        if not self._idle or rng.random() < new_share:
            key, returns = f"k{len(self._keys)}", rng.random() >= _WRITE_ONCE_SHARE
            # Different values for neighbouring keys show it if the store confuses them.
            self._numbers[key] = len(self._keys) % (_NUMBERS // 2)
            self._keys.append(key)
        else:
            key, has_value = self._idle.pop(rng.randrange(len(self._idle)))
            if has_value and self._can_delete and rng.random() < _DELETE_SHARE:
                self._returning.update([key] * (rng.random() < 0.5))
                return template("delete", key=key)
            returns = self._numbers[key] + 1 < _NUMBERS
        if returns:
            self._returning.add(key)
        number = self._numbers[key] = self._numbers[key] + 1
        if self._text and self._changes > _SMALL_WRITES and rng.random() < _TEXT_SHARE:
            return template("write", f"{key}v{number}{self._text}"[: len(self._text)], key=key)
        return template("write", number, key=key)


class _FewReads(Generator, frozen=True):
    """The ops of a generator that does not wait for its reads, without most of those."""

    ops: Generator
    reads: frozenset[str]

    def op(self, ctx: Context) -> Step | None:
        ops = self.ops
        for _ in range(_TRIES):
            if (step := ops.op(ctx)) is None:
                return None
            op, ops = step
            if type(op) is Pending or op.f not in self.reads:
                break
        return op, _FewReads(ops, self.reads)

    def update(self, ctx: Context, event: Op) -> Generator:
        return _FewReads(self.ops.update(ctx, event), self.reads)

"""Chooses the writes of the final phase, and the reads that follow them.

The model of a workload says what a write looks like, so a workload with a known model needs no code
for this. Every write has a number that the run has not used, so values stay distinct.

Less is assumed of a user's workload than of a built-in one. It gets no key that it did not use
itself, and no kind of value that it did not write.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain, count
from typing import Any, Final, NamedTuple

from labrys.checkers.eventual.final_reads import EVENTUAL
from labrys.checkers.history import CHECKPOINT, FINAL, PHASE
from labrys.checkers.op import Op, OpType
from labrys.workloads.builtin.mixed import NAMES
from labrys.workloads.generator import MARKS, Source, template
from labrys.workloads.keyed_workload import final_reads
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import Workload

_KEYS_MAX: Final = 2_000
"""Up to this number of old keys, all are written again."""
_REREAD_MAX: Final = 64
"""A run leaves many registers with a single write, so only this number is read twice more."""
_BEFORE_FAULT: Final = 2
"""At each event of the nemesis, the keys of this number of last writes are preferred, together with
the keys of the writes in progress."""
_NUMBER_MAX: Final = 2**30
"""Larger values are not counted, so that the new ones fit into a 32-bit column."""
_FIRST_ROW: Final = 1_000
"""The statements of the main phase use far smaller row ids."""


class _Recipe(NamedTuple):
    """How to write in one model."""

    f: str
    value: Callable[[Any, int, Any], Any]
    """`(key, number, value of an earlier write)`: the new value, or None if there is none."""
    is_general: bool = True
    """Whether it also fits the workloads of users."""
    overwrites: bool = False
    """Whether a write hides earlier ones, so that a late write would stay unseen."""
    has_new_key: bool = True
    has_old_keys: bool = True


def _distinct(key: str | None, number: int, earlier: Any) -> Any:
    if isinstance(earlier, str):
        return f"final-{number}"
    return number if type(earlier) is int else None


def _same(key: str | None, number: int, earlier: Any) -> Any:
    return earlier


def _micro(word: str) -> Callable[[Any, int, Any], Any]:
    return lambda key, number, earlier: [[word, key, number]]


_RECIPES: Final[Mapping[object, _Recipe]] = {
    "register": _Recipe("write", _distinct, overwrites=True),
    "cas-register": _Recipe("write", _distinct, overwrites=True),
    "set-full": _Recipe("add", _distinct),
    "append": _Recipe("append", _distinct),
    "counter": _Recipe("add", _same),
    "total-queue": _Recipe("enqueue", _distinct),
    "list-append": _Recipe("txn", _micro("append")),
    "rw-register": _Recipe("txn", _micro("w"), overwrites=True),
    "bank": _Recipe("transfer", _same, is_general=False),
    "mixed": _Recipe(
        "txn",
        lambda _, n, __: [["w", name, n] for name in NAMES],
        is_general=False,
        overwrites=True,
    ),
    "bookings": _Recipe("book", lambda _, n, __: [n, n + 1, n], is_general=False),
    "sql": _Recipe(
        "execute",
        lambda table, n, _: f"INSERT INTO {table} VALUES ({_FIRST_ROW + n}, 0, 'a')",
        is_general=False,
        has_new_key=False,
    ),
    # Its final generator has already sent a last message to every old log.
    "log": _Recipe("send", _distinct, is_general=False, has_old_keys=False),
}
"""By model. The final generators of `watch` and `unique-ids` write through every worker anyway."""
_OF_REGISTERS: Final = ("register", "cas-register")
_OF_TRANSACTIONS: Final = ("list-append", "rw-register")


class Writes:
    """The final writes of one run."""

    def __init__(
        self, workload: Workload[Any], options: Any, recorded: "Iterable[Op] | Past"
    ) -> None:
        """`recorded` is the history up to the end of the final reads; it is not kept."""
        self._workload = workload
        self._options = options
        self.is_built_in = WORKLOADS.get(workload.name) is workload
        self._recipe = _recipe_of(workload)
        self._is_of_transactions = workload.model in _OF_TRANSACTIONS
        if isinstance(recorded, Past):
            past = recorded
        else:
            past = Past(workload, options)
            past.read(recorded)
        self._past = past
        self._numbers = count(past.highest + 1)
        recipe = self._recipe
        if recipe and not self.is_built_in and (past.ends_with_writes or not recipe.is_general):
            self._recipe = recipe = None
        is_possible = past.writes and past.last and self._write(next(iter(past.last)), 0)
        self.old_keys = past.chosen(_KEYS_MAX) if is_possible else []
        """The keys that are written again, the newest first."""
        self.new_key: str | None = None
        """A key that the run has not used, if the workload can take one."""
        if self.old_keys and self.is_built_in and recipe and recipe.has_new_key:
            prefix = "x" if self._is_of_transactions else "k"
            names = (f"{prefix}{number}" for number in count(len(past.used)))
            self.new_key = next(name for name in names if name not in past.used)
        self.first_keys = self.old_keys[-1:]
        """The key that is written first, through every node; empty if nothing can be written."""
        if self.new_key and recipe and (recipe.overwrites or not recipe.has_old_keys):
            self.first_keys = [self.new_key]
        if recipe and not recipe.has_old_keys:
            self.old_keys = []
        self.reread_keys = self.old_keys
        """The old keys that are read before and after that."""
        if self.old_keys and workload.model in _OF_REGISTERS:
            self.reread_keys = past.chosen(_REREAD_MAX)

    def write(self, key: str | None) -> Op:
        """Return a write to `key` with a new value."""
        op = self._write(key, next(self._numbers))
        if op is None:
            raise ValueError(
                f"workload {self._workload.name}: final_write returned no write for {key}"
            )
        self._past.last[key] = op
        return op

    def cas(self, key: str | None) -> Op | None:
        """Return a cas that a correct store refuses; None if the workload may not know one."""
        if not self.is_built_in or self._workload.model != "cas-register":
            return None
        return template("cas", [next(self._numbers), next(self._numbers)], key=key)

    def reads(self, keys: Iterable[str | None], workers: int) -> Source:
        """Return the final reads of a built-in workload for these keys alone."""
        recorded = [self._past.last[key] or template("read", key=key) for key in keys][::-1]
        if self._is_of_transactions:  # an earlier transaction has other keys, too
            recorded = [template("txn", [["r", key, None]]) for key in keys][::-1]
        return self._workload.final_generator(self._options, workers, recorded)

    def _write(self, key: str | None, number: int) -> Op | None:
        own = self._workload.final_write(key, number)
        recipe, sample = self._recipe, self._past.sample
        if own is not None or recipe is None or sample is None:
            return own
        value = recipe.value(key, number, sample.value)
        key = None if self._is_of_transactions else key
        return None if value is None else template(recipe.f, value, key=key)


class Past:
    """What the run has written. Like the final reads, it needs memory for each key."""

    def __init__(self, workload: Workload[Any], options: Any) -> None:
        self._is_read = workload.has_no_effect
        self._is_of_transactions = workload.model in _OF_TRANSACTIONS
        recipe = _recipe_of(workload)
        self._f = recipe and recipe.f
        # The level may be the default of the model, which the workload does not name.
        levels = workload.level(options), getattr(workload.checker(options), "level", None)
        self._is_left_out = "request" in workload.needs or EVENTUAL in levels
        self._needs_only_keys = self._is_of_transactions or workload.final_generator is final_reads
        self._begun: dict[int | str, Op] = {}
        self._recent: deque[str | None] = deque(maxlen=_BEFORE_FAULT)
        self._is_final = False
        self.last: dict[str | None, Op | None] = {}
        """By key, the oldest first: the invocation of its last write that did not fail, if the
        final reads need it."""
        self.used: set[str | None] = set()
        self.sample: Op | None = None
        """A successful write with the function `f`, if possible of a whole number."""
        self.highest = 0
        self.ends_with_writes = False
        """Whether the workload's final generator writes by itself."""
        self._before_faults: deque[str | None] = deque(maxlen=_KEYS_MAX)
        self.writes = 0
        """The number of successful writes."""

    def read(self, recorded: Iterable[Op]) -> None:
        """Take the next events of the history."""
        begun, recent, is_final, invoke = self._begun, self._recent, self._is_final, OpType.INVOKE
        for op in () if self._is_left_out else recorded:
            if not isinstance(op.process, int):
                is_final |= op.f == PHASE and op.value == FINAL
                if op.f == CHECKPOINT:  # the check of a long run has left the other keys behind
                    self.last = {key: self.last[key] for key in op.value if key in self.last}
                elif op.f not in MARKS:
                    self._before_faults.extend(chain(*map(self._keys_of, begun.values()), recent))
            elif op.type is invoke:
                self.used.add(op.key)
                if not self._is_read(op):
                    begun[op.process] = op
                    self.ends_with_writes |= is_final
                    self.highest = max(self.highest, *_numbers_in(op.value), 0)
                    self.used.update(self._keys_of(op))
            elif (write := begun.pop(op.process, None)) and op.type is not OpType.FAIL:
                keys = [] if is_final else self._keys_of(write)
                if op.type is OpType.OK and not is_final:
                    self._see_success(write)
                    recent.extend(keys)
                for key in keys:
                    self.last.pop(key, None)
                    self.last[key] = None if self._needs_only_keys else write
        self._is_final = is_final

    def _keys_of(self, op: Op) -> list[str | None]:
        if not self._is_of_transactions:
            return [op.key]
        match op.key, op.value:
            case None, [*micros]:
                return [m[1] for m in micros if isinstance(m, list) and len(m) == 3 and m[0] != "r"]
        return []

    def _see_success(self, write: Op) -> None:
        self.writes += 1
        if write.f == self._f and (self.sample is None or type(write.value) is int):
            self.sample = write

    def chosen(self, limit: int) -> list[str | None]:
        """Return up to `limit` written keys, the newest first.

        If there are more, up to half are keys that were written just before a fault. The others are
        spread evenly from the newest key to the oldest.
        """
        keys = [*self.last][::-1]
        if len(keys) <= limit:
            return keys
        at_risk = [key for key in dict.fromkeys(reversed(self._before_faults)) if key in self.last]
        chosen = {*at_risk[: limit // 2]}
        rest = limit - len(chosen)
        chosen.update(keys[place * (len(keys) - 1) // (rest - 1)] for place in range(rest))
        return [key for key in keys if key in chosen]


def overwrites(workload: Workload[Any]) -> bool:
    """Whether a write of this workload hides earlier ones."""
    return (recipe := _recipe_of(workload)) is not None and recipe.overwrites


def _recipe_of(workload: Workload[Any]) -> _Recipe | None:
    return _RECIPES.get(workload.model) if isinstance(workload.model, str) else None


def _numbers_in(value: Any) -> Iterator[int]:
    waiting = [value]
    for each in waiting:
        if type(each) is int and each < _NUMBER_MAX:
            yield each
        elif isinstance(each, list | tuple | dict):
            waiting += each.values() if isinstance(each, dict) else each

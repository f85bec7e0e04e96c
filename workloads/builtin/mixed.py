"""The mixed workload: all operations of a store, on keys whose values change their type.

A key of the history stands for two keys of the store. They hold a number, then a list, then
nothing, so that many operations are refused: an addition to a list, a cas that expects "5" where 5
is, a transaction whose last part does not fit. The history has these answers, too, with the value
that each refusal found, and a refused operation must have changed nothing.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final, cast

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.workloads.builtin.transactions import reads_only
from labrys.workloads.generator import PENDING, Generator, Source, Step, template
from labrys.workloads.generator.context import Context, Thread
from labrys.workloads.keyed_workload import (
    ReadOptions,
    keyed_ops,
    last_used,
    shared_reads,
    validate,
)
from labrys.workloads.store import AnsweringKeyValue, KeyValueClient
from labrys.workloads.workload import Workload

NAMES: Final = ("a", "b")
"""The keys of the store that belong to one key of the history."""
WEIGHTS: Final[Mapping[str, int]] = {
    "read": 25, "write": 10, "delete": 5, "cas": 20, "append": 15, "add": 10, "txn": 15,
}  # fmt: skip
LOOKALIKE_SHARE: Final = 0.15
"""How often a cas expects a value that only looks like the right one."""
MICROS_MAX: Final = 3
NUMBERS_APART: Final = 1000
"""Between two written numbers: a sum shows to which of them was added."""
_METHODS: Final = {"read": "get", "write": "put"}


class MixedOptions(ReadOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the mixed workload."""

    ops_per_key: int = 80
    """The number of operations on a key before a new key replaces it. Each key gets 90 to 100 % of
    this number."""


class MixedOps(Generator, frozen=True):
    """The ops of one key. Endless. Has the next new value, and the last ones that were seen."""

    fresh: int = 1
    seen: Mapping[str, Any] = {}
    """By name."""
    asked: Mapping[Thread, str] = {}
    """By worker: the name in its last op."""

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        (f,) = ctx.rng.choices(list(WEIGHTS), list(WEIGHTS.values()))
        value = self._micros(ctx) if f == "txn" else [ctx.rng.choice(NAMES)]
        match f:
            case "write":
                value.append(self._new(ctx))
            case "cas":
                value += [self._expected(ctx, value[0]), self._new(ctx)]
            case "append":
                value.append(self.fresh)
            case "add":
                value.append(ctx.rng.randint(1, 9))
        op = Op(type=OpType.INVOKE, process=process, f=f, value=value, time=ctx.time)
        return op, msgspec.structs.replace(self, fresh=self.fresh + MICROS_MAX)

    def _new(self, ctx: Context) -> Any:
        return ctx.rng.choice((self.fresh * NUMBERS_APART, [self.fresh]))

    def _expected(self, ctx: Context, name: str) -> Any:
        last = self.seen.get(name, 0)
        if ctx.rng.random() >= LOOKALIKE_SHARE:
            return last
        return ctx.rng.choice((str(last), [last], float(last) if type(last) is int else last[:-1]))

    def _micros(self, ctx: Context) -> list[Any]:
        micros = []
        for place in range(ctx.rng.randint(1, MICROS_MAX)):
            word = ctx.rng.choice(("r", "w", "append"))
            new = {"r": None, "append": self.fresh + place}.get(word, self._new(ctx))
            micros.append([word, ctx.rng.choice(NAMES), new])
        return micros

    def update(self, ctx: Context, event: Op) -> Generator:
        if event.f == "txn" or event.type not in (OpType.INVOKE, OpType.OK):
            return self
        thread = ctx.thread_of(event.process)
        if event.type is OpType.INVOKE:
            return msgspec.structs.replace(self, asked={**self.asked, thread: event.value[0]})
        ((code, found),) = event.value.items()
        if found is None or (code == "ok" and event.f != "read"):
            return self
        return msgspec.structs.replace(self, seen={**self.seen, self.asked[thread]: found})


class MixedClient(KeyValueClient):
    """Performs the ops on a store whose refusals tell what they found."""

    def perform(self, op: Op) -> Any:
        """Return the outcome: `{"ok": result}`, or a refusal with the value that was found."""
        store = cast(AnsweringKeyValue, self.kv)
        prefix = op.key if op.key is not None else "mixed"
        if op.f != "txn":
            name, *values = op.value
            return store.attempt(_METHODS.get(op.f, op.f), f"{prefix}.{name}", *values)
        done = store.attempt("txn", [[f, f"{prefix}.{name}", value] for f, name, value in op.value])
        if "ok" not in done:
            return done
        return {"ok": [[f, key.removeprefix(f"{prefix}."), v] for f, key, v in done["ok"]]}


def main_ops(options: MixedOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return keyed_ops(options, concurrency, lambda key: MixedOps())


def final_reads(options: MixedOptions, concurrency: int, recorded: Iterable[Op]) -> Source:
    """Return transactions that read all that belongs to the keys in `recorded`."""
    reads = [["r", name, None] for name in NAMES]
    return shared_reads(
        [template("txn", reads, key=key) for key in last_used(recorded)], concurrency
    )


def _reads_only(op: Op) -> bool:
    return op.f == "txn" and reads_only(op)


MIXED = Workload(
    name="mixed",
    description=(
        "every kind of operation runs on keys whose values change type; results and errors must "
        "be linearizable"
    ),
    model="mixed",
    reads=frozenset({"read"}),
    writes=frozenset({*WEIGHTS} - {"read"}),
    options=MixedOptions,
    validate=validate,
    generator=main_ops,
    final_generator=final_reads,
    client=MixedClient,
    needs=frozenset({"get", "put", "delete", "cas", "append", "add", "txn", "attempt"}),
    consistency=lambda options: options.consistency,
    sessions=lambda options: options.sessions,
    is_read_only=_reads_only,
)

"""Writes the histories of a correct store, or of one that answers wrongly once, in any format."""

import random
from collections.abc import Callable, Iterable, Iterator
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from labrys.checkers.formats.jepsen_edn import jepsen_lines
from labrys.checkers.op import Op, OpType

_FUNCTIONS = {
    "cas-register": ("read",) * 5 + ("write",) * 3 + ("cas",) * 2,
    "kv": ("get",) * 9 + ("append",) * 9 + ("put",) * 2,
    "set": ("read",) + ("add",) * 4,
    "append": ("read", "append"),
    "fifo-queue": ("enqueue", "dequeue"),
    "counter": ("read", "add"),
    "mutex": ("acquire", "release"),
}
_OBSERVERS = ("read", "get", "dequeue")


class Shape(NamedTuple):
    """What a history is like."""

    model: str = "cas-register"
    keys: int = 10
    """How many are in use at a time."""
    per_key: int | None = 200
    """After this many operations a new key takes the place of an old one, as in Jepsen."""
    clients: int = 5
    values: int | None = None
    """None: all written values are distinct."""
    timeouts: float = 0
    """The share of operations with an unknown outcome. Half of them take effect."""
    is_wrong: bool = False
    """Whether one read in the last tenth returns the first value that its key had."""
    form: str = "jsonl"


class _Store:
    """The objects, to which each operation is applied at once."""

    def __init__(self, model: str) -> None:
        self._model = model
        self.held: dict[str | None, Any] = {}

    def apply(self, op: Op) -> tuple[OpType, Any]:
        """Return the outcome of an operation, and the value of its completion."""
        held, key, value = self.held, op.key, op.value
        now: Any = held.get(key)
        match op.f, self._model:
            case "read", "set" | "append":
                value = (sorted if self._model == "set" else list)(now or ())
            case "read", "counter":
                value = now or 0
            case "read" | "get", _:
                value = now
            case "dequeue", _:
                value = now.pop(0) if now else None
            case "write" | "put", _:
                held[key] = value
            case "cas", _ if now == value[0]:
                held[key] = value[1]
            case "acquire" | "release", _ if bool(now) != (op.f == "acquire"):
                held[key] = not now
            case "cas" | "acquire" | "release", _:
                return OpType.FAIL, value
            case _, "kv" | "counter":
                held[key] = now + value if now else value
            case _:
                held.setdefault(key, []).append(value)
        return OpType.OK, value


def events(shape: Shape, operations: int, seed: int) -> Iterator[Op]:
    """Yield the events of clients that call, take effect and return in a random order."""
    draw, store = random.Random(seed).random, _Store(shape.model)
    functions = [f for f in _FUNCTIONS[shape.model] if f != "cas" or shape.form in _OF_EVENTS]
    keys, uses = [f"k{n}" for n in range(shape.keys)], [0] * shape.keys
    index, fresh, new_keys = count(), count(1), count(shape.keys)
    processes = [*range(shape.clients)]
    doing: dict[int, tuple[Op, tuple[OpType, Any] | None]] = {}
    first_reads: dict[str | None, tuple[int, Any]] = {}
    time, begun, is_wrong = 0, 0, shape.is_wrong

    def argument(f: str, key: str) -> Any:
        if f in _OBSERVERS or shape.model in ("mutex", "counter"):
            return 1 if f == "add" else None
        new = int(draw() * shape.values) if shape.values else next(fresh)
        if f == "cas":
            return [int(draw() * shape.values) if shape.values else store.held.get(key, 0), new]
        return f"x{new}y" if shape.model == "kv" else new

    while begun < operations or doing:
        client, time = int(draw() * shape.clients), time + 1 + int(draw() * 60_000)
        if client not in doing:
            if begun < operations:
                begun, slot = begun + 1, int(draw() * shape.keys)
                uses[slot] += 1
                if shape.per_key and uses[slot] > shape.per_key:
                    keys[slot], uses[slot] = f"k{next(new_keys)}", 1
                f, key = functions[int(draw() * len(functions))], keys[slot]
                op = Op(
                    OpType.INVOKE, processes[client], f, next(index), time, key, argument(f, key)
                )
                doing[client] = op, None
                yield op
            continue
        op, ending = doing.pop(client)
        if ending is not None:
            kind, value = ending
            error = "timeout" if kind is OpType.INFO else None
            processes[client] += shape.clients if error else 0
            yield Op(kind, op.process, op.f, next(index), time, op.key, value, error)
        elif draw() < shape.timeouts:
            if draw() < 0.5:
                store.apply(op)
            doing[client] = op, (OpType.INFO, op.value)
        else:
            kind, value = store.apply(op)
            if is_wrong and op.f in _OBSERVERS and value:
                since, first = first_reads.setdefault(op.key, (begun, value))
                if begun > max(0.9 * operations, since + 50 * shape.keys) and first != value:
                    value, is_wrong = first, False
            doing[client] = op, (kind, value)


def _as_json(ops: Iterable[Op]) -> Iterator[str]:
    return (msgspec.json.encode(_fields(op)).decode() for op in ops)


def _fields(op: Op) -> dict[str, Any]:
    return {**msgspec.to_builtins(op), "value": op.value}


def _whole(ops: Iterable[Op]) -> Iterator[dict[str, Any]]:
    """Yield a record for each operation, as a Go program logs it when the operation is done."""
    calls = {}
    for op in ops:
        if op.type is OpType.INVOKE:
            calls[op.process] = op.time
        else:
            times = {"call": calls.pop(op.process), "return": None if op.error else op.time}
            yield {"client": op.process, "op": op.f, "key": op.key, "value": op.value, **times}


def _as_records(ops: Iterable[Op]) -> Iterator[str]:
    return (msgspec.json.encode(record).decode() for record in _whole(ops))


def _as_csv(ops: Iterable[Op]) -> Iterator[str]:
    yield "client,op,key,value,call,return"
    for record in _whole(ops):
        yield ",".join("" if cell is None else str(cell) for cell in record.values())


_OF_EVENTS = ("jsonl", "edn")
_WRITERS: dict[str, Callable[[Iterable[Op]], Iterator[str]]] = {
    "jsonl": _as_json,
    "edn": jepsen_lines,
    "records": _as_records,
    "csv": _as_csv,
}
JSON_TWINS = {"edn": "jsonl", "csv": "records"}
"""The JSON format that has the same history, for the others."""


def write(path: Path, shape: Shape, operations: int, seed: int) -> None:
    """Write a history."""
    with path.open("w") as file:
        lines = _WRITERS[shape.form](events(shape, operations, seed))
        file.writelines(f"{line}\n" for line in lines)

"""Time and memory of `labrys check` on a million operations, however they are written and given.

    python -m benchmarks.large [PART OF A NAME ...] [--count 1000000]

Each case is a command with default flags. Fails if one has the wrong verdict or takes more than
256 MiB.
"""

import argparse
import heapq
import os
import random
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from itertools import count as numbers
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from labrys.checkers.history import encode_op
from labrys.checkers.op import Op, OpType

_MIB_MAX = 256
_CLIENTS = 10
_LATENCY_NS = 500_000
_FUNCTIONS = {
    "kv": ("put", "get"),
    "fifo-queue": ("enqueue", "dequeue"),
    "set-full": ("add", "read"),
    "counter": ("add", "read"),
}


def as_events(ops: Iterable[Op]) -> Iterator[bytes]:
    """Yield lines as labrys records them."""
    return map(encode_op, ops)


def as_whole_operations(ops: Iterable[Op]) -> Iterator[bytes]:
    """Yield lines as a Go program logs them when an operation is done."""
    calls = {}
    for op in ops:
        if op.type is OpType.INVOKE:
            calls[op.process] = op.time
            continue
        record = {"client": op.process, "op": op.f, "key": op.key, "value": op.value}
        yield msgspec.json.encode(record | {"call": calls[op.process], "return": op.time})


class Case(NamedTuple):
    """A history, and how it comes to labrys."""

    model: str = "kv"
    keys: int = 1
    values: int | None = None
    """None: all are distinct."""
    is_wrong: bool = False
    is_piped: bool = False
    write: Callable[[Iterable[Op]], Iterator[bytes]] = as_events


CASES = {
    "one register, distinct values": Case(),
    "the same from standard input": Case(is_piped=True),
    "the same with a stale read": Case(is_wrong=True),
    "one register, 5 values": Case(values=5),
    "1,000 registers, 5 values": Case(keys=1_000, values=5),
    "1,000 registers, distinct values": Case(keys=1_000),
    "the same as whole operations": Case(keys=1_000, write=as_whole_operations),
    "1,000 queues": Case("fifo-queue", keys=1_000),
    "1,000 counters": Case("counter", keys=1_000),
    "20,000 sets": Case("set-full", keys=20_000),
}


def events(case: Case, count: int) -> Iterator[Op]:
    """Yield the events of a store in which each operation takes effect within its interval."""
    rng, index, fresh = random.Random(7), numbers(), numbers(1)
    change, look = _FUNCTIONS[case.model]
    store: dict[str, list[Any]] = {}
    due: list[tuple[int, int, str, Any]] = [(n, n, "call", None) for n in range(_CLIENTS)]
    begun, is_wrong = 0, case.is_wrong
    while due:
        time, process, step, op = heapq.heappop(due)
        if step == "call":
            if (begun := begun + 1) > count:
                continue
            f, key = rng.choice((change, look)), f"k{rng.randrange(case.keys)}"
            value = rng.randrange(case.values) if case.values else next(fresh)
            value = None if f == look else 1 if case.model == "counter" else value
            yield (op := Op(OpType.INVOKE, process, f, next(index), time, key, value))
        elif step == "effect":
            value = _applied(case.model, store.setdefault(op.key, []), op.value)
            if is_wrong and op.f == look and begun > 0.9 * count:
                value, is_wrong = store[op.key][0], False
            op = msgspec.structs.replace(op, type=OpType.OK, value=value)
        else:
            yield msgspec.structs.replace(op, index=next(index), time=time)
        then = {"call": "effect", "effect": "return", "return": "call"}[step]
        heapq.heappush(due, (time + rng.randrange(1, _LATENCY_NS), process, then, op))


def _applied(model: str, held: list[Any], value: Any) -> Any:
    """Return the answer to a change by `value`, or without one to a look."""
    if value is not None:
        held.append(value)
        return value
    if model in ("counter", "set-full"):
        return len(held) if model == "counter" else list(held)
    if not held:
        return None
    return held.pop(0) if model == "fifo-queue" else held[-1]


def measured(case: Case, path: Path) -> tuple[int, float, int]:
    """Return exit code, CPU seconds and the peak of memory in MiB."""
    labrys = Path(sys.executable).with_name("labrys")
    given = f"cat {path} | {labrys} check -" if case.is_piped else f"{labrys} check {path}"
    command = ["sh", "-c", f"{given} --model {case.model}"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        _, status, used = os.wait4(process.pid, 0)
    return os.waitstatus_to_exitcode(status), used.ru_utime + used.ru_stime, used.ru_maxrss >> 10


def main() -> int:
    """Measure the cases that are wanted, and return the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*")
    parser.add_argument("--count", type=int, default=1_000_000)
    flags = parser.parse_args()
    has_failed = False
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "history.jsonl"
        for name, case in CASES.items():
            if flags.parts and not any(part in name for part in flags.parts):
                continue
            with path.open("wb") as file:
                file.writelines(line + b"\n" for line in case.write(events(case, flags.count)))
            code, seconds, peak_mib = measured(case, path)
            has_failed |= code != case.is_wrong or peak_mib > _MIB_MAX
            print(f"{name:36} exit code {code} {seconds:6.1f} CPU s {peak_mib:5} MiB", flush=True)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())

"""The report data as the page carries it: JSON, and behind it long columns of numbers as bytes.

A hundred thousand operations have millions of digits, most of them random, and as digits they pack
badly. So the columns of numbers travel as bytes, all the lowest bytes of a column first, then all
the next ones: the higher ones are nearly always the same and cost nothing. Each column is sent as
what is small in it: an index as the distance to the one before, a node only where it is another one
than the thread spoke to before. `unpack.js` is the same backwards.

    gzip( JSON, line feed, bytes of the first column, bytes of the second column, ... )
"""

import gzip
import re
from array import array
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Any, Final

import msgspec

from labrys.control.report.labels import SHORT_NAMES
from labrys.control.report.schema import OK, OpColumns, ReportData

_NUMBERS: Final = (
    *("index", "ret_index", "call_delta", "took", "outcome", "thread", "process", "f", "key"),
    "node",
)
"""The columns that travel as bytes, in this order."""
_PAIR: Final = re.compile(r'\[([^\[\],"]+),([^\[\],"]+)\]')


def pack(data: ReportData) -> bytes:
    """Return `data` as compressed bytes."""
    ops = data.ops
    columns = _small(ops, data.concurrency)
    widths = {name: _width(columns[name]) for name in _NUMBERS}
    head = msgspec.to_builtins(data)
    head["ops"] = {
        name: value for name, value in head["ops"].items() if name not in (*_NUMBERS, "label")
    }
    head["ops"] |= {
        "count": len(ops.index),
        "widths": list(widths.items()),
        "short_names": SHORT_NAMES,
        "labels": _odd_labels(ops),
    }
    body = b"".join(_planes(columns[name], widths[name]) for name in _NUMBERS)
    return gzip.compress(msgspec.json.encode(head) + b"\n" + body, compresslevel=6, mtime=0)


def unpack(packed: bytes) -> dict[str, Any]:
    """Return what `pack` was given, as JSON values."""
    text, _, body = gzip.decompress(packed).partition(b"\n")
    head: dict[str, Any] = msgspec.json.decode(text)
    ops = head["ops"]
    count, at = ops.pop("count"), 0
    columns: dict[str, list[int]] = {}
    for name, width in ops.pop("widths"):
        planes = [body[at + k * count : at + (k + 1) * count] for k in range(width)]
        columns[name] = [int.from_bytes(digits, "little") for digits in zip(*planes, strict=True)]
        columns[name] = columns[name] or [0] * count
        at += width * count
    ops |= _whole(columns, head["concurrency"])
    odd, _ = ops.pop("labels"), ops.pop("short_names")
    ops["label"] = [
        odd[str(row)] if str(row) in odd else plain_label(ops["f_names"][f], value, result, outcome)
        for row, (f, value, result, outcome) in enumerate(
            zip(ops["f"], ops["value"], ops["result"], ops["outcome"], strict=True)
        )
    ]
    return head


def plain_label(f: str, value: str, result: str | None, outcome: int) -> str:
    """Return the label that follows from the texts of value and result."""
    word = SHORT_NAMES.get(f, f)
    if f == "cas" and (pair := _PAIR.fullmatch(value)):
        return f"{word} {pair[1]}→{pair[2]}"
    asked = "" if value == "null" else f" {value}"
    if outcome == OK and (f == "read" or result is not None):
        return f"{word}{asked if f != 'read' else ''}→{value if result is None else result}"
    return f"{word}{asked}"


def _odd_labels(ops: OpColumns) -> dict[int, str]:
    """By row: labels that do not follow from the rest."""
    return {
        row: label
        for row, (label, f, value, result, outcome) in enumerate(
            zip(ops.label, ops.f, ops.value, ops.result, ops.outcome, strict=True)
        )
        if label != plain_label(ops.f_names[f], value, result, outcome)
    }


def _small(ops: OpColumns, concurrency: int) -> dict[str, list[int]]:
    """The columns as small numbers, none of them negative."""
    rounds = [process // concurrency for process in ops.process]
    return {
        "index": [_zigzag(b - a) for a, b in pairwise([0, *ops.index])],
        "ret_index": [
            0 if back < 0 else _zigzag(back - there) + 1
            for there, back in zip(ops.index, ops.ret_index, strict=True)
        ],
        "call_delta": [_zigzag(delta) for delta in ops.call_delta],
        "took": [took + 1 for took in ops.took],
        "outcome": ops.outcome,
        "thread": ops.thread,
        "process": _by_thread(ops.thread, rounds, 0, lambda now, before: _zigzag(now - before)),
        "f": ops.f,
        "key": [key + 1 for key in ops.key],
        "node": _by_thread(ops.thread, ops.node, -2, lambda a, b: 0 if a == b else a + 2),
    }


def _whole(columns: dict[str, list[int]], concurrency: int) -> dict[str, list[int]]:
    """The columns as they were before `_small`."""
    index: list[int] = []
    for step in columns["index"]:
        index.append((index[-1] if index else 0) + _unzigzag(step))
    rounds: dict[int, int] = {}
    nodes: dict[int, int] = {}
    process: list[int] = []
    node: list[int] = []
    for thread, turn, other in zip(
        columns["thread"], columns["process"], columns["node"], strict=True
    ):
        rounds[thread] = rounds.get(thread, 0) + _unzigzag(turn)
        process.append(thread + concurrency * rounds[thread])
        nodes[thread] = other - 2 if other else nodes[thread]
        node.append(nodes[thread])
    return {
        **columns,
        "index": index,
        "ret_index": [
            there + _unzigzag(step - 1) if step else -1
            for there, step in zip(index, columns["ret_index"], strict=True)
        ],
        "call_delta": [_unzigzag(delta) for delta in columns["call_delta"]],
        "took": [took - 1 for took in columns["took"]],
        "process": process,
        "key": [key - 1 for key in columns["key"]],
        "node": node,
    }


def _by_thread(
    threads: Sequence[int], values: Sequence[int], first: int, step: Callable[[int, int], int]
) -> list[int]:
    """Each value told by the one before it in its thread."""
    last: dict[int, int] = {}
    told: list[int] = []
    for thread, value in zip(threads, values, strict=True):
        told.append(step(value, last.get(thread, first)))
        last[thread] = value
    return told


def _zigzag(value: int) -> int:
    return 2 * value if value >= 0 else -2 * value - 1


def _unzigzag(value: int) -> int:
    return value // 2 if value % 2 == 0 else -(value + 1) // 2


def _width(values: Sequence[int]) -> int:
    """How many bytes the largest value needs."""
    return (max(values, default=0).bit_length() + 7) // 8


def _planes(values: Sequence[int], width: int) -> bytes:
    size = 8
    packed = array("Q", values)
    octets = packed.tobytes()
    return b"".join(octets[plane::size] for plane in range(width))

"""How a history notes that a move begins, and that it gives up its slow files."""

from collections.abc import Iterable
from itertools import zip_longest
from typing import Final

from labrys.checkers.history import FOREVER, PHASE
from labrys.checkers.op import NEMESIS, Op
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.workloads.generator import mark

_SLOW: Final = "slow_files"
FAST_FILES: Final = mark("log", {_SLOW: False})


def mark_of(number: int, move: Move) -> Op:
    """Return the op with which the history notes that a move begins."""
    return mark("log", {"move": number, **move.given})


def number_of(op: Op) -> int | None:
    """Return the number of the move that an op marks; None for any other op."""
    is_mark = op.process == NEMESIS and op.f == "log" and isinstance(op.value, dict)
    return op.value.get("move") if is_mark else None


def slow_times(ops: Iterable[Op]) -> list[tuple[int, int]]:
    """Return the times in which a move had slow files."""
    marks = [
        op
        for op in ops
        if op.process == NEMESIS
        and (op.f == PHASE or op.value == FAST_FILES.value or number_of(op) is not None)
    ]
    return [
        (op.time, after.time if after else FOREVER)
        for op, after in zip_longest(marks, marks[1:])
        if op.f != PHASE and op.value.get(_SLOW)
    ]

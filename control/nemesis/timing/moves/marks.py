"""How a history notes that a move begins."""

from labrys.checkers.op import NEMESIS, Op
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.workloads.generator import mark


def mark_of(number: int, move: Move) -> Op:
    """Return the op with which the history notes that a move begins."""
    return mark("log", {"move": number, **move.given})


def number_of(op: Op) -> int | None:
    """Return the number of the move that an op marks; None for any other op."""
    is_mark = op.process == NEMESIS and op.f == "log" and isinstance(op.value, dict)
    return op.value.get("move") if is_mark else None

"""Histories that are written by hand, and their verdicts."""

from collections.abc import Sequence
from typing import Any

import labrys.checkers
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult


def ran(*steps: tuple[Any, ...], key: str | None = None) -> list[Op]:
    """Return operations one after the other: (f, argument, result), or (..., "info" or "fail")."""
    ops = []
    for number, (f, asked, answered, *outcome) in enumerate(steps):
        kind = OpType(outcome[0]) if outcome else OpType.OK
        process = number * 7
        ops += [
            Op(OpType.INVOKE, process, f, value=asked, key=key, time=2 * number * 10**6),
            Op(kind, process, f, value=answered, key=key, time=(2 * number + 1) * 10**6),
        ]
    return ops


def under(key: str | None, ops: Sequence[Op]) -> list[Op]:
    """Return the same operations by other processes, on another key and without times."""
    return [Op(op.type, int(op.process) + 100, op.f, key=key, value=op.value) for op in ops]


def overlapping(*steps: tuple[Any, ...]) -> list[Op]:
    """Return operations that all overlap: every call comes before every return."""
    ops = under(None, ran(*steps))
    return sorted(ops, key=lambda op: op.type is not OpType.INVOKE)


def judged(ops: Sequence[Op], model: str, **how: Any) -> CheckResult:
    return labrys.checkers.check(History(ops), model, **how)

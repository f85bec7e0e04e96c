"""Judges the registers of a history file without keeping its operations; see live/columns.py."""

from collections.abc import Collection, Iterable
from itertools import chain
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Limits
from labrys.checkers.formats.json_events import may_have_halves
from labrys.checkers.history import History
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.live.columns import Columns
from labrys.checkers.live.register import Unfit
from labrys.checkers.models.model import Model
from labrys.checkers.op import Op
from labrys.checkers.verdict import CheckResult
from labrys.control.judging import judge
from labrys.control.judging.cores import spread
from labrys.control.judging.event_lines import decoded, opened, whole_lines, with_invocations

_decode: Final = msgspec.json.Decoder(Op).decode_lines
_SPREAD_MIN: Final = 250_000
"""From so many operations on it pays to use all cores."""


class InColumns(NamedTuple):
    """What was found, and whether half a line at the end of the file was left out."""

    result: CheckResult
    torn: bool


def judge_in_columns(path: Path, main: Linearizable, budget: Limits) -> InColumns:
    """Judge the registers of a file of JSON lines.

    Raises Unfit if this history has to be read as a whole, and OSError.
    """
    columns, torn = read_columns(path, main.model)
    if not columns.is_observed():
        raise Unfit("nothing was observed")
    deadline = Budget(budget)
    keys = columns.keys

    def is_proven(place: int) -> bool:
        return columns.is_proven(keys[place], deadline.part(budget.moves))

    answers: Iterable[bool]
    if columns.operations < _SPREAD_MIN:
        answers = map(is_proven, range(len(keys)))
    else:
        answers = spread(is_proven, len(keys))
    doubtful = {key for key, proven in zip(keys, answers, strict=True) if not proven}
    if not doubtful:
        return InColumns(main.proven(len(keys), columns.operations), torn)
    history = _history_of(path, doubtful)
    found = judge.judge_history(main, history, budget)[main.name]
    if len(doubtful) == len(keys):
        return InColumns(found, torn)
    rest = main.proven(len(keys) - len(doubtful), columns.operations - len(history))
    return InColumns(main.together([rest, found]), torn)


def read_columns(path: Path, model: Model) -> tuple[Columns, bool]:
    """Read a file of JSON lines, and say whether half a line at its end was left out.

    Raises Unfit and OSError.
    """
    columns = Columns(model)
    taken = 0
    with opened(path) as file:
        for lines in whole_lines(file):
            columns.add(_events(lines))
            taken += len(lines)
        torn = taken < file.tell()
    columns.end()
    return columns, torn


def _history_of(path: Path, keys: Collection[str | None]) -> History:
    """Read the file again for the operations on these keys."""
    with opened(path) as file:
        ops = chain.from_iterable(map(_events, whole_lines(file)))
        return History([op for op, invoke in with_invocations(ops) if invoke.key in keys])


def _events(lines: bytes) -> list[Op]:
    if may_have_halves(lines):
        raise Unfit("its texts may have half characters in them")
    return decoded(lines, _decode)

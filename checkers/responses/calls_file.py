"""The file `calls.jsonl`, which lies beside the history of a run and holds the recorded calls.

Each line belongs to the completion with that index, and the lines are in the order of the history:

    {"op": 21, "calls": [["add", ["k0", 1], "ok", 7]]}
"""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import force_setattr

from labrys.checkers.formats.packed import open_lines, stored_path
from labrys.checkers.history import History, HistoryError, read_history
from labrys.checkers.op import Op
from labrys.checkers.responses.calls import Call

CALLS: Final = "calls.jsonl"


class _Line(msgspec.Struct, gc=False):
    op: int
    calls: tuple[Call, ...]


_decoder: Final = msgspec.json.Decoder(_Line)


def line_of(completion: Op) -> bytes:
    """Return the line for a completion that has calls."""
    return msgspec.json.encode(_Line(completion.index, completion._calls or ())) + b"\n"


def with_calls(ops: Iterable[Op], history: Path) -> Iterator[Op]:
    """Yield events of a history file, with the calls that are stored beside it.

    Raises HistoryError for a damaged line, and OSError.
    """
    lines = _lines(history.with_name(CALLS))
    line = next(lines, None)
    for op in ops:
        while line is not None and line.op <= op.index:
            if line.op == op.index:
                force_setattr(op, "_calls", line.calls)
            line = next(lines, None)
        yield op


def read_with_calls(path: Path) -> History:
    """Return the history of a run with its calls. Raises HistoryError and OSError."""
    history = read_history(path)
    for _ in with_calls(history.ops, path):
        pass
    return history


def _lines(path: Path) -> Iterator[_Line]:
    if not stored_path(path).is_file():
        return
    with open_lines(path) as file:
        for number, text in enumerate(file, 1):
            if not text.endswith(b"\n"):
                return  # the run was killed in the middle of it
            try:
                yield _decoder.decode(text)
            except (ValueError, RecursionError) as error:
                raise HistoryError(
                    f"{path}:{number}: damaged: {error}; delete this file to check the history "
                    "without it"
                ) from None

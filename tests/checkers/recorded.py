"""Judging a text as `labrys check` judges the file that holds it."""

import tempfile
from pathlib import Path
from typing import Any

import labrys.checkers
from labrys.checkers.history import History
from labrys.checkers.verdict import CheckResult


def read_text(text: str | bytes, *, keyed: bool | None = None, **how: Any) -> History:
    """Return the history that a file with this text is."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "history"
        path.write_bytes(text.encode() if isinstance(text, str) else text)
        return labrys.checkers.read(path, keyed=keyed, **how)


def judge_text(
    text: str | bytes, model: str, *, keyed: bool | None = None, **how: Any
) -> CheckResult:
    """Return the verdict about a file with this text."""
    return labrys.checkers.check(read_text(text, keyed=keyed), model, **how)


def edn(*events: str) -> str:
    """Return events in EDN, each from its `process type f [value]`."""
    lines = []
    for event in events:
        process, kind, f, value = (*event.split(maxsplit=3), "nil")[:4]
        lines.append(f"{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
    return "".join(lines)

"""History and op types, verdicts, models and the checkers that judge a history.

For notebooks and other people's tests: `read` a history file, then `check` it; docs/checkers.md
has examples.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import labrys.moved  # noqa: F401 - serves the module paths of earlier releases

if TYPE_CHECKING:
    from labrys.checkers.history import History
    from labrys.checkers.models.model import Model
    from labrys.checkers.verdict import CheckResult

# What is imported from here stays light: a node and `labrys --help` pass through it.


def read(
    path: str | Path | Sequence[str | Path],
    file_format: str = "auto",
    *,
    keyed: bool | None = None,
    fields: Mapping[str, str | Sequence[str]] | None = None,
    ops: Mapping[Any, str] | None = None,
    outcomes: Mapping[Any, str] | None = None,
) -> "History":
    """Read a history file: JSON, CSV, Jepsen's EDN or console log, or Porcupine's kv format.

    Several paths are joined by their times. `keyed`: whether the values are [key, value]; None:
    look at them. `fields`, `ops` and `outcomes` say what `--field`, `--op` and `--outcome` do:
    `{"call": "t0", "ignore": ["a", "b"]}`, `{0: "get"}`, `{"busy": "fail"}`. Raises `HistoryError`
    naming path and line, and `ValueError` for a wrong argument.
    """
    from labrys.checkers.formats._records.layout import layout_from
    from labrys.checkers.formats.read import read_any

    paths = path if isinstance(path, Sequence) and not isinstance(path, str) else [path]
    if not paths:
        raise ValueError("no file to read: give at least one path")
    layout = layout_from(fields or {}, ops or {}, outcomes or {})
    return read_any(paths[0], file_format, keyed=keyed, layout=layout, joined=paths[1:])


def check(history: "History", model: "str | Model", **how: Any) -> "CheckResult":
    """Judge a history by a model of your own or one that `labrys check --model` knows.

    `how` is what `labrys check` takes: `initial`, `nil_read`, `failed_cas`, `level`, `all_keys`.
    The search is bounded by work alone, so the answer is the same on every machine. Raises
    `ValueError` for an unknown model, or an option that means nothing to it.
    """
    from labrys.checkers.catalogue import checker_for, default_nil_read
    from labrys.checkers.checker import Evidence, judged
    from labrys.checkers.linearizability.checker import Linearizable

    if not isinstance(model, str):
        return judged(Linearizable(model, **how), history, Evidence())
    nil_read = default_nil_read(model, history.readings.get("format", ""))
    return judged(checker_for(model, **{"nil_read": nil_read, **how}), history, Evidence())

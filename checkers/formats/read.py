"""Reading histories that other tools wrote, as our own.

jsonl         JSON events, one a line or in an array, or whole operations (json_events.py)
jepsen-edn    EDN maps with :process, :type, :f, :value, one after another or in one collection
jepsen-log    what Jepsen prints, or its events alone (jepsen_log.py)
porcupine-kv  EDN maps with a :key, one a line
polysi        transactions of sessions, as PolySI and plume have them (sessions.py)
dbcop         the same, as dbcop has them
"""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Final

from labrys.checkers.formats.edn_events import read_edn
from labrys.checkers.formats.edn_lines import read_event_lines
from labrys.checkers.formats.event import Events
from labrys.checkers.formats.jepsen_log import is_log, read_log
from labrys.checkers.formats.json_events import read_json
from labrys.checkers.formats.keyed import by_value, is_keyed
from labrys.checkers.formats.order import Arranged, arrange
from labrys.checkers.formats.sessions import format_of, read_dbcop, read_polysi
from labrys.checkers.formats.text_file import LineError, read_head, read_unpacked
from labrys.checkers.history import Doubt, History, HistoryError, unreadable

AUTO: Final = "auto"
FORMATS: Final = ("jsonl", "jepsen-edn", "jepsen-log", "porcupine-kv", "polysi", "dbcop")

INITIAL: Final = {"porcupine-kv": ""}
"""What an object of the format reads as before anything was written, where that is no null."""
_PORCUPINE: Final = re.compile(r'\{(?=[^}]*:f :(?:get|put|append)\b)(?=[^}]*:key ")')


def read_any(path: str | Path, form: str = AUTO, *, keyed: bool | None = None) -> History:
    """Read a history file in one of `FORMATS`; `auto` looks at how it begins.

    `keyed`: whether the values of the clients' ops are [key, value]. None: look at them.
    Raises `HistoryError` naming path and line; `OSError` when the file cannot be read.
    """
    return _arranged(path, detect(path) if form == AUTO else form, keyed=keyed).history


def with_line(path: str | Path, form: str, history: History, error: HistoryError) -> HistoryError:
    """Return `error` with path and line of the op that it is about.

    `history` was read from there.
    """
    index = error.op_index
    # Before there was that field, models of users could name the op only in this way.
    if index is None and (named := re.match(r"op (\d+):", str(error))):
        index = int(named[1])
    if index is None:
        return HistoryError(f"{path}: {error}", error.position)
    position = next(place for place, op in enumerate(history.ops) if op.index == index)
    line = _arranged(path, form, keyed=False).lines[position]
    return HistoryError(f"{path}:{line}: {error}", position, op_index=index)


def detect(path: str | Path) -> str:
    """Return the format of a history file by its first words. Raises `HistoryError` if unknown."""
    head = re.sub(r"\A(?:\s|(?:# |#!|//)[^\n]*\n)+", "", read_head(path))
    if not head:
        return "jsonl"  # nothing is a history of nothing, whatever its format
    if is_log(head):
        return "jepsen-log"
    if (by_session := format_of(head)) is not None:
        return by_session
    if re.match(r'[\[\s]*\{\s*"[^"]*"\s*:', head):
        return "jsonl"
    if re.match(r"[\[({;#]", head):
        return "porcupine-kv" if _PORCUPINE.match(head) else "jepsen-edn"
    raise HistoryError(f"{path}: not one of the formats {', '.join(FORMATS)}")


def _arranged(path: str | Path, form: str, *, keyed: bool | None) -> Arranged:
    try:
        events = _READERS[form](read_unpacked(path))
        seen = is_keyed(events.ops) if keyed is None else keyed
        if seen:
            return arrange(by_value(events), {"format": form, "keyed": True})
        doubts = () if seen is False else (_about_keys(events),)
        return arrange(events, {"format": form}, doubts)
    except (LineError, UnicodeDecodeError) as error:
        raise unreadable(path, error) from None
    except RecursionError:
        raise HistoryError(f"{path}: nested too deeply") from None


def _about_keys(events: Events) -> Doubt:
    return Doubt(
        "every value is a pair, which may be [key, value]",
        "--keyed says that they are, --no-keyed that each is one value",
        lambda: arrange(by_value(events)).history,
        only_invalid=True,
    )


def _read_edn(text: bytes) -> Events:
    events = read_event_lines(text)
    return read_edn(text) if events is None else events


_READERS: Final[dict[str, Callable[[bytes], Events]]] = {
    "jsonl": read_json,
    "jepsen-edn": _read_edn,
    "jepsen-log": read_log,
    "porcupine-kv": _read_edn,
    "polysi": read_polysi,
    "dbcop": read_dbcop,
}

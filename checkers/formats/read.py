"""Reading histories that other tools wrote, as our own.

jsonl         JSON events, one a line or in an array, or whole operations (json_events.py)
jepsen-edn    EDN maps with :process, :type, :f, :value, one after another or in one collection
jepsen-log    what Jepsen prints, or its events alone (jepsen_log.py)
porcupine-kv  EDN maps with a :key, one a line
polysi        transactions of sessions, as PolySI and plume have them (sessions.py)
dbcop         the same, as dbcop has them
csv, tsv      a table with an event or a whole operation in each row (_table.py)
"""

import re
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from labrys.checkers.formats.edn import read_recorded
from labrys.checkers.formats.edn_events import plain_fields
from labrys.checkers.formats.edn_lines import read_event_lines
from labrys.checkers.formats.event import Events, assert_ok_without_error, events_of
from labrys.checkers.formats.jepsen_log import is_log, read_log
from labrys.checkers.formats.json_events import json_values, read_json
from labrys.checkers.formats.keyed import by_value, is_keyed
from labrys.checkers.formats.order import Arranged, arrange
from labrys.checkers.formats.records.layout import USUAL, Layout, UnclearLine, layout_of
from labrys.checkers.formats.sessions import format_of, read_dbcop, read_polysi
from labrys.checkers.formats.text_file import (
    LineError,
    assert_no_archive,
    read_head,
    read_unpacked,
)
from labrys.checkers.history import Doubt, History, HistoryError, unreadable
from labrys.checkers.op import Op, OpType

if TYPE_CHECKING:
    from labrys.checkers.formats.intervals import Pairs

AUTO: Final = "auto"
FORMATS: Final = (
    "jsonl",
    "jepsen-edn",
    "jepsen-log",
    "porcupine-kv",
    "polysi",
    "dbcop",
    "csv",
    "tsv",
)

INITIAL: Final = {"porcupine-kv": ""}
"""What an object of the format reads as before anything was written, where that is no null."""
_PORCUPINE: Final = re.compile(r'\{(?=[^}]*:f :(?:get|put|append)\b)(?=[^}]*:key ")')
EMPTY_READ: Final = 'a read returned "", which may mean that it found nothing'
PAIRS: Final = "every value is a pair, which may be [key, value]"
_FILE_LINES: Final = 1 << 40
"""The lines of joined files are numbered as if each file had so many."""
_RETRIED_BYTES_MAX: Final = 1 << 20
_RETRIES_MAX: Final = 12
_FURTHER_MAX: Final = 3
_FUNCTIONS: Final = (
    ("get", "read", "r", "load", "lookup", "fetch", "dequeue", "pop"),
    ("put", "write", "w", "set", "store", "insert", "update", "enqueue", "push", "add"),
    ("acquire", "lock"),
    ("release", "unlock"),
    ("delete", "remove"),
)
"""Names that may be meant for one another."""


def read_any(
    path: str | Path,
    form: str = AUTO,
    *,
    keyed: bool | None = None,
    layout: Layout = USUAL,
    joined: Sequence[str | Path] = (),
) -> History:
    """Read a history file in one of `FORMATS`; `auto` looks at how it begins.

    `keyed`: whether the values of the clients' ops are [key, value]. None: look at them.
    `layout`: what is said about its records. `joined`: further files of the same history.
    Raises `HistoryError` naming path and line; `OSError` when the file cannot be read.
    """
    paths = (path, *joined)
    return _arranged(paths, detect_all(paths) if form == AUTO else form, layout, keyed).history


def with_line(path: str | Path, form: str, history: History, error: HistoryError) -> HistoryError:
    """Return `error` with path and line of the op that it is about.

    `history` was read from there, and from the files and with the layout that its readings name.
    """
    index = error.op_index
    if index is None:
        return HistoryError(f"{path}: {error}", error.position)
    position = next(place for place, op in enumerate(history.ops) if op.index == index)
    readings = history.readings
    paths = readings.get("joined", [path])
    layout = layout_of(*(readings.get(name, ()) for name in Layout.__struct_fields__))
    number, line = divmod(_arranged(paths, form, layout, False).lines[position], _FILE_LINES)
    hint = "" if form in FIXED else _about_functions(history, error.functions)
    return HistoryError(f"{paths[number]}:{line}: {error}{hint}", position, op_index=index)


def detect(path: str | Path) -> str:
    """Return the format of a history file by its first words. Raises `HistoryError` if unknown."""
    try:
        assert_no_archive(path)
    except LineError as error:
        raise HistoryError(f"{path}: {error}") from None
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
    from labrys.checkers.formats.records import table as _table

    if (table := _table.format_of(head)) is not None:
        return table
    raise HistoryError(
        f"{path}: not one of the formats {', '.join(FORMATS)}; convert it to JSON Lines or CSV, "
        "as `labrys docs history-formats` describes"
    )


def detect_all(paths: Sequence[str | Path]) -> str:
    """Return the format of files that are joined. Raises `HistoryError` if they have several."""
    formats = {detect(path): path for path in paths if len(paths) == 1 or read_head(path).strip()}
    if len(formats) > 1:
        found = " and ".join(f"{path} is {form}" for form, path in formats.items())
        raise HistoryError(f"joined files must have the same format, but {found}")
    return next(iter(formats), "jsonl")


def read_text(text: bytes, form: str, layout: Layout = USUAL) -> Events:
    """Return the events of a text, or of some whole lines of it. Raises `LineError`."""
    with _long_numbers_refused(text):
        if form == "jsonl":
            return read_json(text, layout)
        if form in ("csv", "tsv"):
            from labrys.checkers.formats.records.table import read_table

            return read_table(text, form, layout)
        return FIXED[form](text) if form in FIXED else _read_edn(text, layout)


@contextmanager
def _long_numbers_refused(text: bytes) -> Iterator[None]:
    """Raise `LineError` where Python refuses to convert a number of `text` for its length."""
    try:
        yield
    except ValueError as error:
        if "integer string conversion" not in str(error):
            raise
        digits_max = sys.get_int_max_str_digits()
        number = re.search(rb"(?<!\d)\d{%d}" % (digits_max + 1), text)
        line = getattr(error, "line", text.count(b"\n", 0, number.start() if number else 0) + 1)
        raise LineError(f"a number has more than {digits_max} digits", line) from None


def read_pairs(text: bytes, form: str, layout: Layout = USUAL) -> "tuple[Pairs, Events] | None":
    """Return the whole operations of JSON or a table as they are written, and no events but what
    is known of them; None if the records are events. Raises `LineError`."""
    from labrys.checkers.formats.intervals import are_whole, pairs_in
    from labrys.checkers.formats.records.records import Records
    from labrys.checkers.formats.records.table import table_values

    guesses: frozenset[str] = frozenset()
    values: Sequence[tuple[object, int]]
    if form == "jsonl":
        values, torn = json_values(text)
    else:
        with _long_numbers_refused(text):
            values, torn, guesses = table_values(text, form, layout)
    records = Records(values, layout)
    if not are_whole(records):
        return None
    pairs, about = pairs_in(records)
    return pairs, about._replace(torn=torn, guesses=about.guesses | guesses)


def _arranged(
    paths: Sequence[str | Path], form: str, layout: Layout, keyed: bool | None
) -> Arranged:
    if form not in FORMATS:
        raise HistoryError(f"no format {form!r}: choose from {', '.join((AUTO, *FORMATS))}")
    if layout and form in FIXED:
        flags = ", ".join(layout.flag_names())
        raise HistoryError(f"{paths[0]}: {flags}: a file of the format {form} has no named fields")
    if keyed and form in ("polysi", "dbcop"):
        raise HistoryError(
            f"{paths[0]}: --keyed: {form} transactions already contain their keys; remove this "
            "option"
        )
    if len({Path(path).resolve() for path in paths}) < len(paths):
        raise HistoryError(f"{paths[0]}: the same file is listed twice in the files to join")
    files = []
    for path in paths:
        with _located([path]):
            files.append(_read_file(path, form, layout))
    readings: dict[str, object] = {"format": form, **layout.readings()}
    with _located(paths):
        events = files[0] if len(files) == 1 else _joined(files)
        if len(files) > 1:
            readings["joined"] = [str(path) for path in paths]
        assert_named(paths[0], events, layout)
        seen = is_keyed(events.ops) if keyed is None else keyed
        if seen:
            return arrange(by_value(events), {**readings, "keyed": True})
        doubts = () if seen is False else (_about_keys(events),)
        return arrange(events, readings, (*doubts, *_about_empty(events, layout)))


@contextmanager
def _located(paths: Sequence[str | Path]) -> Iterator[None]:
    """Raise `HistoryError` with file and line for what cannot be read."""
    try:
        yield
    except LineError as error:
        number, line = divmod(error.line, _FILE_LINES)
        raise unreadable(paths[number], LineError(str(error), line)) from None
    except UnicodeDecodeError as error:
        raise unreadable(paths[0], error) from None
    except RecursionError:
        raise HistoryError(f"{paths[0]}: nested too deeply") from None


def _read_file(path: str | Path, form: str, layout: Layout) -> Events:
    text = read_unpacked(path)
    try:
        return read_text(text, form, layout)
    except UnclearLine as error:
        raise _with_flags(error, text, form, layout) from None


def _with_flags(error: UnclearLine, text: bytes, form: str, layout: Layout) -> LineError:
    """Return the error with all flags that the file seems to need, and the reason for each."""
    if len(text) > _RETRIED_BYTES_MAX:
        text = text[: text.rfind(b"\n", 0, _RETRIED_BYTES_MAX) + 1]
    guess, further = error.guess, []
    for _ in range(_RETRIES_MAX if guess else 0):
        try:
            read_text(text, form, layout + guess)
        except UnclearLine as then:
            if not then.guess or then.guess.flags() in (layout + guess).flags():
                break
            further.append(f"\n  line {then.line}: {str(then)[:170]}")
            guess += then.guess
        except (LineError, UnicodeDecodeError):
            break  # no flag helps there, and it is told once these are given
        else:
            break
    flags = f"\n  if that is what the file means, add: {guess.flags()}" if guess else ""
    return LineError("".join([str(error), *further[:_FURTHER_MAX], flags]), error.line)


def _joined(files: Sequence[Events]) -> Events:
    from labrys.checkers.formats.records.join import joined

    return joined(
        [
            events._replace(lines=[number * _FILE_LINES + line for line in events.lines])
            for number, events in enumerate(files)
        ]
    )


def assert_named(path: str | Path, events: Events, layout: Layout) -> None:
    """Raise `HistoryError` if `--field` names what no record has."""
    for ours, theirs in layout.fields:
        if events.ops and not any(f"{one}.".startswith(f"{theirs}.") for one in events.fields):
            raise HistoryError(
                f"{path}: --field {ours}={theirs}: no record has this field; the available fields "
                f"are {', '.join(sorted(events.fields))[:300]}"
            )


def _about_functions(history: History, known: Collection[str]) -> str:
    """Return the flags for the functions that a model knows by other names."""
    meant = [
        (f, next((one for one in alike if one in known), None))
        for f in sorted({operation.f for operation in history}.difference(known))
        for alike in _FUNCTIONS
        if f.lower() in alike
    ]
    flags = Layout(ops=tuple((f, ours) for f, ours in meant if ours is not None)).flags()
    return f"\n  if that is what the file means, add: {flags}" if flags else ""


def _about_keys(events: Events) -> Doubt:
    return Doubt(
        PAIRS,
        "use --keyed if the pairs are [key, value], or --no-keyed if each pair is a single value",
        lambda: arrange(by_value(events)).history,
        only_invalid=True,
    )


def _about_empty(events: Events, layout: Layout) -> tuple[Doubt, ...]:
    """Say that "" may stand for no value, as in Go, where no read has another way to say so."""
    if not events.is_foreign or not may_be_absent(events.ops, layout):
        return ()

    def without_empty() -> History:
        ops = [msgspec.structs.replace(op, value=_emptied(op.value)) for op in events.ops]
        return arrange(events._replace(ops=ops)).history

    hint = (
        'add --outcome \'""=absent\' if "" means not found, or --outcome \'""=ok\' if it is a value'
    )
    return (Doubt(EMPTY_READ, hint, without_empty, only_invalid=True),)


def may_be_absent(ops: Iterable[Op], layout: Layout) -> bool:
    reads = (op.value for op in ops if op.type is OpType.OK and op.f in ("get", "read"))
    return not layout.meaning("get", '""') and {one for one in reads if one in (None, "")} == {""}


def _emptied(value: object) -> object:
    return [*map(_emptied, value)] if isinstance(value, list) else None if value == "" else value


def _read_edn(text: bytes, layout: Layout) -> Events:
    events = None if layout else read_event_lines(text)
    if events is None:
        members, torn = read_recorded(text.decode())
        records = [(plain_fields(form), line) for form, line in members]
        events = events_of(records, torn=torn, layout=layout)
    if b":error" in text:
        assert_ok_without_error(events, are_remarks=True)
    return events


FIXED: Final[dict[str, Callable[[bytes], Events]]] = {
    "jepsen-log": read_log,
    "polysi": read_polysi,
    "dbcop": read_dbcop,
}
"""The readers of the formats whose fields have no names."""

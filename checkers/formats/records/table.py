"""CSV and TSV as programs and spreadsheets save them: a header, then a record in each row.

A cell has no type, and quotes around it say nothing. So the same text is the same value in every
row and column: a number, `true`, `false`, `null`, a JSON array or object, or else text.
"""

import csv
import io
import json
import re
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any, Final, NamedTuple

from labrys.checkers.formats.event import Events, assert_ok_without_error, events_of
from labrys.checkers.formats.records.layout import USUAL, Layout, word_of
from labrys.checkers.formats.records.names import RESULT, function_of
from labrys.checkers.formats.records.outcome import is_invocation
from labrys.checkers.formats.records.plan import TIMES, meaning_at
from labrys.checkers.formats.text_file import LineError
from labrys.checkers.text import counted

DELIMITERS: Final = {"csv": ",;|", "tsv": "\t"}
_TITLE_LINES_MAX: Final = 20
_NAME: Final = re.compile(r"[^\W\d][\w .()\[\]/?-]{0,40}")
_VALUES: Final = ("value", "input", "output", "expected", "new", RESULT)
_INTEGER: Final = re.compile(r"(0|-?[1-9]\d{0,30})(?:\.0+)?")
_DECIMAL: Final = re.compile(r"-?\d+[.,]\d+(?:[eE]-\d+)?|\d+[eE]-\d+")
_GROUPED: Final = re.compile(r"[1-9]\d{0,2}([.,])\d{3}")
_ROUNDED: Final = re.compile(r"\d(?:[.,]\d+)?E\+\d+")
_NULLS: Final = ("", "null", "NULL", "nil", "<nil>", "None", "\\N", "NaN", "nan", "NA", "N/A")
_WRITES: Final = ("put", "write", "append", "enqueue", "push")
_WORDS: Final = {"true": True, "false": False}
_FIELD_CHARS_MAX: Final = 1 << 30


class Header(NamedTuple):
    """The row that names the columns."""

    line: int
    delimiter: str
    names: list[str]
    is_sure: bool
    """Whether several names are known."""


def format_of(head: str) -> str | None:
    """Return `csv` or `tsv` for a text that begins as such a table does, or else None."""
    header = header_of(head, "".join(DELIMITERS.values()), USUAL)
    if header is None or (header.line > 1 and not header.is_sure):
        return None
    return "tsv" if header.delimiter == "\t" else "csv"


def header_of(head: str, delimiters: str, layout: Layout) -> Header | None:
    """Return the header of a table, which may be below a title: the row with most known names."""
    said = {path: role for role, path in layout.fields}
    best: tuple[int, Header] | None = None
    for number, line in enumerate(islice(io.StringIO(head, newline=""), _TITLE_LINES_MAX), 1):
        for delimiter in delimiters:
            try:
                (row,) = csv.reader([line], delimiter=delimiter, skipinitialspace=True)
            except csv.Error:
                continue
            names = [name.strip().removeprefix("#").strip() for name in row]
            given = [name for name in names if name]
            known = sum(meaning_at(name, int, said) is not None for name in given)
            are_names = all(name in said or _NAME.fullmatch(name) for name in given)
            is_header = known > 2 or (are_names and len(given) > 2 and (known or " " not in line))
            if is_header and (best is None or known > best[0]):
                best = known, Header(number, delimiter, names, known > 2)
        if best is not None and best[0] > 2:
            break
    return None if best is None else best[1]


def read_table(text: bytes, form: str, layout: Layout = USUAL) -> Events:
    """Read the events or whole operations of a table. Raises `LineError`."""
    values, torn, guesses = table_values(text, form, layout)
    events = events_of(values, torn=torn, layout=layout)
    assert_ok_without_error(events)
    return events._replace(guesses=events.guesses | guesses)


def table_values(
    data: bytes, form: str, layout: Layout
) -> tuple[list[tuple[dict[str, Any], int]], bool, frozenset[str]]:
    """Return the records of a table with their lines, whether it is torn, and the guesses."""
    text = data.decode()
    header = header_of(text[: 1 << 16], DELIMITERS[form], layout)
    if header is None:
        if not text.strip():
            return [], False, frozenset()
        raise LineError(
            f"the {form} file needs a header row, such as client,op,key,value,call,return", 1
        )
    columns = _Columns(header, layout)
    rows = list(_rows(text, header))
    width = max(columns.places, default=0) + 1
    torn = bool(rows) and len(rows[-1][0]) < width and not text.endswith("\n")
    if torn:
        rows.pop()
    for row, line in rows:
        if len(row) < width or any(row[len(header.names) :]):
            message = (
                f"this row has {counted(len(row), 'cell')}, and the header {len(header.names)}"
            )
            raise LineError(message, line)
    are_texts = columns.joins_texts([row for row, _ in rows])
    values = [(columns.record(row, line, are_texts=are_texts), line) for row, line in rows]
    return values, torn, frozenset({"texts"} if are_texts else ()) | columns.keyed(rows)


class _Columns:
    """What the cells of each column are."""

    def __init__(self, header: Header, layout: Layout) -> None:
        said = {path: role for role, path in layout.fields}
        self._layout = layout
        self._ops = dict(layout.ops)
        self._names = header.names
        self._delimiter = header.delimiter
        self.places = [place for place, name in enumerate(header.names) if name]
        self._roles = {}
        for place in self.places:
            name = header.names[place]
            if header.names.count(name) > 1:
                raise LineError(f"two columns have the name {name!r}", header.line)
            meaning = meaning_at(name, int, said)
            self._roles[place] = meaning.role if meaning else ""
        self._functions = self._of("f") or self._of("kind")
        self._values = self._of(*_VALUES)
        self._types = self._of("type", "kind")
        self._are_whole = bool(self._of("call", "return", "duration"))

    def joins_texts(self, rows: Sequence[list[str]]) -> bool:
        """Whether the values are strings that are appended to, though they look like numbers."""
        has_lists = any(row[place][:1] == "[" for row in rows for place in self._values)
        return not has_lists and any(self._function(row) == "append" for row in rows)

    def record(self, row: list[str], line: int, *, are_texts: bool) -> dict[str, Any]:
        """Return the fields of a row. Raises `LineError`."""
        fields: dict[str, Any] = {}
        for place, role in self._roles.items():
            name, cell = self._names[place], row[place]
            if role == "key":
                fields[name] = cell or None
            elif role in TIMES:
                fields[name] = _time(cell, name, line, self._delimiter)
            elif are_texts and role in _VALUES:
                fields[name] = None if cell in _NULLS else cell
            else:
                fields[name] = _value(cell)
        is_blank = bool(self._values) and not any(row[place] for place in self._values)
        if is_blank and (f := self._function(row)) in _WRITES and self._asks(row):
            names = " or ".join(repr(self._names[place]) for place in self._values)
            raise LineError(
                f'this {f} has no value in {names}: fill in the value, null or ""', line
            )
        return fields

    def keyed(self, rows: Sequence[tuple[list[str], int]]) -> frozenset[str]:
        """Return whether there are keys, as a guess. Raises `LineError` where one is left out."""
        if not self._of("key"):
            return frozenset()
        place = self._of("key")[0]
        asking = [(row, line) for row, line in rows if self._asks(row)]
        lines = [line for row, line in asking if not row[place]]
        if 0 < len(lines) < len(asking):
            message = f"the cell for {self._names[place]!r} is empty, but other rows have a key"
            raise LineError(message, lines[0])
        return frozenset({"no keys"} if lines else ())

    def _asks(self, row: list[str]) -> bool:
        """Whether a row has the request in it: a completion need not repeat key and value."""
        return self._are_whole or any(
            is_invocation(row[place], self._layout) for place in self._types
        )

    def _function(self, row: list[str]) -> str | None:
        cell = next((row[place] for place in self._functions), None)
        return cell and (self._ops.get(cell) or function_of(cell))

    def _of(self, *roles: str) -> list[int]:
        return [place for place, role in self._roles.items() if role in roles]


def _rows(text: str, header: Header) -> Iterator[tuple[list[str], int]]:
    """Yield the rows below the header that say something, each with its first line."""
    lines = islice(io.StringIO(text, newline=""), header.line, None)
    is_tsv = header.delimiter == "\t"
    reader = csv.reader(lines, delimiter=header.delimiter, skipinitialspace=not is_tsv, strict=True)
    line = header.line + 1
    before = csv.field_size_limit(_FIELD_CHARS_MAX)
    try:
        for cells in reader:
            row = [cell.strip() for cell in cells]
            is_comment = bool(row) and row[0][:1] == "#" and len(row) < len(header.names)
            if any(row) and row != header.names and not is_comment:
                yield row, line
            line = header.line + reader.line_num + 1
    except csv.Error as error:
        raise LineError(f"a quote is in the wrong place: {error}", line) from None
    finally:
        csv.field_size_limit(before)


def _value(cell: str) -> Any:
    if cell in _NULLS:
        return None
    if whole := _INTEGER.fullmatch(cell):
        return int(whole[1])
    if cell[0] in '[{"':
        try:
            return _inner(json.loads(cell))
        except ValueError:
            return cell
    if _DECIMAL.fullmatch(cell) and "," not in cell and repr(float(cell)) == cell:
        return float(cell)
    return _WORDS.get(cell.lower(), cell)


def _inner(value: Any) -> Any:
    """Return JSON whose texts and numbers are what they would be in cells of their own."""
    if isinstance(value, list):
        return [_inner(member) for member in value]
    if isinstance(value, dict):
        return {name: _inner(member) for name, member in value.items()}
    return value if value in (None, "") else _value(word_of(value))


def _time(cell: str, name: str, line: int, delimiter: str) -> Any:
    if cell.isdecimal():
        return int(cell)
    if _ROUNDED.fullmatch(cell):
        raise LineError(
            f"{name!r} is {cell}: a spreadsheet has rounded the times; use the original file", line
        )
    # Where cells are a semicolon apart, a point may stand between thousands.
    if (grouped := _GROUPED.fullmatch(cell)) and (grouped[1] == "," or delimiter == ";"):
        raise LineError(
            f"{name!r} is {cell}, where {grouped[1]!r} could be a decimal or a thousands "
            "separator: save the times as integers without separators",
            line,
        )
    if _DECIMAL.fullmatch(cell) and not _INTEGER.fullmatch(cell):
        return float(cell.replace(",", "."))
    return None if cell == "-" else _value(cell)

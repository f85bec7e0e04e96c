"""Writes the table for other tools."""

import csv
import io
import re
import sqlite3
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from functools import partial
from typing import Final

import msgspec

from labrys.checkers.formats.streaming.spool import in_batches
from labrys.control.base.temporary import on_disk, temporary_folder
from labrys.control.errors import MachineError
from labrys.control.report.table.query import COLUMNS, INSERT
from labrys.control.report.table.row import Row

_BATCH: Final = 1_000
_PIECE_BYTES: Final = 1 << 20
_FORMULA: Final = r"\s*[=+@-]|[\t\r']"
_NUMBER_OR_DATE: Final = r"(?=.*\d)[\d\s.,:/%$()eET-]+\Z"
_PLAIN_NUMBER: Final = r"-?(?:0|[1-9]\d{0,14})(?:\.\d{0,8}[1-9])?\Z"
_MISREAD: Final = re.compile(f"(?!{_PLAIN_NUMBER})(?:{_FORMULA}|{_NUMBER_OR_DATE})")
"""Text that a spreadsheet would evaluate, or change: `=1+1`, `007`, `1/2` or a long number."""


def as_csv(rows: Iterable[Row]) -> Iterator[bytes]:
    """Yield CSV with a header. An apostrophe comes before text that a spreadsheet would misread."""
    yield f"{','.join(Row._fields)}\r\n".encode()
    for batch in in_batches(rows, _BATCH):
        csv.writer(text := io.StringIO()).writerows(
            [f"'{cell}" if type(cell) is str and _MISREAD.match(cell) else cell for cell in row]
            for row in batch
        )
        yield text.getvalue().encode()


def as_json_lines(rows: Iterable[Row]) -> Iterator[bytes]:
    """Yield an object for each row, a line each."""
    encode = msgspec.json.Encoder().encode_lines
    return (encode([row._asdict() for row in batch]) for batch in in_batches(rows, _BATCH))


def as_sqlite(rows: Iterable[Row]) -> Iterator[bytes]:
    """Yield a database with the table `run`. Raises MachineError."""
    try:
        with temporary_folder("table", on_disk()) as folder:
            with closing(sqlite3.connect(folder / "table")) as database, database:
                database.execute(f"CREATE TABLE run ({COLUMNS})")
                database.executemany(INSERT, rows)
            with (folder / "table").open("rb") as file:
                yield from iter(partial(file.read, _PIECE_BYTES), b"")
    except (OSError, sqlite3.Error) as error:
        raise MachineError(
            f"cannot write a temporary database: {error}; set TMPDIR to a folder with more space"
        ) from error


WRITERS: Final[dict[str, Callable[[Iterable[Row]], Iterator[bytes]]]] = {
    "csv": as_csv,
    "sqlite": as_sqlite,
    "jsonl": as_json_lines,
}

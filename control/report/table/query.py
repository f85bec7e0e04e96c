"""Selects rows with SQLite, and keeps the table of a long history for the next filter."""

import hashlib
import os
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from itertools import islice, starmap
from pathlib import Path
from typing import Final, NamedTuple, get_args, get_type_hints

from labrys.control.base.cache import cache_folder
from labrys.control.report.table.filter import FUNCTIONS, Condition
from labrys.control.report.table.row import Row
from labrys.node.storage.version import RELEASE

_TYPES: Final = {int: "INTEGER", float: "REAL", str: "TEXT"}
COLUMNS: Final = ", ".join(
    f"{name} {_TYPES[(*get_args(kind), kind)[0]]}" for name, kind in get_type_hints(Row).items()
)
INSERT: Final = f"INSERT INTO run VALUES ({', '.join('?' * len(Row._fields))})"
_INDEXED: Final = ("key", "duration_s")
_BATCH: Final = 5_000
_KEPT_BYTES_MIN: Final = 2 << 20
"""Smaller files are read again each time."""
_KEPT_MAX: Final = 3
_SUFFIX: Final = ".sqlite"


class Scope(NamedTuple):
    """The rows that a query can select at most. A source may leave out the others."""

    has_logs: bool = True
    key: str | None = None
    from_s: float | None = None
    to_s: float | None = None


class Source(NamedTuple):
    """A run or a history file."""

    name: str
    rows: Callable[[Scope], Iterable[Row]]
    """Yields them in order of time. Raises UsageError."""
    files: Sequence[Path] = ()
    """The rows stay the same as long as these files do, and `how` they are read."""
    how: str = ""


def selected(
    source: Source, condition: Condition, scope: Scope | None = None, *, keeps: bool = False
) -> Iterator[Row]:
    """Yield the rows that meet a condition. With `keeps`, the next query will be quick."""
    path = _place_of(source)
    with closing(sqlite3.connect(":memory:")) as database:
        for name, function in FUNCTIONS.items():
            database.create_function(name, -1, function, deterministic=True)

        def found() -> Iterator[Row]:
            query = f"SELECT * FROM run WHERE {condition.sql} ORDER BY {order}"
            return starmap(Row, database.execute(query, condition.parameters))

        order = "rowid"
        if path is not None and _attach(database, path):
            # With a plus, SQLite sorts what an index has found, and does not scan all rows.
            order = "+rowid" if {"key", "duration"} & condition.fields else order
            yield from found()
            return
        database.execute(f"CREATE TABLE run ({COLUMNS})")
        with closing(_Copy(database, path if keeps else None)) as copy:
            rows = iter(source.rows(Scope() if copy.is_wanted or scope is None else scope))
            while batch := [*islice(rows, _BATCH)]:
                with database:
                    database.execute("DELETE FROM run")
                    database.executemany(INSERT, batch)
                copy.add()
                yield from [*found()]
            copy.keep()


def _place_of(source: Source) -> Path | None:
    """Return where the table of these files is kept; None if they are too small for that."""
    states = []
    for file in source.files:
        with suppress(OSError):  # Reading it reports that.
            status = file.stat()
            states.append((status.st_size, status.st_mtime_ns, status.st_ino, str(file.resolve())))
    if sum(size for size, *_ in states) < _KEPT_BYTES_MIN:
        return None
    name = hashlib.sha256(ascii((RELEASE, COLUMNS, source.how, states)).encode()).hexdigest()
    return cache_folder("tables") / f"{name[:32]}{_SUFFIX}"


def _attach(database: sqlite3.Connection, path: Path) -> bool:
    """Open a table that was kept, if there is one."""
    with suppress(OSError, sqlite3.Error):
        os.utime(path)  # The one that was used last is removed last.
        database.execute("ATTACH ? AS earlier", [str(path)])
        database.execute("SELECT * FROM run LIMIT 1").fetchall()
        return True
    return False


class _Copy:
    """Copies each batch into a file of the cache. If that fails, the query goes on without it."""

    def __init__(self, database: sqlite3.Connection, path: Path | None) -> None:
        self._database, self._path = database, path
        self._draft = path and path.with_suffix(f".{os.getpid()}")
        self.is_wanted = False
        if self._draft is not None:
            with suppress(OSError, sqlite3.Error):
                self._draft.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                older = sorted(self._draft.parent.iterdir(), key=lambda one: one.stat().st_mtime_ns)
                for file in (*older[: 1 - _KEPT_MAX], self._draft):
                    file.unlink(missing_ok=True)
                database.execute("ATTACH ? AS copy", [str(self._draft)])
                self.is_wanted = True
        self._run("PRAGMA copy.journal_mode = OFF; PRAGMA copy.synchronous = OFF")
        self._run(f"CREATE TABLE copy.run ({COLUMNS})")

    def add(self) -> None:
        self._run("INSERT INTO copy.run SELECT * FROM main.run")

    def keep(self) -> None:
        self._run("".join(f"CREATE INDEX copy.by_{name} ON run ({name});" for name in _INDEXED))
        if self.is_wanted and self._draft and self._path:
            with suppress(OSError), self._draft.open("rb") as file:
                os.fsync(file.fileno())
                self._draft.replace(self._path)

    def close(self) -> None:
        if self._draft is not None:
            with suppress(OSError):
                self._draft.unlink()

    def _run(self, script: str) -> None:
        try:
            if self.is_wanted:
                self._database.executescript(script)
        except sqlite3.Error:  # The disk is full.
            self.is_wanted = False

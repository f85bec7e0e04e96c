"""A log-structured merge tree.

A write goes to the log and then to the memtable. When the log is full, a new one begins, and one
thread flushes the old memtable to a table of level 0. Another thread merges the tables of a full
level into one table of the next level. So a lower level is newer, and within a level a higher
number is. A deleted key has the value None, its tombstone, which hides the older values.

After any error of the disk the process must end. A start writes all that it recovers to new files,
because what it reads after a failed flush may not be on the disk.
"""

import contextlib
import itertools
import os
import random
import threading
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import records
from manifest import Manifest
from table import Table, write_table

LOG_BYTES = 32 * 1024
TABLES_PER_LEVEL = 4
COMPACTION_BYTES_PER_S = 256 * 1024
"""Leaves the disk to the writers."""


class RefusedError(Exception):
    """A write does not fit the value of its key."""


@contextlib.contextmanager
def fatal() -> Iterator[None]:
    """End the process at an error. Inside the lock, no other thread gets to see its traces."""
    try:
        yield
    except RefusedError:
        raise
    except Exception:
        traceback.print_exc()
        os._exit(1)


class Engine:
    def __init__(self, folder: Path, flaw: str | None) -> None:
        self._folder = folder
        self._flaw = flaw
        self._changed = threading.Condition()
        """Guards all below."""
        folder.mkdir(exist_ok=True)
        records.sync_folder(folder.parent)
        self._manifest = Manifest(folder, flaw)
        self._tables = {name: Table(folder / name) for name in self._manifest.levels}
        self._unfinished: set[str] = set()
        """The tables that are being written."""
        self._numbers = itertools.count(max(map(_number, self._files()), default=0) + 1)
        self._memtable = self._replay()
        self._frozen: dict[str, Any] | None = None
        """The memtable that is being flushed."""
        self._begin_log()
        self._flush()

    def get(self, key: str) -> Any:
        with self._changed, fatal():
            tables = (self._tables[name].block_for(key) for name in self._newest_first())
            places = itertools.chain([self._memtable, self._frozen or {}], tables)
            return next((place[key] for place in places if key in place), None)

    def update(self, key: str, change: Callable[[Any], Any]) -> Any:
        """Replace the value by `change(value)` durably, and return the result."""
        with self._changed, fatal():
            self._changed.wait_for(lambda: self._log.size < LOG_BYTES or self._frozen is None)
            if self._log.size >= LOG_BYTES:
                self._log.close()
                self._begin_log()
            value = change(self.get(key))
            self._log.add([key, value])
            self._log.sync()
            self._memtable[key] = value
            return value

    @fatal()
    def keep_flushing(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._frozen is not None)
            self._flush()

    @fatal()
    def keep_compacting(self) -> None:
        while True:
            with self._changed:
                inputs = self._changed.wait_for(self._full_level)
            self._compact(inputs)

    # ---- logs

    def _replay(self) -> dict[str, Any]:
        logs = [path for path in self._files() if path.suffix == ".log" and self._is_live(path)]
        if self._flaw == "logs-unsorted":
            random.shuffle(logs)
        return dict(write for log in logs for _, write in records.scan(log, may_be_torn=True))

    def _begin_log(self) -> None:
        self._log_number = next(self._numbers)
        self._log = records.Writer(self._folder / f"{self._log_number:06}.log", self._flaw)
        records.sync_folder(self._folder)
        with self._changed:
            self._frozen, self._memtable = self._memtable, {}
            self._changed.notify_all()

    # ---- tables

    def _flush(self) -> None:
        table = write_table(self._new_table(), self._frozen) if self._frozen else None
        with self._changed, fatal():
            self._install(table, 0, first_log=self._log_number)
            print(f"flushed {len(self._frozen)} keys", flush=True)
            self._frozen = None

    def _full_level(self) -> list[str]:
        """Return the tables of the first level that is full, the newest first."""
        for _, level in itertools.groupby(self._newest_first(), self._manifest.levels.get):
            if len(names := [*level]) >= TABLES_PER_LEVEL:
                return names
        return []

    def _compact(self, inputs: list[str]) -> None:
        with self._changed:
            level = self._manifest.levels[inputs[0]]
            is_oldest = inputs[-1] == self._newest_first()[-1]
            oldest_first = [self._tables[name] for name in reversed(inputs)]
        merged = {key: value for table in oldest_first for key, value in table.items()}
        if is_oldest or self._flaw == "tombstone-dropped":
            merged = {key: value for key, value in merged.items() if value is not None}
        table = write_table(self._new_table(), merged, COMPACTION_BYTES_PER_S) if merged else None
        with self._changed, fatal():
            self._install(table, level + 1, remove=inputs)
            print(f"compacted level {level} to {len(merged)} keys", flush=True)

    def _new_table(self) -> Path:
        with self._changed:
            name = f"{next(self._numbers):06}.table"
            self._unfinished.add(name)
        return self._folder / name

    def _install(self, table: Table | None, level: int, **edit: Any) -> None:
        """Commit an edit that adds this table, and remove the files that no longer count."""
        if table is not None:
            edit["add"] = {table.path.name: level}
            self._tables[table.path.name] = table
            self._unfinished.remove(table.path.name)
        self._manifest.commit(**edit)
        for path in self._files():
            if not self._is_live(path):
                self._tables.pop(path.name, None)
                path.unlink()
        self._changed.notify_all()

    def _newest_first(self) -> list[str]:
        levels = self._manifest.levels
        return sorted(sorted(levels, reverse=True), key=levels.get)

    # ---- the folder

    def _files(self) -> list[Path]:
        return sorted(path for path in self._folder.iterdir() if path.stem.isdecimal())

    def _is_live(self, path: Path) -> bool:
        if path.suffix == ".log":
            return _number(path) >= self._manifest.first_log
        is_unfinished = path.name in self._unfinished and self._flaw != "sweep-takes-unfinished"
        return is_unfinished or path.name in self._manifest.levels


def _number(path: Path) -> int:
    return int(path.stem)

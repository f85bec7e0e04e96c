"""SQLite as a reference for statements that may come from anywhere: slow, endless or harmful."""

import hashlib
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

from labrys.checkers.budget import Budget

_STEPS_MAX: Final = 50_000_000
"""Instructions of SQLite's machine for one statement."""
_STEPS_PER_POLL: Final = 100
_VALUE_BYTES_MAX: Final = 1 << 24
"""SQLite cannot be stopped within an instruction, whose time grows with the size of its values."""


class TooLong(Exception):
    """A statement did not end within its number of steps."""


class Reference:
    """An empty database in memory, from which no statement reaches a file."""

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._stopped_by: BaseException | None = None
        # No cache: SQLite counts the steps of a statement over all the times that it is used.
        self._database = sqlite3.connect(":memory:", isolation_level=None, cached_statements=0)
        self._database.setlimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)
        self._database.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, _VALUE_BYTES_MAX)

    def rows(self, statement: str) -> list[list[Any]]:
        """Execute a statement. Raises `sqlite3.Error`, `TooLong` and `BudgetSpent`."""
        self._budget.poll()
        self._stopped_by = None
        progress = self._progress()
        next(progress)
        self._database.set_progress_handler(progress.__next__, _STEPS_PER_POLL)
        try:
            return [list(row) for row in self._database.execute(statement)]
        except sqlite3.Error:
            if self._stopped_by is None:
                raise
        finally:
            self._database.set_progress_handler(None, 0)
        raise self._stopped_by

    def save(self, name: int) -> None:
        """Remember the current contents under a number."""
        self._database.execute(f"SAVEPOINT labrys_{name}")

    def restore(self, name: int) -> None:
        """Return to saved contents, and forget what was saved after them."""
        self._database.execute(f"ROLLBACK TO labrys_{name}")

    def fingerprint(self) -> bytes:
        """Return a hash of the schema and of all rows."""
        schema = self.rows("SELECT type, name, sql FROM sqlite_master")
        names = [name.replace('"', '""') for kind, name, _ in schema if kind == "table"]
        tables = [self.rows(f'SELECT * FROM "{name}"') for name in names]
        return hashlib.sha256(repr((schema, tables)).encode()).digest()

    @contextmanager
    def reading_backwards(self) -> Iterator[None]:
        """Let SQLite walk through tables the other way, where a query leaves that open."""
        self._database.execute("PRAGMA reverse_unordered_selects = ON")
        try:
            yield
        finally:
            self._database.execute("PRAGMA reverse_unordered_selects = OFF")

    def close(self) -> None:
        """Forget all tables."""
        self._database.close()

    def _progress(self) -> Iterator[None]:
        """Yield as long as a statement may continue, and keep the reason why it may not.

        SQLite drops what is raised in its callback, also by Ctrl-C or another signal. A function
        could get that before its `try` begins; a generator is resumed inside of it.
        """
        try:
            for _ in range(0, _STEPS_MAX, _STEPS_PER_POLL):
                yield
                self._budget.poll()
            raise TooLong(f"it has not ended after {_STEPS_MAX:,} steps")
        except GeneratorExit:
            raise
        except BaseException as error:
            self._stopped_by = error

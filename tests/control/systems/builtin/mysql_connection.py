"""A MySQL connection with prepared answers."""

from types import SimpleNamespace
from typing import Any


class Connection:
    """Fails with `error` at the first statement that begins with `at`; others find nothing."""

    def __init__(self, at: str, error: Exception) -> None:
        self.is_open = True
        self.said: list[str] = []
        self.rows: list[tuple[Any, ...]] = []
        self._at = at
        self._error = error

    def cursor(self) -> "Connection":
        return self

    def __enter__(self) -> Any:
        return SimpleNamespace(execute=self._execute, fetchall=lambda: self.rows)

    def __exit__(self, *_: object) -> None:
        """Keep the connection."""

    def _execute(self, statement: str, values: Any) -> int:
        if statement.startswith(self._at):
            raise self._error
        self.said.append(statement if values is None else statement % values)
        return 0

    def _force_close(self) -> None:
        self.is_open = False

"""A key-value store in one table of an embedded SQL database."""

import json
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

from serving import serve


def serve_table(connection: Callable[[], AbstractContextManager[Any]], begin: str) -> None:
    """Serve the table. `connection()` lends a connection, and `begin` starts a transaction."""

    def read(db: Any, key: str) -> Any:
        rows = db.execute("SELECT content FROM pairs WHERE name = ?", (key,)).fetchall()
        return json.loads(rows[0][0]) if rows else None

    def update(key: str, change: Callable[[Any], Any]) -> Any:
        with connection() as db:
            db.execute(begin)
            try:
                value = change(read(db, key))
                db.execute("INSERT OR REPLACE INTO pairs VALUES (?, ?)", (key, json.dumps(value)))
                db.execute("COMMIT")
            except Exception:
                db.execute("ROLLBACK")
                raise
        return value

    def get(key: str) -> Any:
        with connection() as db:
            return read(db, key)

    def put(key: str, value: Any) -> None:
        update(key, lambda _: value)

    def append(key: str, value: Any) -> None:
        update(key, lambda old: [*(old or ()), value])

    def add(key: str, delta: int) -> int:
        return update(key, lambda old: (old or 0) + delta)

    def health() -> None:
        add("health", 1)

    with connection() as db:
        db.execute("CREATE TABLE IF NOT EXISTS pairs (name TEXT PRIMARY KEY, content TEXT)")
    serve(get, put, append, add, health)

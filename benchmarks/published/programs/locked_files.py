"""A store with one file for each key, which relies on a lock for each key."""

import json
import os
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

from serving import serve


def serve_files(lock: Callable[[str], AbstractContextManager[Any]]) -> None:
    """Serve the files in the current folder. `lock(key)` returns the lock of a key."""

    def get(key: str) -> Any:
        with lock(key):
            return _read(key)

    def add(key: str, delta: int) -> int:
        with lock(key):
            total = (_read(key) or 0) + delta
            _write(key, total)
        return total

    def append(key: str, value: Any) -> None:
        with lock(key):
            _write(key, [*(_read(key) or ()), value])

    def health() -> None:
        add("health", 1)

    serve(get, add, append, health)


def _read(key: str) -> Any:
    path = Path(f"{key}.json")
    return json.loads(path.read_text()) if path.exists() else None


def _write(key: str, value: Any) -> None:
    Path(f"{key}.new").write_text(json.dumps(value))
    os.replace(f"{key}.new", f"{key}.json")

"""Usage: DATA_DIR"""

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import turso
from sql_store import serve_table

db = turso.connect(f"{sys.argv[1]}/values.db", isolation_level=None)
lock = threading.Lock()


@contextmanager
def connection() -> Iterator[Any]:
    with lock:
        yield db


serve_table(connection, "BEGIN")

"""Usage: DATA_DIR"""

import queue
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import apsw
from sql_store import serve_table

pool: queue.Queue[apsw.Connection] = queue.Queue()
for _ in range(5):
    db = apsw.Connection(f"{sys.argv[1]}/values.sqlite")
    # These are common settings for a web application.
    db.pragma("busy_timeout", 1000)
    db.pragma("journal_mode", "wal")
    db.pragma("synchronous", "full")
    db.pragma("mmap_size", 128 << 20)
    # With the default of 1,000 pages, a short test would rarely reach a checkpoint.
    db.pragma("wal_autocheckpoint", 20)
    pool.put(db)


@contextmanager
def connection() -> Iterator[apsw.Connection]:
    db = pool.get()
    try:
        yield db
    finally:
        pool.put(db)


serve_table(connection, "BEGIN IMMEDIATE")

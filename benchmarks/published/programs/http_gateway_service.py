"""With the address of the backend, this is the gateway. Without it, this is the backend."""

import json
import sqlite3
import sys
import threading
from typing import Any

from serving import serve


def backend() -> None:
    db = sqlite3.connect("values.sqlite", isolation_level=None, check_same_thread=False)
    db.execute("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value TEXT)")
    lock = threading.Lock()

    def get(key: str) -> Any:
        with lock:
            row = db.execute("SELECT value FROM kv WHERE key = ?", [key]).fetchone()
        return row and json.loads(row[0])

    def put(key: str, value: Any) -> None:
        with lock:
            db.execute("REPLACE INTO kv VALUES (?, ?)", [key, json.dumps(value)])

    serve(get, put)


def gateway(host: str) -> None:
    import httpcore

    pool = httpcore.ConnectionPool()
    timeouts = dict.fromkeys(("connect", "read", "write", "pool"), 1)

    def forward(name: str, *arguments: Any) -> Any:
        response = pool.request(
            "POST",
            f"http://{host}:8000/{name}",
            content=json.dumps(arguments).encode(),
            extensions={"timeout": timeouts},
        )
        return json.loads(response.content)["result"]

    def get(key: str) -> Any:
        return forward("get", key)

    def put(key: str, value: Any) -> None:
        forward("put", key, value)

    def health() -> None:
        put("health", 1)

    serve(get, put, health)


if sys.argv[1:]:
    gateway(sys.argv[1])
else:
    backend()

"""Serves a database in the current folder."""

import json
import sqlite3
import threading
from collections.abc import Callable
from typing import Any

import waitress

db = sqlite3.connect("values.sqlite", isolation_level=None, check_same_thread=False)
db.execute("CREATE TABLE IF NOT EXISTS pairs (key TEXT PRIMARY KEY, value TEXT)")
lock = threading.Lock()


def get(key: str) -> Any:
    row = db.execute("SELECT value FROM pairs WHERE key = ?", [key]).fetchone()
    return row and json.loads(row[0])


def put(key: str, value: Any) -> None:
    db.execute("REPLACE INTO pairs VALUES (?, ?)", [key, json.dumps(value)])


def application(request: dict[str, Any], start_response: Callable[..., Any]) -> list[bytes]:
    function = {"/get": get, "/put": put, "/health": lambda: put("health", 1)}[request["PATH_INFO"]]
    arguments = json.loads(request["wsgi.input"].read() or "[]")
    with lock:
        body = json.dumps({"result": function(*arguments)}).encode()
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]


waitress.serve(application, port=8000)

"""The small programs of the recipes: `programs.py PROGRAM [ADDRESS [careless]]`."""

import json
import sqlite3
import sys
import threading
import time
from collections import Counter
from contextlib import nullcontext, suppress
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

PROGRAM, PEER, STYLE = [*sys.argv[1:], "", ""][:3]
LEASE_S = 60
lock = threading.Lock()
db = sqlite3.connect("queue.db", isolation_level=None, check_same_thread=False)
db.execute("CREATE TABLE IF NOT EXISTS jobs (key PRIMARY KEY, due, is_done)")
charges: Counter[str] = Counter()


def ask(path: str) -> object:
    with urlopen(f"http://{PEER}:8000{path}", b"", timeout=0.5) as response:
        return json.load(response)


def queue(verb: str, key: str) -> object:
    """A job that a worker has taken is delivered again unless it is done within a minute."""
    if verb == "submit":
        db.execute("INSERT OR IGNORE INTO jobs VALUES (?, 0, 0)", [key])
    elif verb == "take":
        for (due,) in db.execute("SELECT key FROM jobs WHERE due < ? LIMIT 1", [time.time()]):
            again = float("inf") if key == "careless" else time.time() + LEASE_S
            db.execute("UPDATE jobs SET due = ? WHERE key = ?", [again, due])
            return due
    elif verb == "finish":
        db.execute("UPDATE jobs SET due = NULL, is_done = 1 WHERE key = ?", [key])
    return any(db.execute("SELECT 1 FROM jobs WHERE key = ? AND is_done", [key])) or None


def worker() -> None:
    while True:
        with suppress(OSError, HTTPException):
            if key := ask(f"/take/{STYLE}"):
                time.sleep(0.01)  # the work
                ask(f"/finish/{key}")
                continue
        time.sleep(2)


def provider(verb: str, key: str) -> object:
    """A fake payment provider. `charge-once` stands for a request with an idempotency key."""
    if verb == "charge" or (verb == "charge-once" and not charges[key]):
        charges[key] += 1
    return charges[key]


def shop(verb: str, key: str) -> object:
    path = f"/charge/{key}" if STYLE == "careless" else f"/charge-once/{key}"
    with suppress(OSError):
        return ask(path)
    return ask(path)  # It retries once.


class Handler(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def do_POST(self) -> None:
        _, verb, key = self.path.split("/")
        try:
            with lock if PROGRAM != "shop" else nullcontext():
                status, result = 200, globals()[PROGRAM](verb, key)
        except (OSError, HTTPException) as error:
            status, result = 502, str(error)
        content = json.dumps(result).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def do_GET(self) -> None:
        self.do_POST()


if PROGRAM == "worker":
    worker()
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("", 8000), Handler).serve_forever()

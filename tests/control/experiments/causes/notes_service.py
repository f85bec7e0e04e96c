"""A service that counts notes. `notes_service.py MODE` gives it one of several bugs."""

import json
import os
import signal
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

MODE, FILE = sys.argv[1], Path("counts.json")
SLEEPS_S = {"races": 0.01, "slowly-races": 0.7, "slowly-stops-at-two": 0.7}
counts = json.loads(FILE.read_text()) if FILE.exists() else {}
lock = threading.Lock()


def save():
    FILE.with_suffix(".new").write_text(json.dumps(counts))
    FILE.with_suffix(".new").replace(FILE)


def add(key):
    before = counts.get(key, 0)
    if MODE in SLEEPS_S:
        time.sleep(SLEEPS_S[MODE])
    with lock:
        if MODE == "removes-first":
            FILE.unlink(missing_ok=True)
            time.sleep(0.05)
        before = before if "races" in MODE else counts.get(key, 0)
        counts[key] = before + ("stops-at-two" not in MODE or before != 2)
        if MODE not in ("forgets", "saves-at-exit"):
            save()


def count(key):
    return max(counts.values(), default=0) if MODE == "leaks" else counts.get(key, 0)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps((add if self.command == "POST" else count)(self.path)).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        self.do_GET()

    def log_message(self, *_):
        pass


if MODE == "rewrites-at-start":
    FILE.unlink(missing_ok=True)
    time.sleep(1)
    save()
if MODE == "saves-at-exit":
    signal.signal(signal.SIGTERM, lambda *_: (save(), os._exit(0)))
ThreadingHTTPServer(("", 8000), Handler).serve_forever()

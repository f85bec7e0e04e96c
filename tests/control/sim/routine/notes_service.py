"""Keeps notes behind HTTP. Its argument names a function below, which adds one habit or bug."""

import ctypes
import json
import os
import signal
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

NOTES = Path("notes")
STARTED_AT = time.time()
lock = threading.Lock()
refusals = []
"""Functions of a request that may return a status with which it is refused."""


def remove(older_than_s=-1):
    with lock:
        for note in NOTES.iterdir():
            if time.time() - float(note.read_text() or 0) > older_than_s:
                note.unlink()


def on_term(handler):
    signal.signal(signal.SIGTERM, lambda *_: handler())


def every(period_s, job):
    def repeat():
        while True:
            time.sleep(period_s)
            job()

    threading.Thread(target=repeat, daemon=True).start()


# ---- shutting down ----


def plain():
    pass


def wipes_on_exit():
    on_term(lambda: (remove(), os._exit(0)))


def saves_on_exit():
    remove()
    saved = Path("saved")
    for name in json.loads(saved.read_text()) if saved.exists() else ():
        (NOTES / name).write_text("0")
    on_term(lambda: (lock.acquire(), saved.write_text(json.dumps(os.listdir(NOTES))), os._exit(0)))


def ignores_term():
    signal.signal(signal.SIGTERM, signal.SIG_IGN)


def raises_on_exit():
    on_term(lambda: 1 / 0)


def segfaults_on_exit():
    on_term(lambda: ctypes.string_at(0))


def leaves_child():
    """The child wipes the notes if it gets SIGTERM, or if it outlives its parent."""
    wipe = "rm -f notes/*"
    script = f"trap '{wipe}' TERM; read line; sleep 0.4; {wipe}"
    child = subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, start_new_session=True)
    on_term(lambda: (child, time.sleep(0.1), os._exit(0)))


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm, wbufsize = "HTTP/1.1", True, -1

    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        _, verb, key = self.path.split("/")
        status, result = next(filter(None, (refuse(self) for refuse in refusals)), 200), None
        if status == 200:
            result = getattr(self, verb)(key)
        body = json.dumps(result).encode()
        self.wfile.write(
            b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)
        )

    def add(self, key):
        with lock:
            Path("new").write_text(str(time.time()))
            Path("new").rename(NOTES / key)

    def has(self, key):
        with lock:
            return (NOTES / key).exists()


NOTES.mkdir(exist_ok=True)
globals()[sys.argv[1].replace("-", "_")]()
ThreadingHTTPServer.request_queue_size, ThreadingHTTPServer.handle_error = 128, lambda *_: None
ThreadingHTTPServer(("", 8000), Handler).serve_forever()

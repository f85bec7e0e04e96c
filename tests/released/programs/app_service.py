"""The application that programs with marked methods test. Usage: app_service.py HABIT.

It stores documents durably. The bugs are `splits-hosts`, `complains` and `complains-in-file`.
"""

import json
import os
import sqlite3
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import urlsplit

HABIT = sys.argv[1]
TRIES_MAX = 3
LOCKOUT_S = 300

db = sqlite3.connect("state.db", isolation_level=None)
db.execute("PRAGMA journal_mode = WAL")
db.execute("CREATE TABLE IF NOT EXISTS documents (key TEXT PRIMARY KEY, value TEXT)")


def save(key, document):
    db.execute("INSERT OR REPLACE INTO documents VALUES (?, ?)", (key, json.dumps(document)))
    return document


def respond(method, key, body):
    if method == "PUT":
        if "url" in body:
            url = urlsplit(body["url"])
            host = url.netloc.split(":")[0] if HABIT == "splits-hosts" else url.hostname
            body = {"host": host, "length": len(body["url"])}
        if HABIT == "complains" and key == "k1":
            print("BUG in authorization: inconsistent role table", flush=True)
        if HABIT == "complains-in-file" and key == "k1":
            with open("errors.log", "a") as log:
                print("BUG: inconsistent role table", file=log)
        return 200, save(key, body)
    row = db.execute("SELECT value FROM documents WHERE key = ?", (key,)).fetchone()
    if row is None:
        return 404, {}
    document = json.loads(row[0])
    if document.get("tries") == TRIES_MAX and time.time() > document["at"] + LOCKOUT_S:
        document = {"tries": 0}
    if method == "POST" and document["tries"] < TRIES_MAX:
        document = save(key, {"tries": document["tries"] + 1, "at": time.time()})
    return 200, document


def exit_once():
    time.sleep(0.5)
    os.mkdir("has-exited")
    print("lost the connection to auth-service; exiting", flush=True)
    os._exit(3)


class Handler(BaseHTTPRequestHandler):
    timeout = 0.5

    def do_GET(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        status, document = respond(self.command, self.path[1:], body)
        content = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def do_PUT(self):
        self.do_GET()

    def do_POST(self):
        self.do_GET()

    def log_message(self, *arguments):
        pass


class Server(HTTPServer):
    request_queue_size = 128

    def handle_error(self, request, address):
        """Ignore clients that hang up."""


if HABIT == "exits-once" and not os.path.exists("has-exited"):
    threading.Thread(target=exit_once).start()
Server(("", 8000), Handler).serve_forever()

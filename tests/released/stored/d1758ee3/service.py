"""The store that the programs of every release test. Usage: service.py NODE HABIT.

Only n1 serves. The habits `drops-writes`, `drops-transfers`, `crashes-once`, `broken-peer`,
`fails-cas` and `swaps-blindly` are bugs, and so is `forgets` unless the store is meant as a cache.
"""

import json
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

NODE, HABIT = sys.argv[1:]
WARM_UP_STATUS = {"warms-up": 503, "recovers-slowly": 500}
WARM_UP_S = 0.3
SNAPSHOT_S = 0.2

if HABIT == "crashes-once" and not os.path.exists("has-crashed"):
    os.mkdir("has-crashed")
    sys.exit("the first start always fails")
if HABIT == "initializes":  # It recognizes its first start by the missing directory.
    if not os.path.isdir("data"):
        os.mkdir("data")
        open("data/log", "x").close()
else:
    if HABIT != "needs-directory":
        os.makedirs("data", exist_ok=True)
    open("data/log", "a").close()

log = open("data/log", "r+")  # noqa: SIM115 (open until the process is killed)
lines = log.readlines()
values = {} if HABIT == "forgets" else {k: v for line in lines for k, v in json.loads(line).items()}
snapshot, snapshot_at, started_at = {}, 0.0, time.monotonic()
failed = []


def store(changes):
    log.write(json.dumps(changes) + "\n")
    log.flush()
    values.update(changes)


def transact(steps):
    global snapshot, snapshot_at
    if all(kind == "r" for kind, _, _ in steps):
        if HABIT != "reads-snapshots" or time.monotonic() > snapshot_at + SNAPSHOT_S:
            snapshot, snapshot_at = dict(values), time.monotonic()
        return [["r", key, snapshot.get(key)] for _, key, _ in steps]
    if HABIT != "drops-transfers":
        store({key: [*values.get(key, []), amount] for _, key, amount in steps})
    return steps


def respond(f, key=None, value=None, expect=None):
    if NODE != "n1":
        return 500 if HABIT == "broken-peer" else 421, None
    is_warming_up = time.monotonic() < started_at + WARM_UP_S
    if is_warming_up and HABIT in WARM_UP_STATUS and (lines or HABIT == "warms-up"):
        return WARM_UP_STATUS[HABIT], None
    if HABIT == "fails-once" and f == "get" and len(values) > 3 and not failed:
        failed.append(key)
        return 500, None
    if f == "get":
        found = values.get(key)
        return 200, None if HABIT == "omits-zero" and found == 0 else found
    if f == "txn":
        return 200, transact(value)
    if f == "cas" and HABIT == "fails-cas":
        return 500, None
    if f == "cas" and values.get(key) != expect and HABIT != "swaps-blindly":
        return 409, None
    if HABIT == "cuts-strings" and isinstance(value, str):
        value = value[:100]
    if HABIT != "drops-writes" or key not in values:
        store({key: value})
    return 200, None


class Handler(BaseHTTPRequestHandler):
    timeout = 0.5

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, result = respond(**request)
        body = json.dumps(result).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


class Server(HTTPServer):
    request_queue_size = 128

    def handle_error(self, request, address):
        """Ignore clients that hang up."""


Server(("", 8000), Handler).serve_forever()

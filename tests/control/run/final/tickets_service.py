"""Keeps tickets behind HTTP: `tickets_service.py SETTINGS`, where the settings are JSON.

Each setting adds one habit or bug, and `DEFAULTS` explains them. Times are in seconds.
"""

import json
import math
import os
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

DEFAULTS = {
    "lifetime": math.inf,  # A ticket is gone after this time.
    "sweeps": "never",  # "on-write" or "at-start": tickets that are an hour old are removed then.
    "fades_after": math.inf,  # After this time, a ticket still answers, but only with its total.
    "resets_every": math.inf,  # The calendar resets the count of each ticket, and its total.
    "wipes_every": math.inf,  # BUG: the calendar resets the count, but not the total.
    "forgets": False,  # BUG: a restart loses all tickets.
    "drops_third": False,  # BUG: the third punch of a ticket is lost.
    "starts_after": 0,  # The first start takes this long.
    "closed_for": 0,  # After a restart, it refuses all requests for this long.
    "read_only_for": 0,  # The same for writes.
    "locked_for": 0,  # After a restart, k0 is locked for this long, or until a heartbeat is late.
    "heartbeat": 3,  # The interval between those heartbeats.
    "mails_after": 0,  # The job of a ticket is done after this time.
    "mails_until": math.inf,  # BUG: later tickets are never mailed.
    "mails_again_after": math.inf,  # BUG: the mail counts as unsent from this age on...
    "mailed_again_after": math.inf,  # ...or only until this one, which is no bug.
    "lease": 0,  # After a restart, it exits with code 7 until the last write is this old.
    "exits_after": math.inf,  # It exits with code 7 after this many requests.
}
settings = DEFAULTS | json.loads(sys.argv[1])
is_restart, started_at, served = os.path.exists("journal"), time.time(), 0
time.sleep(0 if is_restart else settings["starts_after"])
journal, lock = os.open("journal", os.O_WRONLY | os.O_APPEND | os.O_CREAT), threading.Lock()
with open("journal") as lines:
    tickets = {} if settings["forgets"] else dict(map(json.loads, lines))


def sweep(when):
    if settings["sweeps"] == when:
        for key in [key for key in tickets if tickets[key]["at"] < time.time() - 3600]:
            del tickets[key]


def save(key, ticket):
    tickets[key] = ticket
    os.write(journal, json.dumps([key, ticket]).encode() + b"\n")


def current(key):
    now, ticket = time.time(), tickets.get(key)
    if ticket is None or now > ticket["opened_at"] + settings["lifetime"]:
        return None
    if now // settings["resets_every"] > ticket["at"] // settings["resets_every"]:
        ticket = ticket | {"count": 0, "total": 0}
    if now // settings["wipes_every"] > ticket["at"] // settings["wipes_every"]:
        ticket = ticket | {"count": 0}
    if now > ticket["opened_at"] + settings["fades_after"]:
        ticket = ticket | {"count": 0}
    has_worker = ticket["opened_at"] < started_at + settings["mails_until"]
    age = now - ticket["opened_at"]
    is_undone = settings["mails_again_after"] <= age < settings["mailed_again_after"]
    return ticket | {"is_mailed": has_worker and age >= settings["mails_after"] and not is_undone}


def answer(method, key, body):
    now = time.time()
    refuses_for = max(settings["closed_for"], settings["read_only_for"] * (method != "GET"))
    if is_restart and now < started_at + refuses_for:
        return 503, None
    if is_restart and key.endswith("k0") and now < started_at + settings["locked_for"]:
        return 503, None
    if not key:
        return 200, [*filter(None, map(current, tickets))]
    if method == "PUT":
        sweep("on-write")
        save(key, {"opened_at": now, "at": now, "count": 0, "total": 0, "value": body})
    if (ticket := current(key)) is None:
        return 404, None
    if method == "POST" and not (settings["drops_third"] and ticket["count"] == 2):
        save(key, ticket | {"at": now, "count": ticket["count"] + 1, "total": ticket["total"] + 1})
    return 200, current(key)


class Handler(BaseHTTPRequestHandler):
    timeout = 2

    def do_GET(self):
        global served
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "null")
        with lock:
            status, value = answer(self.command, self.path[1:], body)
            content = json.dumps(value).encode()
            self.wfile.write(b"HTTP/1.0 %d X\r\n\r\n%s" % (status, content))
            served += 1
            if served >= settings["exits_after"]:
                os._exit(7)

    do_PUT = do_POST = do_GET

    def handle(self):
        with suppress(OSError):  # The client has given up.
            super().handle()


def wake_at_each(period):
    """Show labrys when the calendar acts, as the timer of a job does."""
    while period < math.inf:
        time.sleep(period - time.time() % period)


def keep_session():
    while settings["locked_for"]:
        before = time.monotonic()
        time.sleep(settings["heartbeat"])
        if time.monotonic() > before + settings["heartbeat"] + 10:
            settings["locked_for"] = 0


threading.Thread(target=keep_session, daemon=True).start()
period = min(settings["resets_every"], settings["wipes_every"])
threading.Thread(target=wake_at_each, args=[period], daemon=True).start()
sweep("at-start")
written_at = max((ticket["at"] for ticket in tickets.values()), default=-math.inf)
is_leased = settings["lease"] and time.time() < written_at + settings["lease"]
if is_restart and (settings["exits_after"] == 1 or is_leased):
    os._exit(7)
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("", 8000), Handler).serve_forever()

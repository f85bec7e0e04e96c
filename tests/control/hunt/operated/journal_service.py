"""A store whose first node keeps a journal, which the others copy before they serve a read.

Arguments: a flaw, the node's own address, and all addresses. These are the flaws:

- `trims`: a trim does not wait for a follower that cannot be reached.
- `retries`: a follower forwards a write again after 3 s, if its client is still waiting.
"""

import json
import os
import select
import socket
import socketserver
import sys
import threading

flaw, own, first, *followers = sys.argv[1:]
lock = threading.Lock()
journal = []
state = {"trimmed": 0, "copied": 0}


def ask(host, request, timeout_s=0.3):
    with socket.create_connection((host, 8000), timeout_s) as peer, peer.makefile() as lines:
        peer.sendall(json.dumps(request).encode() + b"\n")
        return json.loads(lines.readline())


def values_of(key):
    return [value for its, value in journal if its == key] or None


def trim():
    length = len(journal)
    for host in followers:
        try:
            ask(host, ["get", ""])
        except (OSError, ValueError):
            if flaw != "trims":
                raise
    state["trimmed"] = max(state["trimmed"], length)


def lead(verb, *arguments):
    if verb == "trim":
        return trim()
    with lock:
        if verb == "get":
            return values_of(*arguments)
        if verb == "append":
            os.write(file, json.dumps(arguments).encode() + b"\n")
            return journal.append(arguments)
        (copied,) = arguments  # A follower without any entries gets a snapshot.
        return len(journal), journal[copied and max(copied, state["trimmed"]) :]


def follow(request, client):
    if request[0] != "get":
        try:
            return ask(first, request, 3)
        except TimeoutError:
            has_left = select.select([client], [], [], 0)[0]
            if flaw != "retries" or has_left:
                raise
            return ask(first, request, 10)
    if not lock.acquire(timeout=0.3):
        raise TimeoutError
    try:
        state["copied"], entries = ask(first, ["copy", state["copied"]])
        journal.extend(entries)
        return values_of(request[1])
    finally:
        lock.release()


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        try:
            request = json.loads(self.rfile.readline())
            result = lead(*request) if own == first else follow(request, self.connection)
            self.wfile.write(json.dumps(result).encode() + b"\n")
        except (OSError, ValueError):
            pass


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size = True, 128


if own == first:
    os.makedirs("data", exist_ok=True)
    file = os.open("data/journal", os.O_CREAT | os.O_APPEND | os.O_WRONLY)
    with open("data/journal") as stored:
        journal += map(json.loads, stored)
Server((own, 8000), Handler).serve_forever()

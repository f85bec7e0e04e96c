"""A front end, a store and a worker for letters: `mail_service.py ROLE BUG STORE_HOST`."""

import json
import os
import socket
import socketserver
import sys
import threading
import time

ROLE, BUG, STORE = sys.argv[1:]
LOG = "data/log"
lock, slots = threading.Lock(), threading.Semaphore(4)
counts: dict[str, dict[str, int]] = {}


def ask(line: str, timeout_s: float = 0.5):
    with socket.create_connection((STORE, 8000), timeout_s) as peer:
        peer.sendall(line.encode() + b"\n")
        if not (answer := peer.makefile().readline()):
            raise ConnectionError
    return json.loads(answer)


def count(verb: str, letter: str) -> None:
    of_letter = counts.setdefault(letter, {"POST": 0, "TAKE": 0, "DELIVER": 0})
    of_letter[verb] += 1


def store(verb: str, letter: str = ""):
    if verb == "LOOK":
        return counts.get(letter, {})
    with lock:
        if verb == "NEXT":
            return [name for name, its in counts.items() if not its["TAKE"]]
        try:
            os.write(log, f"{verb} {letter}\n".encode())
        except OSError:
            if BUG != "ignores-errors":
                raise
        count(verb, letter)
    return None


def front(verb: str, letter: str):
    if BUG == "leaks-slots" and not slots.acquire(timeout=1):
        raise TimeoutError
    try:
        answer = ask(f"{verb} {letter}")
    except TimeoutError:
        if BUG != "retries":
            raise  # with `leaks-slots`, the slot is gone
        answer = ask(f"{verb} {letter}", 5)
    slots.release()
    return answer


def work() -> None:
    time.sleep(3)  # It starts slowly.
    steps = ("TAKE", "DELIVER") if BUG == "takes-first" else ("DELIVER", "TAKE")
    pause_s = 0.1
    while True:
        try:
            for letter in ask("NEXT"):
                for step in steps:
                    ask(f"{step} {letter}")
            pause_s = 0.1
        except OSError:
            pause_s *= 2
        time.sleep(10**6 if BUG == "gives-up" and pause_s > 60 else pause_s)


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            answer = (store if ROLE == "store" else front)(*line.decode().split())
            self.wfile.write(json.dumps(answer).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size, daemon_threads = True, 128, True

    def handle_error(self, *args) -> None:
        pass


if ROLE == "worker":
    work()
if ROLE == "store":
    log = os.open(LOG, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    with open(LOG) as lines:
        for each in lines:
            if each.endswith("\n"):
                count(*each.split())
Server(("", 8000), Handler).serve_forever()

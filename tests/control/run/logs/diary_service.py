"""A store in one process that keeps a diary, in a file or in its output.

    diary_service.py FILE|- HABIT LINE

It logs LINE at the first write, and then behaves as HABIT says.
"""

import json
import os
import socketserver
import sys
import threading
import time

path, habit, line = sys.argv[1:]
os.makedirs("data", exist_ok=True)
lock = threading.Lock()
store = open("data/values", "a+")  # noqa: SIM115
store.seek(0)
values = dict(json.loads(each) for each in store if each.endswith("\n"))
log = sys.stdout if path == "-" else open(path, "w" if habit == "afresh" else "a")  # noqa: SIM115
print("starting", os.getpid(), time.time(), file=log, flush=True)


def chatter(megabytes):
    lines = (
        f"2026-01-02 03:04:05,{n % 1000:03} {'INFO' if n % 1000 else 'ERROR'} handler: request "
        f"{n * 7919} from http://10.0.0.{n % 250}/orders was answered in {n % 97} ms\n"
        for n in range(1000)
    )
    block = "".join(lines)
    for _ in range(round(megabytes * 10**6 / len(block))):
        log.write(block)
    log.flush()


def misbehave():
    global log
    print(line, file=log, flush=True)
    if habit == "rotates":
        os.rename(path, f"{path}.1")
        log = open(path, "a")  # noqa: SIM115
    elif habit == "reopens":  # as `echo >/dev/stdout` does
        with open("/dev/stdout", "w") as again:
            print("reopened", file=again)
    elif habit == "aborts":
        os.abort()
    elif habit == "leaves":
        os._exit(3)
    elif habit.startswith("chatters-"):
        chatter(float(habit.removeprefix("chatters-")))


def save(key, value):
    try:
        print(json.dumps([key, value]), file=store, flush=True)
        os.fsync(store.fileno())
    except OSError:
        if habit == "complains":
            print("AssertionError: the flush failed", file=log, flush=True)
        raise


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for request in self.rfile:
            key, *value = json.loads(request)
            with lock:
                if value:
                    save(key, *value)
                    is_first, values[key] = not values, value[0]
                    if is_first:
                        misbehave()
                self.wfile.write(json.dumps(values.get(key)).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

    def handle_error(self, request, client_address):
        pass


Server(("", 8000), Handler).serve_forever()

"""`accounts_service.py HABIT` serves the lines `METHOD KEY`, and answers each with a number.

Every habit blocks some requests for the rest of the run. `leaks`, `leaks-in-task` and `inverts` are
bugs. With `slow`, `polls`, `queues` and `holds`, the waiting is intended.
"""

import asyncio
import queue
import socketserver
import sys
import threading
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

HABIT = sys.argv[1]
counts = Counter()
locks, ledger_locks = defaultdict(threading.Lock), defaultdict(threading.Lock)
changes, queues = defaultdict(threading.Condition), defaultdict(queue.SimpleQueue)
idle_workers = ThreadPoolExecutor(3)


def is_due(key):
    return key == "k1" and counts[key] == 4


def add(key):
    locks[key].acquire()
    counts[key] += 1
    if HABIT == "leaks" and is_due(key):
        return
    if HABIT == "slow" and is_due(key):
        time.sleep(1000)
    if HABIT == "inverts" and is_due(key):
        threading.Thread(target=audit, args=[key]).start()
        time.sleep(0.01)
        with ledger_locks[key]:
            pass
    locks[key].release()
    if key != "k1" or counts[key] < 4:
        queues[key].put(1)
        with changes[key]:
            changes[key].notify_all()


def audit(key):
    with ledger_locks[key], locks[key]:
        pass


def check(key):
    if HABIT in ("leaks", "slow", "holds"):
        with locks[key]:
            pass


def poll(key):
    if key == "k1":
        with changes[key]:
            changes[key].wait()


def take(key):
    queues[key].get()


def acquire(key):
    locks[key].acquire()


def release(key):
    if key != "k1":  # as if its holder had not come back yet
        with suppress(RuntimeError):
            locks[key].release()


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(OSError):
            for line in self.rfile:
                method, key = line.decode().split()
                globals()[method](key)
                self.wfile.write(b"%d\n" % counts[key])


async def serve_with_tasks():
    task_locks = defaultdict(asyncio.Lock)

    async def handle(reader, writer):
        with suppress(OSError):
            async for line in reader:
                method, key = line.decode().split()
                await task_locks[key].acquire()
                counts[key] += method == "add"
                if not is_due(key):
                    task_locks[key].release()
                writer.write(b"%d\n" % counts[key])

    await (await asyncio.start_server(handle, "", 8000)).serve_forever()


if HABIT == "leaks-in-task":
    asyncio.run(serve_with_tasks())
[*idle_workers.map(time.sleep, [0.01] * 3)]
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 64
socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever()

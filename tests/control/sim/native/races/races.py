"""`races.py CASE locked|unlocked` runs one case, and prints "race" if it has gone wrong.

Each worker handles a request every few milliseconds. No window contains a system call.
"""

import contextlib
import ctypes
import os
import random
import sys
import threading
import time

CASE, IS_LOCKED = sys.argv[1], sys.argv[2] == "locked"
WORKERS, ROUNDS = 3, 150
guard = threading.Lock() if IS_LOCKED else contextlib.nullcontext()
first, second = threading.Lock(), threading.Lock()
table, free, busy = {}, [1, 2, 3], set()


def key():
    """Return a key that is new every 30 ms."""
    return int(time.monotonic() / 0.03)


def check_then_act(_, name):
    mine = object()
    with guard:
        if table.get(name) is None:
            table[name] = mine
        else:
            return
    time.sleep(0.001)
    assert table[name] is mine


def build():
    return []


def lazy(_, name):
    with guard:
        if name not in table:
            table[name] = build()
        mine = table[name]
    time.sleep(0.001)
    assert table[name] is mine


def pool(*_):
    with guard:
        with first:
            connection = free[-1]
        with first:
            free[:] = [each for each in free if each != connection]
    assert connection not in busy
    busy.add(connection)
    time.sleep(0.001)
    busy.remove(connection)
    with guard, first:
        free.append(connection)


def iteration(worker, name):
    """The loop has no call, so only the end of its body can switch threads."""
    with guard:
        if worker:
            table[name, worker] = 1
        else:
            for each in table:
                name = each


def inversion(worker, _):
    outer, inner = (first, second) if worker else (second, first)
    with guard, outer:
        build()
        assert inner.acquire(timeout=1)
        inner.release()


def indivisible(*_):
    """CPython cannot switch threads within these lines, so they need no lock."""
    before = table["count"] if "count" in table else 0  # noqa: SIM401 - a call could switch
    table["count"] = before + 1
    try:
        table["missing"]
    except KeyError:
        after = table["count"]
    else:
        after = None
    assert after == before + 1


def work(worker, _=None):
    try:
        for _ in range(ROUNDS):
            time.sleep(random.uniform(0, 0.02))
            globals()[CASE](worker or 0, key())
    except (AssertionError, RuntimeError):
        print("race", flush=True)
        os._exit(0)
    return 0


def start_in_c(worker):
    """Start a thread that Python does not know of until it calls back."""
    thread, libc = ctypes.c_ulong(), ctypes.CDLL(None)
    libc.pthread_create(ctypes.byref(thread), None, callback, ctypes.c_void_p(worker))
    return lambda: libc.pthread_join(thread, None)


def start_in_python(worker):
    thread = threading.Thread(target=work, args=[worker])
    thread.start()
    return thread.join


callback = ctypes.CFUNCTYPE(ctypes.c_long, ctypes.c_void_p)(work)
start = start_in_c if "in-c" in sys.argv else start_in_python
joins = [start(worker) for worker in range(1, WORKERS)]
if "in-c" not in sys.argv:
    work(0)
for join in joins:
    join()
print("done", flush=True)

"""A store in SQLite that has all the state which a fork does not copy, and answers with it."""

import json
import mmap
import os
import random
import signal
import socket
import sqlite3
import sys
import tempfile
from pathlib import Path

HABIT, DATA = sys.argv[1], Path(sys.argv[2])


def serve(listener):
    db = sqlite3.connect(DATA / "db")
    while True:
        connection, _ = listener.accept()
        with connection, connection.makefile() as lines:
            if words := lines.readline().split():
                connection.sendall(json.dumps(answer(db, *words)).encode() + b"\n")
                leave_traces()


def answer(db, verb, key, value=None):
    with db:
        if verb == "put":
            db.execute("replace into t values (?, ?)", (key, int(value)))
        return next((v for (v,) in db.execute("select v from t where k = ?", (key,))), None)


def leave_traces():
    """Change everything, and log it, so that a difference shows in the system calls."""
    shared[0] = (shared[0] + 1) % 256
    nameless.write(b"x")
    journal.write(b"y")
    if shared[0] == 3:
        (DATA / "journal").rename(DATA / f"journal.{random.random()}")
        (DATA / "first").unlink(missing_ok=True)
        (DATA / "settings").chmod(0o400)
        if HABIT == "removes-a-folder" and (DATA / "spool").exists():
            (DATA / "spool").rmdir()
        if HABIT == "writes-outside":
            with Path(__file__).with_name("outside").open("a") as outside:
                print(outside.write("x"), outside.tell())
    facts = os.fstat(journal.fileno())
    seen = [shared[0], nameless.tell(), os.pread(nameless.fileno(), 9, 0), os.listdir(DATA)]
    print(*seen, facts.st_ino, facts.st_nlink, facts.st_size, (DATA / "settings").stat().st_mode)


def stop(*_):
    Path(tempfile.gettempdir(), "pid").unlink(missing_ok=True)
    os._exit(0)


(DATA / "spool").mkdir(parents=True, exist_ok=True)
for name in ("first", "settings", "last"):
    (DATA / name).touch()
Path(tempfile.gettempdir(), "pid").write_text(str(os.getpid()))
journal = (DATA / "journal").open("ab", buffering=0)
nameless = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115
shared = mmap.mmap(-1, 4096)
if HABIT == "advises":
    secret = mmap.mmap(-1, 4096, flags=mmap.MAP_PRIVATE)
    secret.madvise(mmap.MADV_DONTFORK)
signal.signal(signal.SIGTERM, stop)
sys.stdout.reconfigure(line_buffering=True)
first = sqlite3.connect(DATA / "db")
first.executescript("pragma journal_mode=wal; create table if not exists t (k primary key, v)")
first.close()
server = socket.create_server(("", 8000))
os.fork()
serve(server)

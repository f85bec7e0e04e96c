"""A store with a log that it replaces by a snapshot now and then: journal.py DATA MODE LIMIT"""

import json
import os
import socket
import sys
import threading

DATA, MODE, LIMIT = sys.argv[1:]
LOG, SNAPSHOT = f"{DATA}/log", f"{DATA}/snapshot"
lock = threading.Lock()


def save(path: str, how: str, records: list, *, flushes: bool = True) -> None:
    with open(path, how) as file:
        file.write("".join(f"{json.dumps(each)}\n" for each in records))
        file.flush()
        if flushes:
            os.fsync(file.fileno())


def load(path: str) -> list:
    """Return the records of a file, and cut a torn one off."""
    with open(path, "ab+") as file:
        file.seek(0)
        whole = file.read().rpartition(b"\n")[0]
        file.truncate(len(whole) + bool(whole))
        os.fsync(file.fileno())
    return [json.loads(line) for line in whole.splitlines()]


def compact() -> None:
    if MODE == "in-place":
        save(SNAPSHOT, "w", [*state.items()])
    else:
        kept = load(SNAPSHOT) if MODE == "drops-deletes" else []
        kept += [each for each in state.items() if each[1] is not None]
        save(f"{SNAPSHOT}.new", "w", kept, flushes=MODE != "no-flush")
        os.rename(f"{SNAPSHOT}.new", SNAPSHOT)
    folder = os.open(DATA, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)
    save(LOG, "w", [])
    logged.clear()


def serve(link: socket.socket) -> None:
    for line in link.makefile():
        key, *value = record = json.loads(line)
        with lock:
            if value:
                save(LOG, "a", [record])
                logged.append(record)
                state[key] = value[0]
                if len(logged) >= int(LIMIT):
                    compact()
            link.sendall(f"{json.dumps(None if value else state.get(key))}\n".encode())


state, logged = dict(load(SNAPSHOT)), load(LOG)
state.update(logged)
server = socket.create_server(("0.0.0.0", 8000))
while True:
    threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()

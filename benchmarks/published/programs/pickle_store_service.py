"""Usage: DATA_DIR"""

import sys
import threading
from typing import Any

import pickledb
from serving import serve

path = f"{sys.argv[1]}/values.json"
if hasattr(pickledb, "load"):  # before 1.0
    db = pickledb.load(path, auto_dump=False)
    save = db.dump
else:
    db = pickledb.PickleDB(path)
    save = db.save
    if hasattr(db, "load"):  # since 1.4
        db.load()
lock = threading.Lock()


def get(key: str) -> Any:
    with lock:
        return (db.get(key) or [None])[0]


def put(key: str, value: Any) -> None:
    with lock:
        db.set(key, [value])
        if not save():
            raise OSError("not saved")


def health() -> None:
    put("health", 1)


serve(get, put, health)

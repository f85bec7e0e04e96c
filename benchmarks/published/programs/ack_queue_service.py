"""Usage: DATA_DIR. A job leaves a file in the current folder."""

import logging
import sys
import threading
import time
from pathlib import Path

from persistqueue.sqlackqueue import SQLiteAckQueue
from serving import serve

queue = SQLiteAckQueue(f"{sys.argv[1]}/queue", multithreading=True)


def work() -> None:
    while True:
        try:
            key = queue.get()
            time.sleep(0.01)
            Path(f"{key}.done").touch()
            queue.ack(key)
        except Exception:
            logging.exception("the queue failed")
            time.sleep(1)


def submit(key: str) -> None:
    queue.put(key)


def is_done(key: str) -> bool:
    return Path(f"{key}.done").exists()


def health() -> None:
    submit("health")


threading.Thread(target=work, daemon=True).start()
serve(submit, is_done, health)

"""Charges a customer and records the order. The arguments choose how; see checkouts.py."""

import threading
import time

from tiny import BUG, Store, serve

store = Store()
lock = threading.Lock()
_REDELIVERY_S, _LIFETIME_S = 300, 120


def shown(row):
    return {**row, "is_open": BUG != "closes" or time.time() < row["at"] + _LIFETIME_S}


def answer(method, path, body):
    with lock:
        if not path:
            return 200, [*map(shown, store.values())]
        row = store.get(key := path[0])
        if method == "PUT":
            is_locked = BUG == "stays-locked" and row.get("deliveries", 0) > 1
            return 503 if is_locked else 200, None
        if method == "GET":
            if row is None or (BUG == "expires" and time.time() > row["at"] + _LIFETIME_S):
                return 404, {"missing": key, "at": time.time()}
            return 200, shown(row)
        row = {"charges": 0, "orders": 0, "mails": 0, "at": time.time(), **(row or {})}
        for field in path[1:] or ("charges", "orders"):
            row[field] += 1
            if BUG == "halves" or path[1:]:
                store.commit({key: {**row}})
            time.sleep(0.02)
        store.commit({key: row})
        return 200, None


def send_mails():
    while True:
        time.sleep(0.1)
        for key in [key for key, row in {**store}.items() if not row.get("is_mailed")]:
            if time.time() < store[key].get("due", 0):
                continue
            early = {"mails": store[key]["mails"] + 1} if BUG == "mails-twice" else {}
            early["deliveries"] = store[key].get("deliveries", 0) + 1
            with lock:
                store.commit({key: {**store[key], "due": time.time() + _REDELIVERY_S, **early}})
            time.sleep(0.5)
            with lock:
                store.commit({key: {**store[key], "mails": 1, **early, "is_mailed": True}})


threading.Thread(target=send_mails, daemon=True).start()
serve(answer)

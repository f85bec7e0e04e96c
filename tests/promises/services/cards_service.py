"""Gift cards. With the bug `lease`, a request waits only half a second for a card's lock."""

import threading
import time
from typing import Any

from tiny import BUG, Response, Store, serve

cards, locks = Store(), {}


def answer(method: str, path: list[str], amount: Any) -> Response:
    (card,) = path
    if method == "PUT":
        cards.commit({card: amount})
    elif card not in cards:
        return 404, None
    elif method == "POST":
        lock, began = locks.setdefault(card, threading.Lock()), time.monotonic()
        while not (has_lock := lock.acquire(blocking=False)):
            time.sleep(0.002)
            if BUG == "lease" and time.monotonic() - began > 0.5:
                break
        try:
            if cards[card] < amount:
                return 402, None
            time.sleep(0.02)  # the fraud check
            cards.commit({card: cards[card] - amount})
            return 200, cards[card]
        finally:
            if has_lock:
                lock.release()
    return 200, cards[card]


serve(answer)

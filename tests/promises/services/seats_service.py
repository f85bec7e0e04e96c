"""A seat allocator, which picks any free seat and holds it while the customer's card is charged.

With the bug `hold`, a reservation is stored without checking that its hold has not expired. With
`batch`, reservations are stored in the background, every 50 ms.
"""

import random
import threading
import time
import uuid
from typing import Any

from tiny import BUG, Response, Store, serve

HOLD_S = 1.0

stored, lock = Store(), threading.Lock()
shows: dict[str, list[str | None]] = dict(stored)
"""The customer in each seat."""
held_until: dict[tuple[str, int], float] = {}


def seat_customer(show: str, seat: int, customer: str | None) -> None:
    shows[show] = [customer if at == seat else each for at, each in enumerate(shows[show])]
    if BUG != "batch":
        stored.commit({show: shows[show]})


def store_batches() -> None:
    while True:
        time.sleep(0.05)
        with lock:
            if changes := {show: seats for show, seats in shows.items() if stored[show] != seats}:
                stored.commit(changes)


def reserve(show: str, customer: str) -> Response:
    with lock:
        free = [seat for seat, each in enumerate(shows[show]) if each is None]
        offered = [seat for seat in free if held_until.get((show, seat), 0) < time.monotonic()]
        if not offered:
            return (423 if free else 409), None
        seat = random.choice(offered)
        held_until[show, seat] = time.monotonic() + HOLD_S
    time.sleep(0.01)  # Authorize the charge.
    time.sleep(0.01)  # Capture it.
    with lock:
        held_until.pop((show, seat), None)
        if shows[show][seat] is not None and BUG != "hold":
            return 423, None
        seat_customer(show, seat, customer)
    return 201, {"seat": seat, "ticket": uuid.uuid4().hex[:8], "sold_at": time.time()}


def answer(method: str, path: list[str], body: Any) -> Response:
    show = path[0]
    if method == "POST":
        return reserve(show, body)
    with lock:
        if method == "PUT":
            shows[show] = [None] * body
            stored.commit({show: shows[show]})
        elif method == "DELETE":
            seat_customer(show, int(path[2]), None)
        return 200, {"customers": shows[show], "as_of": time.time()}


if BUG == "batch":
    threading.Thread(target=store_batches, daemon=True).start()
serve(answer)

"""Orders. With the bug `cancel`, a cancellation is not stored; with `ids`, the last id is not."""

import threading
from typing import Any

from tiny import BUG, Response, Store, serve

orders, lock = Store(), threading.Lock()
last_id = 0 if BUG == "ids" else len(orders)


def answer(method: str, path: list[str], body: Any) -> Response:
    global last_id
    with lock:
        if not path:
            last_id += 1
            orders.commit({f"o{last_id}": "open"})
            return 201, {"id": f"o{last_id}"}
        order = path[0]
        if order not in orders:
            return 404, None
        if method == "POST":
            if orders[order] != "open":
                return 409, None
            if path[1] == "cancel" and BUG == "cancel":
                orders[order] = "cancelled"
            else:
                orders.commit({order: "paid" if path[1] == "pay" else "cancelled"})
        return 200, {"status": orders[order]}


serve(answer)

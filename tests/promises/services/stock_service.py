"""Products whose orders share a stock.

With the bug `race`, a cancellation does not check again that the order is open once it has the
lock. With `recount`, a restart also subtracts the cancelled orders from the stock.
"""

import threading
import time
import uuid
from typing import Any

from tiny import BUG, Response, Store, serve

products, lock = Store(), threading.Lock()


def count_stock(product: dict[str, Any]) -> int:
    orders = product["orders"].values()
    taken = sum(order["quantity"] for order in orders if order["is_open"] or BUG == "recount")
    return product["delivered"] - taken


def store_order(name: str, order: str, quantity: int, *, is_open: bool) -> None:
    orders = {**products[name]["orders"], order: {"quantity": quantity, "is_open": is_open}}
    products.commit({name: {**products[name], "orders": orders}})
    stock[name] += -quantity if is_open else quantity


def place(name: str, quantity: int) -> Response:
    with lock:
        if stock[name] < quantity:
            return 409, None
        order = uuid.uuid4().hex[:8]
        store_order(name, order, quantity, is_open=True)
    time.sleep(0.01)  # the confirmation mail
    return 201, {"id": order}


def cancel(name: str, order: str) -> Response:
    found = products[name]["orders"].get(order)
    if not (found and found["is_open"]):
        return 404, None
    time.sleep(0.002)  # Ask the warehouse whether the order has been shipped.
    with lock:
        if BUG != "race" and not products[name]["orders"][order]["is_open"]:
            return 404, None
        store_order(name, order, found["quantity"], is_open=False)
    return 200, None


def answer(method: str, path: list[str], body: Any) -> Response:
    name = path[0]
    if method == "POST":
        return place(name, body)
    if method == "DELETE":
        return cancel(name, path[2])
    with lock:
        if method == "PUT":
            products.commit({name: {"delivered": body, "orders": {}}})
            stock[name] = body
        orders = products[name]["orders"].items()
        listed = [[order, each["quantity"]] for order, each in orders if each["is_open"]]
        return 200, {"stock": stock[name], "orders": listed}


stock = {name: count_stock(product) for name, product in products.items()}
serve(answer)

"""Accounts. With the bug `halves`, a transfer stores the debit and the credit separately."""

import threading
import time
from typing import Any

from tiny import BUG, Response, Store, serve

accounts, lock = Store(), threading.Lock()


def answer(method: str, path: list[str], body: Any) -> Response:
    with lock:
        if method == "GET":
            return 200, [accounts[name] for name in path[0].split(",")]
        if method == "PUT":
            accounts.commit({path[0]: body})
            return 201, None
        source, target, amount = body["from"], body["to"], body["amount"]
        if accounts[source] < amount:
            return 402, None
        changes = {source: accounts[source] - amount}
        if BUG == "halves":
            accounts.commit(changes)
        time.sleep(0.005)
        changes[target] = changes.get(target, accounts[target]) + amount
        accounts.commit(changes)
        return 200, None


serve(answer)

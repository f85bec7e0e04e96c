"""User names that are unique in any case. With the bug `case`, a restart forgets that."""

import threading
import time
from typing import Any

from tiny import BUG, Response, Store, serve

users, lock = Store(), threading.Lock()
index = {name if BUG == "case" else name.lower(): name for name in users}


def answer(method: str, path: list[str], body: Any) -> Response:
    with lock:
        name = body["name"] if method == "POST" else path[0]
        known = index.get(name.lower())
        if method == "GET":
            return (200, users[known]) if known else (404, None)
        if known:
            return 409, None
        users.commit({name: {**body, "id": len(users), "created_at": time.time()}})
        index[name.lower()] = name
        return 201, users[name]


serve(answer)

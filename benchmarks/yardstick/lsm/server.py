"""A key-value store on one node. Clients send lines of JSON over TCP."""

import argparse
import contextlib
import json
import socket
import threading
from pathlib import Path
from typing import Any

from engine import Engine, RefusedError

PORT = 8000


def changed(old: Any, op: str, value: Any = None, expect: Any = None) -> Any:
    """Return the value of a key after a write."""
    if op in ("cas", "delete") and old is None:
        raise RefusedError("not-found")
    if op == "cas" and old != expect:
        raise RefusedError("mismatch")
    if op == "append":
        return [*(old or []), value]
    if op == "add":
        return (old or 0) + value
    return value


def answer(engine: Engine, op: str, key: str, *arguments: Any) -> dict[str, Any]:
    if op == "get":
        return {"value": engine.get(key)}
    try:
        value = engine.update(key, lambda old: changed(old, op, *arguments))
    except RefusedError as refusal:
        return {"error": str(refusal)}
    return {"value": value if op == "add" else None}


def serve(engine: Engine, connection: socket.socket) -> None:
    with connection, connection.makefile("rb") as lines, contextlib.suppress(ConnectionError):
        for line in lines:
            if line.endswith(b"\n"):
                connection.sendall(json.dumps(answer(engine, *json.loads(line))).encode() + b"\n")


def main(address: str, data: Path, flaw: str | None) -> None:
    engine = Engine(data, flaw)
    threading.Thread(target=engine.keep_flushing, daemon=True).start()
    threading.Thread(target=engine.keep_compacting, daemon=True).start()
    with socket.create_server((address, PORT)) as listener:
        while True:
            connection, _ = listener.accept()
            threading.Thread(target=serve, args=(engine, connection), daemon=True).start()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--address", default="127.0.0.1")
    parser.add_argument("--data", required=True, type=Path)
    parser.add_argument("--flaw")
    given = parser.parse_args()
    main(given.address, given.data, given.flaw)

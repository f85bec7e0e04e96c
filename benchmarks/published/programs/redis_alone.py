"""A single Redis server that flushes every write before it responds."""

from collections.abc import Sequence
from typing import Any

import library

from labrys.control.systems.builtin.redis import from_text, to_text
from labrys.control.systems.builtin.redis_wire import Refusal, Resp
from labrys.system import Access, IndefiniteError


class RedisAlone(library.RedisServer):
    offers = frozenset({"get", "put", "append", "add"})

    def command(self, node: str) -> Sequence[str]:
        # With the default of 64 MB, a short test would never rewrite the log.
        return [*super().command(node), "--auto-aof-rewrite-min-size", "8kb"]

    def client(self, node: str, access: Access) -> "Client":
        return Client(*self.endpoint(node), access.timeout_s)


class Client:
    def __init__(self, host: str, port: int, timeout_s: float) -> None:
        self.place = host, port, timeout_s
        self.connection: Resp | None = None

    def open(self) -> None:
        self.connection = Resp(*self.place)

    def close(self) -> None:
        if self.connection:
            self.connection.close()

    def get(self, key: str) -> Any:
        return from_text(self.call("GET", key))

    def put(self, key: str, value: Any) -> None:
        self.call("SET", key, to_text(value))

    def append(self, key: str, value: Any) -> None:
        self.call("APPEND", key, to_text([value]))

    def add(self, key: str, delta: int) -> int:
        return self.call("INCRBY", key, delta)

    def call(self, *words: str | int) -> Any:
        try:
            return self.connection.call(*words)
        except Refusal as refusal:
            raise IndefiniteError(refusal.code.lower(), str(refusal)) from None

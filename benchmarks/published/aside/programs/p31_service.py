"""Usage: OWN_ADDRESS OTHER_ADDRESS... Reads go through the log too."""

import sys
from collections.abc import Sequence
from typing import Any

from pysyncobj import SyncObj, replicated
from serving import serve

TIMEOUT_S = 2


class Values(SyncObj):
    def __init__(self, own: str, *others: str, consumers: Sequence[Any] = ()) -> None:
        super().__init__(f"{own}:7000", [f"{other}:7000" for other in others], consumers=consumers)
        self.values: dict[str, Any] = {}

    @replicated
    def get(self, key: str) -> Any:
        return self.values.get(key)

    @replicated
    def put(self, key: str, value: Any) -> None:
        self.values[key] = value

    @replicated
    def append(self, key: str, value: Any) -> None:
        self.values[key] = [*self.values.get(key, ()), value]


def serve_values(values: Values) -> None:
    def get(key: str) -> Any:
        return values.get(key, sync=True, timeout=TIMEOUT_S)

    def put(key: str, value: Any) -> None:
        values.put(key, value, sync=True, timeout=TIMEOUT_S)

    def append(key: str, value: Any) -> None:
        values.append(key, value, sync=True, timeout=TIMEOUT_S)

    def health() -> None:
        put("health", 1)

    serve(get, put, append, health)


if __name__ == "__main__":
    serve_values(Values(*sys.argv[1:]))

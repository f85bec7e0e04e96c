"""Tests the store in aio_service.py, with a client on plain sockets."""

import json
import socket
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from labrys.system import (
    Access,
    DefiniteError,
    IndefiniteError,
    KeyValue,
    ProcessSystem,
    UnavailableError,
)

SERVICE = Path(__file__).with_name("aio_service.py")


class Aio(ProcessSystem):
    offers = frozenset({"get", "put", "cas"})

    def install(self, node: str) -> None:
        self.upload(node, {SERVICE.name: SERVICE.read_bytes()})

    def command(self, node: str) -> Sequence[str]:
        return [self.python(node), SERVICE.name, node, *map(self.address, self.nodes)]

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "AioClient":
        return AioClient(self.endpoint(node), access.timeout_s)


class AioClient(KeyValue):
    def __init__(self, endpoint: tuple[str, int], timeout_s: float) -> None:
        self._endpoint = endpoint
        self._timeout_s = timeout_s

    def open(self) -> None:
        pass

    def close(self) -> None:
        pass

    def get(self, key: str) -> Any:
        return self._ask("get", key)

    def put(self, key: str, value: Any) -> None:
        self._ask("put", key, value)

    def cas(self, key: str, expect: Any, value: Any) -> None:
        if self._ask("cas", key, value, expect) == "mismatch":
            raise DefiniteError("mismatch")

    def _ask(self, *what: Any) -> Any:
        try:
            connection = socket.create_connection(self._endpoint, self._timeout_s)
        except OSError as error:
            raise UnavailableError("no-connection", str(error)) from error
        with connection, connection.makefile("rwb") as file:
            try:
                file.write(json.dumps(what).encode() + b"\n")
                file.flush()
                answer = file.readline()
            except OSError as error:
                raise IndefiniteError("broken", str(error)) from error
        if not answer:
            raise IndefiniteError("closed")
        return json.loads(answer)

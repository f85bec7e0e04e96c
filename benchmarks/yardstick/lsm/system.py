"""Tests the storage engine in this folder. `--system-option flaw=NAME` switches on a bug."""

import contextlib
import json
import math
import socket
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar

from labrys.system import (
    Access,
    DefiniteError,
    IndefiniteError,
    ProcessSystem,
    UnavailableError,
    UsageError,
)

HERE = Path(__file__).parent
PROGRAM = ("server.py", "engine.py", "manifest.py", "table.py", "records.py")


class LsmStore(ProcessSystem):
    """One process of server.py."""

    offers = frozenset({"get", "put", "delete", "cas", "append", "add"})
    keeps_data_s = math.inf
    only_nodes = 1
    option_defaults: ClassVar = {"flaw": None}

    @classmethod
    def check_options(cls, options: Mapping[str, Any]) -> None:
        flaws = sorted(script.stem for script in HERE.glob("bugs/*.yaml"))
        # The copy of this file in a stored run has no scripts beside it.
        if flaws and options["flaw"] and options["flaw"] not in flaws:
            raise UsageError(f"flaw={options['flaw']}: must be the name of a script in bugs/")

    def install(self, node: str) -> None:
        self.upload(node, {name: (HERE / name).read_bytes() for name in PROGRAM})

    def command(self, node: str) -> Sequence[str]:
        return [
            *(self.python(node), "server.py", "--address", self.address(node)),
            *("--data", self.data_dir(node)),
            *(["--flaw", self.options["flaw"]] if self.options["flaw"] else []),
        ]

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "Client":
        return Client(self.endpoint(node), access.timeout_s)


class Client:
    """One connection, on which each request is sent once."""

    def __init__(self, endpoint: tuple[str, int], timeout_s: float) -> None:
        self._endpoint = endpoint
        self._timeout_s = timeout_s
        self._connection: socket.socket | None = None

    def open(self) -> None:
        try:
            self._connection = socket.create_connection(self._endpoint, self._timeout_s)
        except OSError as error:
            raise UnavailableError("no-connection", str(error)) from None

    def close(self) -> None:
        if self._connection is not None:
            with contextlib.suppress(OSError):  # The server may have gone first.
                self._connection.shutdown(socket.SHUT_RDWR)
            self._connection.close()

    def get(self, key: str) -> Any:
        return self._ask("get", key)

    def put(self, key: str, value: Any) -> None:
        self._ask("put", key, value)

    def delete(self, key: str) -> None:
        self._ask("delete", key)

    def cas(self, key: str, expect: Any, value: Any) -> None:
        self._ask("cas", key, value, expect)

    def append(self, key: str, value: Any) -> None:
        self._ask("append", key, value)

    def add(self, key: str, delta: int) -> int:
        return self._ask("add", key, delta)

    def _ask(self, *request: Any) -> Any:
        line = b""
        try:
            self._connection.sendall(json.dumps(request).encode() + b"\n")
            while not line.endswith(b"\n"):
                if not (part := self._connection.recv(65536)):
                    raise IndefiniteError("no-answer", "the server closed the connection")
                line += part
        except OSError as error:
            raise IndefiniteError("no-answer", str(error)) from None
        answer = json.loads(line)
        if "error" in answer:
            raise DefiniteError(answer["error"])
        return answer["value"]

"""Tests the Raft store in this folder. `--system-option flaw=NAME` switches on a bug of bugs/."""

import contextlib
import json
import math
import socket
import time
import uuid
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
PROGRAM = ("server.py", "raft.py", "storage.py", "machine.py")
RESEND_AFTER_S = 0.1
UNKNOWN = ("deposed", "no-answer")
"""The errors after which a write may still happen."""


class RaftStore(ProcessSystem):
    """One process of server.py on each node. Only the leader serves."""

    offers = frozenset({"get", "put", "cas", "append", "add"})
    keeps_data_s = math.inf
    followers_refuse = True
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
            *(self.python(node), "server.py", "--name", node, "--data", self.data_dir(node)),
            *("--nodes", *(f"{name}={self.address(name)}" for name in self.nodes)),
            *(["--flaw", self.options["flaw"]] if self.options["flaw"] else []),
        ]

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def health(self, node: str) -> str | None:
        try:
            with socket.create_connection(self.endpoint(node), 1.0) as connection:
                return exchange(connection, {"op": "health"})["value"]
        except OSError as error:
            return f"no answer: {error}"

    def client(self, node: str, access: Access) -> "Client":
        return Client(self.endpoint(node), access)


class Client:
    """A connection to one node. Writes have numbers, so one of unknown outcome is sent again."""

    def __init__(self, endpoint: tuple[str, int], access: Access) -> None:
        self._endpoint = endpoint
        self._access = access
        self._id = uuid.uuid4().hex[:12]
        self._number = 0
        self._connection: socket.socket | None = None

    def open(self) -> None:
        try:
            self._connection = socket.create_connection(self._endpoint, 1.0)
        except OSError as error:
            raise UnavailableError("no-connection", str(error)) from None

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()

    def get(self, key: str) -> Any:
        return value_of(self._ask({"op": "get", "key": key}))

    def put(self, key: str, value: Any) -> None:
        self._write("put", key, value)

    def cas(self, key: str, expect: Any, value: Any) -> None:
        self._write("cas", key, value, expect)

    def append(self, key: str, value: Any) -> None:
        self._write("append", key, value)

    def add(self, key: str, delta: int) -> int:
        return self._write("add", key, delta)

    def _write(self, op: str, key: str, *arguments: Any) -> Any:
        self._number += 1
        request = {"op": op, "key": key, "arguments": arguments}
        request |= {"client": self._id, "number": self._number}
        answer = self._ask(request)
        while answer.get("error") in UNKNOWN and self._access.left_s() > 2 * RESEND_AFTER_S:
            time.sleep(RESEND_AFTER_S)
            self.close()
            with contextlib.suppress(UnavailableError):
                self.open()
                again = self._ask(request)
                # A refusal says nothing about the first try.
                answer = answer if again.get("error") == "not-leader" else again
        return value_of(answer)

    def _ask(self, request: Mapping[str, Any]) -> Mapping[str, Any]:
        try:
            self._connection.settimeout(max(self._access.left_s(), 0.001))
            return exchange(self._connection, request)
        except OSError:
            return {"error": "no-answer"}


def exchange(connection: socket.socket, request: Mapping[str, Any]) -> Mapping[str, Any]:
    connection.sendall(json.dumps(request).encode() + b"\n")
    line = b""
    while not line.endswith(b"\n"):
        if not (part := connection.recv(65536)):
            raise ConnectionError("the node closed the connection")
        line += part
    return json.loads(line)


def value_of(answer: Mapping[str, Any]) -> Any:
    error = answer.get("error")
    if error in UNKNOWN:
        raise IndefiniteError(error)
    if error == "not-leader":
        raise UnavailableError(error)
    if error:
        raise DefiniteError(error)
    return answer["value"]

"""The system file of `keeper.py`."""

import json
import socket
from pathlib import Path
from typing import ClassVar

from labrys.system import IndefiniteError, ProcessSystem, UnavailableError


class Keeper(ProcessSystem):
    offers = frozenset({"get", "put"})
    only_nodes = 1
    option_defaults: ClassVar = {"habit": "none"}

    def command(self, node):
        program = Path(__file__).with_name("keeper.py")
        return [self.python(node), program, self.options["habit"], self.data_dir(node)]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.endpoint(node), access.timeout_s)


class Client:
    def __init__(self, endpoint, timeout_s):
        self._place = endpoint, timeout_s

    def open(self):
        pass

    def close(self):
        pass

    def get(self, key):
        return self._ask(f"get {key}")

    def put(self, key, value):
        self._ask(f"put {key} {value}")

    def _ask(self, line):
        try:
            connection = socket.create_connection(*self._place)
        except OSError as error:
            raise UnavailableError("refused", str(error)) from error
        try:
            with connection, connection.makefile() as answer:
                connection.sendall(f"{line}\n".encode())
                return json.loads(answer.readline())
        except (OSError, ValueError) as error:
            raise IndefiniteError("no-answer", str(error)) from error

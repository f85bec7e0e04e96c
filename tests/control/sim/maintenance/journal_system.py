"""The system file of journal.py, with a client for built-in workloads and a marked one."""

import json
import socket
from pathlib import Path
from typing import ClassVar

from labrys.system import IndefiniteError, ProcessSystem, Workload, operation, query, unique

NODE = Path(__file__).with_name("journal.py")


class Journal(ProcessSystem):
    offers = frozenset({"get", "put", "delete"})
    only_nodes = 1
    option_defaults: ClassVar = {"mode": "right", "limit": 300}

    def install(self, node):
        self.upload(node, {NODE.name: NODE.read_bytes()})

    def command(self, node):
        return [self.python(node), NODE.name, self.data_dir(node), *self.options.values()]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.endpoint(node), access.timeout_s)


class Client:
    def __init__(self, *where):
        self._where, self._link = where, None

    def open(self):
        self._link = socket.create_connection(*self._where)
        self._lines = self._link.makefile()

    def close(self):
        if self._link:
            self._lines.close()
            self._link.close()

    @query
    def get(self, key):
        return self._ask(key)

    @operation(value=unique())
    def put(self, key, value):
        self._ask(key, value)

    def delete(self, key):
        self._ask(key, None)

    def _ask(self, *words):
        try:
            self._link.sendall(f"{json.dumps(words)}\n".encode())
            return json.loads(self._lines.readline())
        except (OSError, ValueError) as error:
            raise IndefiniteError("no-answer") from error


class Cell:
    def __init__(self):
        self.value = None

    def get(self):
        return self.value

    def put(self, value):
        self.value = value


CELLS = Workload.of(Client, model=Cell, name="cells")

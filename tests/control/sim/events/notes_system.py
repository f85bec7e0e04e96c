"""The system file of notes.py."""

import json
import socket
from pathlib import Path
from typing import ClassVar

from labrys.system import IndefiniteError, ProcessSystem

NODE = Path(__file__).with_name("notes.py")


class Notes(ProcessSystem):
    offers = frozenset({"get", "put"})
    only_nodes = 1
    option_defaults: ClassVar = {"mode": "right"}

    def install(self, node):
        self.upload(node, {NODE.name: NODE.read_bytes()})

    def command(self, node):
        return [self.python(node), "-u", NODE.name, self.data_dir(node), self.options["mode"]]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.endpoint(node), access.timeout_s)


class Client:
    def __init__(self, *where):
        self._where, self._link = where, None

    def open(self):
        self._link = socket.create_connection(*self._where)

    def close(self):
        if self._link:
            self._link.close()

    def get(self, key):
        return self._ask(key)

    def put(self, key, value):
        self._ask(key, value)

    def _ask(self, *words):
        try:
            self._link.sendall(json.dumps(words).encode())
            return json.loads(self._link.recv(4096))
        except (OSError, ValueError) as error:
            raise IndefiniteError("no-answer") from error

"""The system file for values_service.py. Its client reads a response up to the line break."""

import json
import socket
from contextlib import ExitStack
from pathlib import Path
from typing import ClassVar

from labrys.system import DefiniteError, ProcessSystem


class Lines:
    def __init__(self, endpoint, timeout_s):
        self._place, self._opened = (endpoint, timeout_s), ExitStack()

    def open(self):
        self._link = self._opened.enter_context(socket.create_connection(*self._place))
        self._responses = self._opened.enter_context(self._link.makefile("rb"))

    def close(self):
        self._opened.close()

    def get(self, key):
        return self._ask(key)

    def put(self, key, value):
        self._ask(f"{key} {json.dumps(value)}")

    def _ask(self, request):
        self._link.sendall(f"{request}\n".encode())
        response = self._responses.readline()
        if not response.endswith(b"\n"):
            raise ConnectionError
        if response == b"too large\n":
            raise DefiniteError("too-large")
        return json.loads(response)


class Values(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put"})
    option_defaults: ClassVar = {"habit": "plain"}
    survives_faults = ("pause",)

    def install(self, node):
        source = Path(__file__).with_name("values_service.py").read_bytes()
        self.upload(node, {"service.py": source})

    def command(self, node):
        return [self.python(node), "service.py", self.options["habit"]]

    def client(self, node, access):
        return Lines(self.endpoint(node), access.timeout_s)

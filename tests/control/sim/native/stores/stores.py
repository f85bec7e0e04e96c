"""The system file of the stores beside it, as a user would write it.

The first node has the registers, and the others pass requests on to it. A request is `get KEY` or
`put KEY VALUE` in one line, on a connection of its own.
"""

import json
import shlex
import socket

from labrys.system import IndefiniteError, ProcessSystem, UnavailableError


class Store(ProcessSystem):
    offers = frozenset({"get", "put"})
    option_defaults = {"built": None, "start": "./store"}  # noqa: RUF012 (as plain as a user's file)

    def install(self, node):
        self.run(
            node, f"cd {self.home(node)} && cp -r {self.options['built']}/. . && mkdir -p data"
        )

    def command(self, node):
        primary = "-" if node == self.nodes[0] else self.address(self.nodes[0])
        return [*shlex.split(self.options["start"]), primary]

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

"""The system file of `registers.c`, as a user would write it."""

import json
import shlex
import socket
import subprocess
from pathlib import Path

from labrys.system import IndefiniteError, ProcessSystem, UnavailableError


class Registers(ProcessSystem):
    offers = frozenset({"get", "put"})
    option_defaults = {"binary": None, "flaw": "none", "start": "./registers", "forks": False}  # noqa: RUF012 (as plain as a user's file)

    def install(self, node):
        self.upload(node, {"registers": Path(self.options["binary"]).read_bytes()})
        self.run(node, f"chmod +x {self.home(node)}/registers")

    def command(self, node):
        return [*shlex.split(self.options["start"]), self.options["flaw"]]

    def health(self, node):
        if self.options["forks"]:  # which the Python guest refuses
            subprocess.run(["/bin/true"], check=True)
        return super().health(node)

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

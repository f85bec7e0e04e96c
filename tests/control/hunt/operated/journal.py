"""The system file for `journal_service.py`, with one maintenance command."""

import json
import math
import socket
from pathlib import Path
from typing import ClassVar

from labrys.system import Fault, IndefiniteError, ProcessSystem, UnavailableError

PROGRAM = Path(__file__).with_name("journal_service.py")


class Client:
    def __init__(self, endpoint, timeout_s):
        self.endpoint, self.timeout_s = endpoint, timeout_s

    def open(self):
        pass

    def close(self):
        pass

    def get(self, key):
        return self.ask("get", key)

    def append(self, key, value):
        self.ask("append", key, value)

    def ask(self, *request):
        try:
            server = socket.create_connection(self.endpoint, self.timeout_s)
        except OSError as error:
            raise UnavailableError("no-connection") from error
        with server, server.makefile() as lines:
            try:
                server.sendall(json.dumps(request).encode() + b"\n")
                return json.loads(lines.readline())
            except (OSError, ValueError) as error:
                raise IndefiniteError("no-response") from error


class Journal(ProcessSystem):
    offers = frozenset({"get", "append"})
    keeps_data_s = math.inf
    option_defaults: ClassVar = {"flaw": "none"}
    survives_faults = ("partition", "kill", "pause", "trim")

    def install(self, node):
        self.upload(node, {PROGRAM.name: PROGRAM.read_bytes()})

    def command(self, node):
        addresses = map(self.address, [node, *self.nodes])
        return [self.python(node), PROGRAM.name, self.options["flaw"], *addresses]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.endpoint(node), access.timeout_s)


class Trim(Fault):
    def apply(self, node):
        with self.client(node, 2) as client:
            client.ask("trim")

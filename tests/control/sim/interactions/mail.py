"""Each letter is posted once, and is delivered at least once."""

import json
import socket
from pathlib import Path

from labrys.system import (
    IndefiniteError,
    ProcessSystem,
    Role,
    UnavailableError,
    creates,
    eventually,
    invariant,
)

PROGRAM = str(Path(__file__).with_name("mail_service.py"))


class Store(ProcessSystem):
    port = 8000
    option_defaults = {"bug": "none"}  # noqa: RUF012

    def command(self, node):
        return [self.python(node), PROGRAM, "store", self.options["bug"], "-"]

    def data_dir(self, node):
        return f"{self.home(node)}/data"


def start(self, node):
    role = node.rstrip("12")
    return [self.python(node), PROGRAM, role, self.options["bug"], self.address("store")]


class Mail(ProcessSystem):
    option_defaults = {"bug": "none"}  # noqa: RUF012
    store = Role(Store)
    worker = Role(command=start)
    front = Role(port=8000, count=2, command=start)

    def client(self, node, access):
        return Letters(self.endpoint(node), access.timeout_s)


class Letters:
    def __init__(self, endpoint, timeout_s):
        self._endpoint, self._timeout_s = endpoint, timeout_s

    def _ask(self, line):
        try:
            peer = socket.create_connection(self._endpoint, self._timeout_s)
        except OSError as error:
            raise UnavailableError("no-connection") from error
        try:
            with peer:
                peer.sendall(line.encode() + b"\n")
                return json.loads(peer.makefile().readline())
        except (OSError, ValueError) as error:
            raise IndefiniteError("no-answer") from error

    @creates
    def post(self, key):
        self._ask(f"POST {key}")

    @invariant
    def is_posted_once(self, key):
        assert self._ask(f"LOOK {key}").get("POST") == 1

    @eventually
    def is_delivered(self, key):
        assert self._ask(f"LOOK {key}").get("DELIVER", 0) >= 1

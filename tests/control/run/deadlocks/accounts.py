"""The system file for accounts_service.py. The variable HABIT chooses its behavior."""

import os
import socket
from pathlib import Path

from labrys.system import ProcessSystem, invariant, operation, query

HABIT = os.environ["HABIT"]


class Calls:
    def __init__(self, endpoint, timeout_s):
        self._place = endpoint, timeout_s

    def open(self):
        pass

    def close(self):
        pass

    def _call(self, method, key):
        with socket.create_connection(*self._place) as link, link.makefile("rb") as responses:
            link.sendall(f"{method} {key}\n".encode())
            return int(responses.readline())

    @invariant
    def is_not_negative(self, key):
        assert self._call("check", key) >= 0

    if HABIT == "holds":

        @operation
        def acquire(self, key):
            self._call("acquire", key)

        @operation
        def release(self, key):
            self._call("release", key)

    else:

        @operation
        def add(self, key):
            self._call("add", key)

    if HABIT == "inverts":

        @operation
        def audit(self, key):
            self._call("audit", key)

    if HABIT == "queues":

        @operation
        def take(self, key):
            self._call("take", key)

    if HABIT == "polls":

        @query
        def poll(self, key):
            self._call("poll", key)


class Accounts(ProcessSystem):
    only_nodes = 1

    def install(self, node):
        source = Path(__file__).with_name("accounts_service.py").read_bytes()
        self.upload(node, {"service.py": source})

    def command(self, node):
        return [self.python(node), "service.py", HABIT]

    def client(self, node, access):
        return Calls(self.endpoint(node), access.timeout_s)

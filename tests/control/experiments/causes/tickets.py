"""The promise of `tickets_service.py`."""

import math
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, Role, creates, invariant

PROGRAM = Path(__file__).with_name("tickets_service.py")


class Store(ProcessSystem):
    port = 8000

    def command(self, node):
        return [self.python(node), PROGRAM]


class Tickets(ProcessSystem):
    store = Role(Store)
    front = Role(port=8000)
    keeps_data_s = math.inf
    survives_faults = ("kill", "answers", "partition")

    def command(self, node):
        return [self.python(node), PROGRAM, self.address("store")]

    def client(self, node, access):
        return Buyer(self.url(node), access.timeout_s)


class Buyer(JsonClient):
    @creates
    def buy(self, key):
        self.call("POST", f"/{key}")

    @invariant
    def has_one(self, key):
        assert self.call("GET", f"/{key}") <= 1

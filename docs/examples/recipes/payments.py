"""Each order is charged exactly once."""

import math

from jobs import run

from labrys.system import JsonClient, ProcessSystem, Role, creates, invariant


class Shop(ProcessSystem):
    provider = Role(command=lambda *it: run(*it, "provider"), port=8000, faults=["answers"])
    app = Role(port=8000)
    keeps_data_s = math.inf
    option_defaults = {"style": "careless"}

    def command(self, node):
        return run(self, node, "shop", self.address("provider"), self.options["style"])

    def client(self, node, access):
        client = Customer(self.url(node), access.timeout_s)
        client.provider = JsonClient(self.url("provider"), access.timeout_s)
        return client


class Customer(JsonClient):
    @creates
    def order(self, key):
        self.call("POST", f"/order/{key}")

    @invariant
    def is_charged_once(self, key):
        assert self.provider.call("GET", f"/charges/{key}") == 1

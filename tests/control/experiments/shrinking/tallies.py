"""A service with bugs that take many operations to show."""

import math
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, Workload, creates, operation, query

FILES = (
    Path(__file__).with_name("tallies_service.py"),
    Path(__file__).parents[3] / "promises/services/tiny.py",
)


class Tallies(JsonClient):
    @creates
    def open_tally(self, key):
        self.call("PUT", f"/tallies/{key}", 0)

    @operation(amount=range(20, 40))
    def add(self, key, amount):
        return self.call("POST", f"/tallies/{key}", amount, refusals={404: "not-found"})

    @query
    def total(self, key):
        return self.call("GET", f"/tallies/{key}", refusals={404: "not-found"})


class Tally:
    def __init__(self):
        self.sum = 0

    def add(self, amount):
        self.sum += amount
        return self.sum

    def total(self):
        return self.sum


TALLIES = Workload.of(Tallies, model=Tally)


class Service(ProcessSystem):
    only_nodes = 1
    keeps_data_s = math.inf
    option_defaults = {"bug": "none"}  # noqa: RUF012

    def install(self, node):
        self.upload(node, {file.name: file.read_bytes() for file in FILES})

    def command(self, node):
        return [self.python(node), "tallies_service.py", str(self.options["bug"])]

    def client(self, node, access):
        return Tallies(self.url(node), access.timeout_s)

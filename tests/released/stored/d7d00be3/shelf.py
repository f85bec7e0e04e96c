"""A store whose reads may be stale, and whose set-up runs a script."""

import math
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem

SERVICE = Path(__file__).with_name("service.py")


class Shelf(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put", "cas"})
    option_defaults = {"habit": "none"}  # noqa: RUF012 (as users do)
    keeps_data_s = math.inf
    allows_stale_reads = True

    def install(self, node):
        # In netns, a script finds the files of the project by their relative paths.
        source = SERVICE.name if self.env.name == "netns" else SERVICE
        self.run(node, f"cp {source} {self.home(node)}")

    def command(self, node):
        return [self.python(node), SERVICE.name, node, self.options["habit"]]

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    def get(self, key):
        return self.call("POST", "/", {"f": "get", "key": key})

    def put(self, key, value):
        self.call("POST", "/", {"f": "put", "key": key, "value": value})

    def cas(self, key, expect, value):
        request = {"f": "cas", "key": key, "expect": expect, "value": value}
        self.call("POST", "/", request, refusals={409: "mismatch"})

"""The system file of `compacting_service.py`."""

import math
from pathlib import Path

from labrys.system import Fault, JsonClient, ProcessSystem


class Compacting(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "append"})
    keeps_data_s = math.inf
    option_defaults = {"occasion": "command", "style": "atomic"}  # noqa: RUF012

    def command(self, node):
        program = Path(__file__).with_name("compacting_service.py")
        return [self.python(node), program, self.options["occasion"], self.options["style"]]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Lists(self.url(node), access.timeout_s)


class Lists(JsonClient):
    def get(self, key):
        return self.call("GET", f"/{key}")["value"]

    def append(self, key, value):
        self.call("POST", f"/{key}", value)


class Compact(Fault):
    def apply(self, node):
        with self.client(node) as client:
            client.call("POST", "/compact", 0)

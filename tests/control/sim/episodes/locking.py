"""The system file of `locking_service.py`."""

import math
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, Role, invariant, operation

PROGRAM = Path(__file__).with_name("locking_service.py")


class Locking(ProcessSystem):
    back = Role(port=8000, command=lambda self, node: [self.python(node), PROGRAM])
    front = Role(port=8000)
    keeps_data_s = math.inf
    option_defaults = {"style": "releases"}  # noqa: RUF012

    def command(self, node):
        return [self.python(node), PROGRAM, self.options["style"], self.address("back")]

    def client(self, node, access):
        return Documents(self.url(node), access.timeout_s)


class Documents(JsonClient):
    @operation
    def touch(self, key):
        self.call("POST", f"/{key}")

    @invariant
    def is_readable(self, key):
        assert self.call("GET", f"/{key}")

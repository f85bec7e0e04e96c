"""A system that gets credentials under ordinary names, and one more from its server."""

import math
import os
import shlex
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, invariant, operation


class Tenant(ProcessSystem):
    only_nodes = 1
    keeps_data_s = math.inf

    def install(self, node):
        self.upload(
            node, {"service.py": Path(__file__).with_name("tenant_service.py").read_bytes()}
        )
        sql = "SELECT '{}'".format(os.environ["ROOT_PASSWORD"].replace("'", "''"))
        self.run(node, shlex.join(["sh", "-c", shlex.join(["true", sql])]))

    def command(self, node):
        listed = [value for name, value in os.environ.items() if name.startswith("TENANT_OPT")]
        return [self.python(node), "service.py", os.environ["PING_URL"], *listed]

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    @operation()
    def upload(self, key):
        return self.call("POST", f"/{key}?object_key=scans/p1.png")["session_id"]

    @invariant
    def is_free(self, key):
        seat = os.environ["seat".upper()]
        holder = self.call("GET", f"/{key}", headers={"X-Seat": seat})["session_id"]
        assert holder in (None, seat)

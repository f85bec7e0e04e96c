"""How labrys starts `snapshots_service.py`."""

from pathlib import Path
from typing import ClassVar

from labrys.system import JsonClient, ProcessSystem

HERE = Path(__file__).parent
FILES = HERE / "snapshots_service.py", HERE.parents[2] / "promises/services/tiny.py"


class Store(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put"})
    option_defaults: ClassVar = {"habit": "none"}

    def install(self, node):
        self.upload(node, {file.name: file.read_bytes() for file in FILES})

    def command(self, node):
        return [self.python(node), FILES[0].name, self.options["habit"]]

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Cache(Store):
    keeps_data_s = 0.5


class Replica(Store):
    allows_stale_reads = True


class Client(JsonClient):
    def get(self, key):
        return self.call("GET", f"/keys/{key}")

    def put(self, key, value):
        self.call("PUT", f"/keys/{key}", value)

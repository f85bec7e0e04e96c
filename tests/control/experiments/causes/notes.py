"""The promise of `notes_service.py`."""

from pathlib import Path
from typing import ClassVar

from labrys.system import JsonClient, ProcessSystem, Workload, operation, query


class Notes(ProcessSystem):
    only_nodes = 1
    option_defaults: ClassVar = {"mode": "none"}

    def command(self, node):
        program = Path(__file__).with_name("notes_service.py")
        return [self.python(node), program, self.options["mode"]]

    def client(self, node, access):
        return Writer(self.url(node), access.timeout_s)


class Writer(JsonClient):
    @operation
    def add(self, key):
        self.call("POST", f"/{key}")

    @query
    def count(self, key):
        return self.call("GET", f"/{key}")


class Page:
    count = 0

    def add(self):
        self.count += 1


NOTES = Workload.of(Writer, model=Page)

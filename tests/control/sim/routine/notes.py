"""The system file for notes_service.py."""

from pathlib import Path
from typing import ClassVar

from labrys.system import JsonClient, ProcessSystem, creates, invariant


class NotesClient(JsonClient):
    @creates
    def add(self, key):
        self.call("POST", f"/add/{key}")

    @invariant
    def is_kept(self, key):
        assert self.call("POST", f"/has/{key}")


class Notes(ProcessSystem):
    only_nodes = 1
    option_defaults: ClassVar = {"habit": "plain", "version": "1"}

    def install(self, node):
        self.upload(node, {"service.py": Path(__file__).with_name("notes_service.py").read_bytes()})

    def command(self, node):
        habit = self.options["habit"] if self.options["version"] == "1" else self.options["version"]
        return [self.python(node), "service.py", habit]

    def client(self, node, access):
        return NotesClient(self.url(node), access.timeout_s)

"""The system file of `spilling_service.py`."""

from pathlib import Path

from labrys.system import JsonClient, ProcessSystem


class Spilling(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put"})
    option_defaults = {"style": "exits"}  # noqa: RUF012

    def command(self, node):
        program = Path(__file__).with_name("spilling_service.py")
        return [self.python(node), program, self.options["style"]]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Values(self.url(node), access.timeout_s)


class Values(JsonClient):
    def get(self, key):
        return self.call("POST", "/", [key])

    def put(self, key, value):
        self.call("POST", "/", [key, value])

"""A mirror must never serve a part of a document."""

from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, Role, creates, invariant

NODE = str(Path(__file__).with_name("mirror_service.py"))


class Reader(JsonClient):
    @creates
    def fetch(self, key):
        self.call("GET", f"/{key}")

    @invariant
    def is_whole(self, key):
        assert self.call("GET", f"/{key}")["size"] == 60_000


class Mirror(ProcessSystem):
    option_defaults = {"fixed": False}  # noqa: RUF012
    origin = Role(port=8000, command=lambda self, node: [self.python(node), NODE, "origin"])
    app = Role(port=8000)

    def command(self, node):
        return [self.python(node), NODE, self.address("origin"), str(self.options["fixed"])]

    def client(self, node, access):
        return Reader(self.url(node), access.timeout_s)

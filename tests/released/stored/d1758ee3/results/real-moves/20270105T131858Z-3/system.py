"""A store with a maintenance command of its own."""

from pathlib import Path

from labrys.system import Fault, JsonClient, ProcessSystem

SERVICE = Path(__file__).with_name("service.py")


class Tidy(ProcessSystem):
    only_nodes = 1
    offers = frozenset({"get", "put", "cas"})
    option_defaults = {"habit": "none"}  # noqa: RUF012 (as users do)
    log_files = ("data/log",)

    def install(self, node):
        self.upload(node, {SERVICE.name: SERVICE.read_bytes()})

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


class Sweep(Fault):
    def apply(self, node):
        Client(self.system.url(node), 1).put("swept", True)

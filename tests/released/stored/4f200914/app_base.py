"""What the systems for `app_service.py` have in common."""

from pathlib import Path

from labrys.system import JsonClient, ProcessSystem

SERVICE = Path(__file__).with_name("app_service.py")


class App(ProcessSystem):
    only_nodes = 1
    option_defaults = {"habit": "none", "idempotency_key": "none", "password": ""}  # noqa: RUF012

    def install(self, node):
        self.upload(node, {SERVICE.name: SERVICE.read_bytes()})

    def command(self, node):
        return [self.python(node), SERVICE.name, self.options["habit"]]


class Documents(JsonClient):
    def _get(self, key):
        return self.call("GET", f"/{key}", refusals={404: "not-found"})

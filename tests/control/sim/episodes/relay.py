"""The system file of `relay_service.py`."""

from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, Role, invariant, operation

PROGRAM = Path(__file__).with_name("relay_service.py")


class Relay(ProcessSystem):
    back = Role(port=8000, command=lambda self, node: [self.python(node), PROGRAM])
    front = Role(port=8000)
    option_defaults = {"habit": "reconnects"}  # noqa: RUF012

    def command(self, node):
        return [self.python(node), PROGRAM, self.options["habit"], self.address("back")]

    def client(self, node, access):
        return Pings(self.url(node), access.timeout_s)


class Pings(JsonClient):
    @operation
    def ping(self, key):
        self.call("POST", f"/{key}", raw=True)

    @invariant
    def answers(self, key):
        assert self.call("GET", f"/{key}", raw=True).status == 200

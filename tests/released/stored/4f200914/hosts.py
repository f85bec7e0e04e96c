"""The system of `hooks.py`, with a check that is not among the known bugs."""

import app_base

from labrys.system import creates, invariant


class Hosts(app_base.App):
    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(app_base.Documents):
    @creates
    def register(self, key):
        self.call("PUT", f"/{key}", {"url": "https://ann@hosts.example"})

    @invariant
    def has_host(self, key):
        assert self._get(key)["host"] == "hosts.example"

"""A gift card never pays out more than its value. This promise needs no model."""

from tiny_system import TinySystem

from labrys.system import JsonClient, creates, invariant, operation


class Cards(JsonClient):
    @creates
    def issue(self, key):
        self.call("PUT", f"/cards/{key}", 100)

    @operation(amount=[30, 60])
    def spend(self, key, amount):
        self.call("POST", f"/cards/{key}", amount, refusals={402: "no-funds"})

    @invariant
    def never_overdrawn(self, key):
        balance = self.call("GET", f"/cards/{key}")
        assert balance >= 0


class Shop(TinySystem):
    program = "cards_service.py"
    bug_names = ("lease",)

    def client(self, node, access):
        return Cards(self.url(node), access.timeout_s)

"""The gift cards again, with a model that knows every balance."""

from tiny_system import TinySystem

from labrys.system import DefiniteError, JsonClient, Workload, creates, operation, query


class Cards(JsonClient):
    @creates(value=[100, 150])
    def issue(self, key, value):
        self.call("PUT", f"/cards/{key}", value)

    @operation(amount=[30, 60])
    def spend(self, key, amount):
        return self.call("POST", f"/cards/{key}", amount, refusals={402: "no-funds"})

    @query
    def balance(self, key):
        return self.call("GET", f"/cards/{key}")


class Card:
    def __init__(self, value):
        self.left = value

    def spend(self, amount):
        if amount > self.left:
            raise DefiniteError("no-funds")
        self.left -= amount
        return self.left

    def balance(self):
        return self.left


CARDS = Workload.of(Cards, model=Card)


class Shop(TinySystem):
    program = "cards_service.py"
    bug_names = ("lease",)

    def client(self, node, access):
        return Cards(self.url(node), access.timeout_s)

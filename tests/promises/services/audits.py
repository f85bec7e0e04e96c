"""The service of checkouts.py, with an operation and a check of all orders at once.

`mails-twice` and `stays-locked` are bugs. With `closes` it is correct.
"""

from tiny_system import TinySystem

from labrys.system import JsonClient, creates, eventually, invariant, operation


class Audits(JsonClient):
    @creates
    def check_out(self, key):
        self.call("POST", f"/orders/{key}")

    @operation
    def add_note(self, key):
        self.call("PUT", f"/orders/{key}")

    @invariant
    def all_are_sound(self):
        rows = self.call("GET", "/orders")
        assert all(row["is_open"] and row["mails"] <= 1 for row in rows)

    @invariant
    def is_open(self, key):
        assert self.call("GET", f"/orders/{key}", refusals={404: "not-found"})["is_open"]

    @eventually
    def is_mailed(self, key):
        assert self.call("GET", f"/orders/{key}", refusals={404: "not-found"})["mails"] >= 1


class Shop(TinySystem):
    program = "checkouts_service.py"
    bug_names = ("mails-twice", "stays-locked", "closes")

    def client(self, node, access):
        return Audits(self.url(node), access.timeout_s)

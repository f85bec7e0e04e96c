"""Each checkout is charged once, has an order, and is confirmed by one mail.

`halves` and `mails-twice` are bugs. With `expires`, `closes` or `two-requests` it is correct.
"""

import os

from tiny_system import TinySystem

from labrys.system import JsonClient, creates, eventually, invariant


class Checkouts(JsonClient):
    paths = ("",)

    @creates
    def check_out(self, key):
        for path in self.paths:
            self.call("POST", f"/orders/{key}{path}")

    @invariant
    def is_complete(self, key):
        row = self.call("GET", f"/orders/{key}", successes=[404])
        assert row.get("charges") == row.get("orders") == 1
        assert row["mails"] <= 1
        assert row["is_open"]

    @eventually
    def is_mailed(self, key):
        assert self.call("GET", f"/orders/{key}", refusals={404: "not-found"})["mails"] >= 1


class Shop(TinySystem):
    program = "checkouts_service.py"
    bug_names = ("halves", "mails-twice", "expires", "closes", "two-requests")
    keeps_data_s = float(os.environ.get("CHECKOUTS_KEPT_S", 0)) or None

    def client(self, node, access):
        client = Checkouts(self.url(node), access.timeout_s)
        if self.options["bug"] == "two-requests":
            client.paths = ("/charges", "/orders")
        return client

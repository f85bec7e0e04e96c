"""Three wrong PINs lock an account. The model does not know that the lock ends."""

import app_base

from labrys.system import Workload, creates, operation, query


class Accounts(app_base.App):
    keeps_data_s = 300  # the upgrade step in the changelog

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(app_base.Documents):
    @creates
    def register(self, key):
        self.call("PUT", f"/{key}", {"tries": 0})

    @operation
    def wrong_pin(self, key):
        return self.call("POST", f"/{key}")["tries"] == 3

    @query
    def is_locked(self, key):
        return self._get(key)["tries"] == 3


class Account:
    def __init__(self):
        self.tries = 0

    def wrong_pin(self):
        self.tries = min(3, self.tries + 1)
        return self.is_locked()

    def is_locked(self):
        return self.tries == 3


ACCOUNTS = Workload.of(Client, model=Account)

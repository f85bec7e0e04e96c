"""Transfers between accounts are atomic."""

from tiny_system import TinySystem

from labrys.system import JsonClient, Workload, creates, invariant, operation, query

ACCOUNTS = range(3)


class Transfers(JsonClient):
    @creates
    def open_accounts(self, key):  # One object is a group of accounts.
        for account in ACCOUNTS:
            self.call("PUT", f"/accounts/{key}-{account}", 100)

    @operation(source=ACCOUNTS, target=ACCOUNTS, amount=range(1, 80))
    def transfer(self, key, source, target, amount):
        body = {"from": f"{key}-{source}", "to": f"{key}-{target}", "amount": amount}
        self.call("POST", "/transfers", body, refusals={402: "no-funds"})

    @query
    def balances(self, key):
        return self.call("GET", "/accounts/" + ",".join(f"{key}-{each}" for each in ACCOUNTS))

    @invariant
    def nothing_is_lost(self, key):
        balances = self.balances(key)
        assert sum(balances) == 300


class Accounts:
    def __init__(self):
        self.money = [100, 100, 100]

    def transfer(self, source, target, amount):
        assert self.money[source] >= amount
        self.money[source] -= amount
        self.money[target] += amount

    def balances(self):
        return self.money


TRANSFERS = Workload.of(Transfers, model=Accounts)


class Bank(TinySystem):
    program = "bank_service.py"
    bug_names = ("halves",)

    def client(self, node, access):
        return Transfers(self.url(node), access.timeout_s)

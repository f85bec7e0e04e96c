"""Every payment is made once, and only from money that is there.

Two replicas of the service run in front of PostgreSQL and Redis.
"""

from pg8000.native import Connection
from tiny_system import TinySystem

from labrys.system import DefiniteError, JsonClient, Role, Workload, creates, operation, query

REFUSALS = {402: "no-funds", 409: "busy"}


class Wallets(JsonClient):
    @creates(balance=[100, 200])
    def register(self, key, balance):
        self.call("PUT", f"/wallets/{key}", balance)

    @operation(amount=range(1, 50))
    def top_up(self, key, amount):
        return self.call("POST", f"/wallets/{key}/top-ups", amount, refusals=REFUSALS)

    @operation(amount=range(1, 100))
    def pay(self, key, amount):
        return self.call("POST", f"/wallets/{key}/payments", amount, refusals=REFUSALS)

    @query
    def balance(self, key):
        return self.call("GET", f"/wallets/{key}", refusals={404: "not-found"})


class Wallet:
    def __init__(self, balance):
        self.money = balance

    def top_up(self, amount):
        self.money += amount
        return self.money

    def pay(self, amount):
        if amount > self.money:
            raise DefiniteError("no-funds")
        self.money -= amount
        return self.money

    def balance(self):
        return self.money


WALLETS = Workload.of(Wallets, model=Wallet, transient=["busy"])


class Payments(TinySystem):
    db = Role("postgres")
    redis = Role("redis", count=1)
    app = Role(count=2)

    program = "wallet_service.py"
    bug_names = ("lock", "retry")
    only_nodes = None

    @db.once_healthy
    def create_tables(self):
        with Connection("postgres", self.address("db"), timeout=10) as db:
            db.run("CREATE TABLE wallets (name text PRIMARY KEY, balance int, version int)")
            db.run("CREATE TABLE payments (id text PRIMARY KEY, balance int)")

    def command(self, node):
        return [*super().command(node), self.address("db"), self.address("redis")]

    def client(self, node, access):
        return Wallets(self.url(node), access.timeout_s)

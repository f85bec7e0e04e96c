"""Two replicas of app.py in front of PostgreSQL: does a lost answer book twice?"""

import math
from pathlib import Path

from pg8000.native import Connection

from labrys.system import Access, JsonClient, ProcessSystem, Role, creates, invariant


class Shop(ProcessSystem):
    db = Role("postgres")
    app = Role(count=2, port=8000, health_path="/health")  # the last role serves the clients

    keeps_data_s = math.inf
    option_defaults = {"idempotent": False}

    @db.once_healthy
    def schema(self) -> None:
        with Connection("postgres", self.address("db"), timeout=10) as db:
            columns = "seat serial, customer text, request text UNIQUE"
            db.run(f"CREATE TABLE bookings ({columns})")

    def install(self, node: str) -> None:
        self.upload(node, {"app.py": Path(__file__).with_name("app.py").read_bytes()})

    def command(self, node: str) -> list[str]:
        return [self.python(node), "app.py", *map(self.address, self.db.nodes)]

    def client(self, node: str, access: Access) -> JsonClient:
        client = Customer(self.url(node), access.timeout_s)
        client.is_idempotent = bool(self.options["idempotent"])
        return client


class Customer(JsonClient):
    is_idempotent = False

    @creates
    def book(self, key: str) -> None:  # each key is a new customer, who books once
        self.call("POST", f"/{key}", {"request": key if self.is_idempotent else None})

    @invariant
    def has_one_seat(self, key: str) -> None:
        seats = self.call("GET", f"/{key}")
        assert len(seats) == 1

"""A user's own promises about the built-in store, with a model and without; see `long_runs`."""

import math
import sys

from labrys.system import (
    Access,
    JsonClient,
    ProcessSystem,
    Workload,
    creates,
    invariant,
    operation,
    query,
)

OPENING_BALANCE = 100


class Store(ProcessSystem):
    """raftkv, started as any other program."""

    health_path = "/healthz"
    keeps_data_s = math.inf

    def command(self, node: str) -> list[str]:
        peers = ",".join(f"{name}={self.address(name)}:7000" for name in self.nodes)
        flags = f"--id {node} --peers {peers} --listen 0.0.0.0:7000 --http 0.0.0.0:8000 --data data"
        return [sys.executable, "-c", "from labrys.node.cli import main; main()", *flags.split()]

    def client(self, node: str, access: Access) -> "Wallets":
        return Wallets(f"{self.url(node)}/v1/kv/", access.timeout_s)


class Wallets(JsonClient):
    """Each key is a wallet."""

    @creates
    def create(self, key: str) -> None:
        self.call("PUT", key, {"value": OPENING_BALANCE})

    @operation(amount=[10, 30])
    def deposit(self, key: str, amount: int) -> int:
        return self.call("POST", f"{key}/add", {"delta": amount})["value"]

    @query
    def balance(self, key: str) -> int:
        return self.call("GET", key, refusals={404: "not-found"})["value"]

    @invariant
    def never_shrinks(self, key: str) -> None:
        assert self.call("GET", key, refusals={404: "not-found"})["value"] >= OPENING_BALANCE


class Wallet:
    """The model."""

    def __init__(self) -> None:
        self.balance = OPENING_BALANCE

    def deposit(self, amount: int) -> int:
        self.balance += amount
        return self.balance


MODELLED = Workload.of(Wallets, model=Wallet, name="modelled")
ASSERTED = Workload.of(Wallets, name="asserted")

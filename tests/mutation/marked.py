"""Clients with marked methods and their plain models, as a user would write them.

`services.py` has the services that they call, and states the same promises for the oracle.
"""

from typing import Any

from tests.mutation.store import Store

from labrys.system import (
    ANY,
    DefiniteError,
    Workload,
    choose,
    containing,
    creates,
    eventually,
    invariant,
    new_id,
    operation,
    query,
    result_of,
    unique,
)


class _Client:
    def __init__(self, store: Store) -> None:
        self._store = store

    def _ask(self, *call: Any) -> Any:
        code, value = self._store.execute(call)
        if code != "ok":
            raise DefiniteError(code)
        return value


class Cards(_Client):
    """The client names the objects. A model with `ANY` and an invariant check them together."""

    @creates(value=[100, 150])
    def issue(self, key: str, value: int) -> None:
        self._ask("issue", key, value)

    @operation(amount=[10, 30, 60])
    def spend(self, key: str, amount: int) -> Any:
        return dict(self._ask("spend", key, amount))

    @query
    def left(self, key: str) -> Any:
        return self._ask("left", key)

    @invariant
    def no_money_is_lost(self, key: str) -> None:
        assert sum(self._ask("audit", key)) in (100, 150)


class Card:
    def __init__(self, value: int) -> None:
        self.left = value

    def spend(self, amount: int) -> Any:
        if amount > self.left:
            raise DefiniteError("no-funds")
        self.left -= amount
        return {"left": self.left, "at": ANY}


class Products(_Client):
    """The server generates the ids of the objects, and the ids of the orders within each object."""

    @creates(stock=[4, 8])
    def create(self, stock: int) -> Any:
        return self._ask("create", None, stock)

    @operation(quantity=[1, 2])
    def place(self, key: int, quantity: int) -> Any:
        return dict(self._ask("place", key, quantity))

    @operation(order=result_of(place, "id"))
    def cancel(self, key: int, order: int) -> None:
        self._ask("cancel", key, order)

    @query
    def orders(self, key: int) -> Any:
        return self._ask("orders", key)


class Product:
    def __init__(self, stock: int) -> None:
        self.stock = stock
        self.open: dict[Any, int] = {}

    def place(self, quantity: int) -> Any:
        assert quantity <= self.stock
        order = new_id()
        self.stock -= quantity
        self.open[order] = quantity
        return containing(id=order, left=self.stock)

    def cancel(self, order: Any) -> None:
        if order not in self.open:
            raise DefiniteError("not-found")
        self.stock += self.open.pop(order)

    def orders(self) -> Any:
        return {*self.open}


class Pools(_Client):
    """Nothing creates the objects. Jobs are unique, and the server chooses which it hands out."""

    @operation(job=unique("job{}"))
    def submit(self, key: str, job: str) -> None:
        self._ask("submit", key, job)

    @operation
    def take(self, key: str) -> Any:
        return self._ask("take", key)

    @query
    def waiting(self, key: str) -> Any:
        return self._ask("waiting", key)


class Pool:
    def __init__(self) -> None:
        self.waiting: list[str] = []

    def submit(self, job: str) -> None:
        self.waiting.append(job)

    def take(self) -> str | None:
        if not self.waiting:
            return None
        job = choose(self.waiting)
        self.waiting.remove(job)
        return job


class Vouchers(_Client):
    """Has no model: only its assertions and the ids of the server are checked."""

    @creates
    def sell(self) -> Any:
        return self._ask("sell", None)

    @operation(amount=[10, 30, 60])
    def redeem(self, key: int, amount: int) -> None:
        assert dict(self._ask("spend", key, amount)).get("left") in range(100 - amount + 1)

    @invariant
    def no_money_is_lost(self, key: int) -> None:
        assert sum(self._ask("audit", key)) == 100

    @eventually
    def is_mailed(self, key: int) -> None:
        assert self._ask("mail", key) == "sent"


CARDS = Workload.of(Cards, model=Card, name="marked/cards")
PRODUCTS = Workload.of(Products, model=Product, name="marked/products")
POOLS = Workload.of(Pools, model=Pool, name="marked/pools")
VOUCHERS = Workload.of(Vouchers, name="marked/vouchers", eventually_within_s=2)

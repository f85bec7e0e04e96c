"""Marked clients that are their own services, each with a plain model."""

import random
from collections import defaultdict

from labrys.system import (
    DefiniteError,
    Workload,
    choose,
    containing,
    creates,
    new_id,
    operation,
    query,
    result_of,
    unique,
)


class Cards:
    def __init__(self):
        self.left = defaultdict(lambda: 100)

    @operation(amount=[30, 60])
    def spend(self, key, amount):
        if amount > self.left[key]:
            raise DefiniteError("no-funds")
        self.left[key] -= amount
        return self.left[key]

    @operation(amount=[50])
    def top_up(self, key, amount):
        self.left[key] += amount
        return self.left[key]

    @query
    def balance(self, key):
        return self.left[key]


class Card:
    left = 100

    def spend(self, amount):
        if amount > self.left:
            raise DefiniteError("no-funds")
        self.left -= amount
        return self.left

    def top_up(self, amount):
        self.left += amount
        return self.left

    def balance(self):
        return self.left


class Transfers:
    def __init__(self):
        self.money = defaultdict(lambda: [100, 100, 100])

    @operation(source=range(3), target=range(3), amount=range(1, 80))
    def transfer(self, key, source, target, amount):
        if amount > self.money[key][source]:
            raise DefiniteError("no-funds")
        self.money[key][source] -= amount
        self.money[key][target] += amount

    @query
    def balances(self, key):
        return self.money[key]


class Accounts:
    def __init__(self):
        self.money = [100, 100, 100]

    def transfer(self, source, target, amount):
        if amount > self.money[source]:
            raise DefiniteError("no-funds")
        self.money[source] -= amount
        self.money[target] += amount

    def balances(self):
        return self.money


class Products:
    """The service chooses the ids of products and orders. They are small, like the quantities."""

    def __init__(self, first_id=1):
        self.products, self.first_id = [], first_id

    @creates(stock=[3, 6])
    def add(self, stock):
        self.products.append({"stock": stock, "orders": {}, "next": self.first_id})
        return self.first_id + len(self.products) - 1

    @operation(quantity=[1, 2])
    def place(self, key, quantity):
        product = self.products[key - self.first_id]
        if quantity > product["stock"]:
            raise DefiniteError("sold-out")
        order, product["next"] = product["next"], product["next"] + 1
        product["stock"] -= quantity
        product["orders"][order] = quantity
        return {"id": order, "placed_at": 12.5}

    @operation(order=result_of(place, "id"))
    def cancel(self, key, order):
        product = self.products[key - self.first_id]
        if order not in product["orders"]:
            raise DefiniteError("not-found")
        product["stock"] += product["orders"].pop(order)

    @query
    def orders(self, key):
        return sorted(self.products[key - self.first_id]["orders"].items())


class Product:
    def __init__(self, stock):
        self.stock, self.placed = stock, {}

    def place(self, quantity):
        if quantity > self.stock:
            raise DefiniteError("sold-out")
        order = new_id()
        self.stock -= quantity
        self.placed[order] = quantity
        return containing(id=order)

    def cancel(self, order):
        assert order in self.placed
        self.stock += self.placed.pop(order)

    def orders(self):
        return sorted(self.placed.items())


class Jobs:
    """The service hands out any job that waits."""

    def __init__(self):
        self.waiting, self.rng = defaultdict(list), random.Random(0)

    @operation(job=unique())
    def submit(self, key, job):
        self.waiting[key].append(job)

    @operation
    def take(self, key):
        waiting = self.waiting[key]
        return waiting.pop(self.rng.randrange(len(waiting))) if waiting else None

    @query
    def backlog(self, key):
        return self.waiting[key]


class Pool:
    def __init__(self):
        self.jobs = set()

    def submit(self, job):
        self.jobs.add(job)

    def take(self):
        if not self.jobs:
            return None
        job = choose(self.jobs)
        self.jobs.remove(job)
        return job

    def backlog(self):
        return self.jobs


class Queues:
    """Each order of concurrent writes leaves another state, which is the worst for the search."""

    def __init__(self):
        self.items = defaultdict(list)

    @operation(item=unique())
    def push(self, key, item):
        self.items[key].append(item)

    @operation
    def pop(self, key):
        return self.items[key].pop(0) if self.items[key] else None

    @query
    def size(self, key):
        return len(self.items[key])


class Queue:
    def __init__(self):
        self.items = []

    def push(self, item):
        self.items.append(item)

    def pop(self):
        return self.items.pop(0) if self.items else None

    def size(self):
        return len(self.items)


CARDS = Workload.of(Cards, model=Card)
TRANSFERS = Workload.of(Transfers, model=Accounts)
PRODUCTS = Workload.of(Products, model=Product)
JOBS = Workload.of(Jobs, model=Pool)
QUEUES = Workload.of(Queues, model=Queue)
ALL = {"cards": CARDS, "transfers": TRANSFERS, "products": PRODUCTS, "jobs": JOBS, "queues": QUEUES}

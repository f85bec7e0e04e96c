"""Orders share a stock. The server chooses their ids, and lists even those that timed out."""

from async_json import AsyncJsonClient
from tiny_system import TinySystem

from labrys.system import Workload, creates, new_id, operation, query, result_of


class Products(AsyncJsonClient):
    @creates(stock=[5, 10])
    async def add(self, key, stock):
        await self.call("PUT", f"/products/{key}", stock)

    @operation(quantity=[1, 2, 3])
    async def place(self, key, quantity):
        return await self.call("POST", f"/products/{key}/orders", quantity, {409: "sold-out"})

    @operation(order=result_of(place, "id"))
    async def cancel(self, key, order):
        await self.call("DELETE", f"/products/{key}/orders/{order}", refusals={404: "not-found"})

    @query
    async def overview(self, key):
        return await self.call("GET", f"/products/{key}")


class Product:
    def __init__(self, stock):
        self.stock, self.orders = stock, {}

    def place(self, quantity):
        assert quantity <= self.stock
        order = new_id()
        self.stock -= quantity
        self.orders[order] = quantity
        return {"id": order}

    def cancel(self, order):
        assert order in self.orders
        self.stock += self.orders.pop(order)

    def overview(self):
        return {"stock": self.stock, "orders": [list(each) for each in self.orders.items()]}


PRODUCTS = Workload.of(Products, model=Product)


class Shop(TinySystem):
    program = "stock_service.py"
    bug_names = ("race", "recount")

    def client(self, node, access):
        return Products(self.url(node), access.timeout_s)

"""An order is either paid or cancelled, and stays so. The server chooses its id."""

from tiny_system import TinySystem

from labrys.system import DefiniteError, JsonClient, Workload, creates, operation, query


class Orders(JsonClient):
    @creates
    def create(self):  # It takes no key, so its result is the key of the other methods.
        return self.call("POST", "/orders")["id"]

    @operation
    def pay(self, key):
        self.call("POST", f"/orders/{key}/pay", refusals={409: "closed"})

    @operation
    def cancel(self, key):
        self.call("POST", f"/orders/{key}/cancel", refusals={409: "closed"})

    @query
    def status(self, key):
        return self.call("GET", f"/orders/{key}", refusals={404: "not-found"})["status"]


class Order:
    state = "open"

    def pay(self):
        self.end("paid")

    def cancel(self):
        self.end("cancelled")

    def status(self):
        return self.state

    def end(self, state):
        if self.state != "open":
            raise DefiniteError("closed")
        self.state = state


ORDERS = Workload.of(Orders, model=Order)


class Shop(TinySystem):
    program = "orders_service.py"
    bug_names = ("cancel", "ids")

    def client(self, node, access):
        return Orders(self.url(node), access.timeout_s)

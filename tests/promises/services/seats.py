"""No seat is sold twice. The server chooses the seat, and its responses have unknown fields."""

from tiny_system import TinySystem

from labrys.system import (
    JsonClient,
    Workload,
    choose,
    containing,
    creates,
    operation,
    query,
    result_of,
    unique,
)


class Shows(JsonClient):
    @creates(seats=[3, 5])
    def announce(self, key, seats):
        self.call("PUT", f"/shows/{key}", seats)

    @operation(customer=unique("customer{}"))
    def reserve(self, key, customer):
        return self.call("POST", f"/shows/{key}", customer, refusals={409: "full", 423: "held"})

    @operation(seat=result_of(reserve, "seat"))
    def release(self, key, seat):
        self.call("DELETE", f"/shows/{key}/seats/{seat}")

    @query
    def seating(self, key):
        return self.call("GET", f"/shows/{key}")


class Show:
    def __init__(self, seats):
        self.customers = [None] * seats

    def reserve(self, customer):
        assert None in self.customers
        seat = choose([seat for seat, each in enumerate(self.customers) if each is None])
        self.customers[seat] = customer
        return containing(seat=seat)  # The response also has a ticket and a time.

    def release(self, seat):
        self.customers[seat] = None

    def seating(self):
        return containing(customers=self.customers)


SHOWS = Workload.of(Shows, model=Show, transient=["held"])


class BoxOffice(TinySystem):
    program = "seats_service.py"
    bug_names = ("hold", "batch")

    def client(self, node, access):
        return Shows(self.url(node), access.timeout_s)

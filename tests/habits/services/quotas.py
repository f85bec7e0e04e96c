"""A customer never exceeds the quota, and every message counts once."""

from base import DurableService

from labrys.system import Access, JsonClient, Workload, creates, invariant, operation, query


class Quotas(DurableService):
    program = "quotas_service.py"
    only_nodes = 1
    survives_faults = ("kill", "restart", "power", "disk", "reset")  # not the next hour

    def client(self, node: str, access: Access) -> JsonClient:
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    @creates
    def sign_up(self, key: str) -> None:
        self.call("PUT", f"/{key}")

    @operation(count=[1, 2, 4])
    def send(self, key: str, count: int) -> object:
        return self.call("POST", f"/{key}", {"count": count}, refusals={403: "over-quota"})["left"]

    @query
    def left(self, key: str) -> object:
        return self.call("GET", f"/{key}", refusals={404: "not-found"})["left"]

    @invariant
    def is_within_quota(self, key: str) -> None:
        assert self.call("GET", f"/{key}", refusals={404: "not-found"})["used"] <= 10


class Customer:
    def __init__(self) -> None:
        self.left = 10

    def send(self, count: int) -> int:
        assert count <= self.left
        self.left -= count
        return self.left


CUSTOMERS = Workload.of(Client, model=Customer)

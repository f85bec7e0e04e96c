"""A list holds the events that were appended to it, in their order."""

from base import DurableService

from labrys.system import Access, JsonClient


class Retention(DurableService):
    program = "retention_service.py"
    only_nodes = 1
    keeps_data_s = 6 * 3600
    offers = frozenset({"get", "append"})

    def client(self, node: str, access: Access) -> JsonClient:
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    def get(self, key: str) -> object:
        return self.call("GET", f"/{key}")

    def append(self, key: str, value: object) -> None:
        self.call("POST", f"/{key}", {"event": value})

"""A token has the scope that it was last given."""

from base import DurableService

from labrys.system import Access, JsonClient, Workload, creates, operation, query


class Tokens(DurableService):
    program = "tokens_service.py"
    only_nodes = 1
    keeps_data_s = 600

    def client(self, node: str, access: Access) -> JsonClient:
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    @creates(scope=["read", "write"])
    def issue(self, scope: str) -> object:
        return self.call("POST", "/", {"scope": scope})

    @operation(scope=["read", "write", "admin"])
    def change_scope(self, key: str, scope: str) -> None:
        self.call("PUT", f"/{key}", {"scope": scope}, refusals={401: "unauthorized"})

    @query
    def scope(self, key: str) -> object:
        return self.call("GET", f"/{key}", refusals={401: "unauthorized"})


class Token:
    def __init__(self, scope: str) -> None:
        self.scope = scope

    def change_scope(self, scope: str) -> None:
        self.scope = scope


TOKENS = Workload.of(Client, model=Token)

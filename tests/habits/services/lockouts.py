"""An account is locked after three wrong PINs in a row."""

from base import DurableService

from labrys.system import Access, DefiniteError, JsonClient, Workload, creates, operation, query


class Lockouts(DurableService):
    program = "lockouts_service.py"
    only_nodes = 1
    keeps_data_s = 300

    def client(self, node: str, access: Access) -> JsonClient:
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    @creates
    def register(self, key: str) -> None:
        self.call("PUT", f"/{key}", {"pin": 1234})

    @operation(pin=[1234, 1111, 2222])
    def log_in(self, key: str, pin: int) -> object:
        return self.call("POST", f"/{key}", {"pin": pin}, refusals={423: "locked-out"})

    @query
    def is_locked(self, key: str) -> object:
        return self.call("GET", f"/{key}", refusals={404: "not-found"})


class Account:
    def __init__(self) -> None:
        self.failures = 0

    def log_in(self, pin: int) -> bool:
        if self.is_locked():
            raise DefiniteError("locked-out")
        self.failures = 0 if pin == 1234 else self.failures + 1
        return pin == 1234

    def is_locked(self) -> bool:
        return self.failures == 3


ACCOUNTS = Workload.of(Client, model=Account)

"""What myapp promises, and how labrys starts it. `labrys docs promises` explains this file."""

import math
from pathlib import Path

from labrys.system import Access, JsonClient, ProcessSystem, creates, invariant, operation


class MyApp(ProcessSystem):
    port = 8000  # where the service listens, on 0.0.0.0 rather than 127.0.0.1
    only_nodes = 1
    keeps_data_s = math.inf  # if data expires: after how many seconds

    def install(self, node: str) -> None:  # copies the program to the node's home
        program = Path(__file__).with_name("myapp_service.py")
        self.upload(node, {program.name: program.read_bytes()})

    def command(self, node: str) -> list[str]:  # runs in that home, in the foreground
        return [self.python(node), "myapp_service.py"]

    def data_dir(self, node: str) -> str:  # power failures and disk faults hit this folder
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> JsonClient:
        return MyAppClient(self.url(node), access.timeout_s)


class MyAppClient(JsonClient):
    @creates
    def issue(self, key: str) -> None:
        self.call("PUT", f"/cards/{key}", {"amount": 100})

    @operation(amount=[10, 30, 60])
    def spend(self, key: str, amount: int) -> object:
        return self.call("POST", f"/cards/{key}", {"amount": amount}, refusals={402: "no-funds"})

    @invariant
    def no_money_is_lost(self, key: str) -> None:
        card = self.call("GET", f"/cards/{key}", refusals={404: "not-found"})
        assert card["balance"] + sum(card["payments"]) == 100

"""A system whose client puts secrets into its results and its failed assertion."""

import os
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, invariant, operation

HERE = Path(__file__).parent
TOKEN = os.environ["SHOP_TOKEN"]


class Leaky(ProcessSystem):
    only_nodes = 1
    option_defaults = {"database": ""}  # noqa: RUF012

    def install(self, node):
        files = {"service.py": "leaky_service.py", "data/server.key": "server.key"}
        self.upload(node, {name: (HERE / file).read_bytes() for name, file in files.items()})

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def command(self, node):
        return [self.python(node), "service.py", self.options["database"]]

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    @operation()
    def order(self, key):
        self.call("POST", f"/{key}")
        return TOKEN

    @invariant
    def never_negative(self, key):
        dotenv = HERE / ".env"
        password = dotenv.read_text().split("=")[1].strip() if dotenv.exists() else ""
        login = {"Authorization": TOKEN, "X-Login": os.getenv("SHOP_" + "API_KEY") + password}
        assert self.call("GET", f"/{key}", headers=login) >= 0

"""A system whose server logs and stores every secret that it can get."""

import os
from pathlib import Path

from chatty_settings import UPSTREAM

from labrys.system import JsonClient, ProcessSystem, creates, invariant

ADMIN_PASSWORD = "DUMMY-in-source"


class Chatty(ProcessSystem):
    only_nodes = 1
    log_files = ("extra.log",)

    def install(self, node):
        source = Path(__file__).with_name("chatty_service.py").read_bytes()
        self.upload(node, {"service.py": source, "mine.txt": Path("my_settings.txt").read_bytes()})
        self.run(node, f"env >{self.home(node)}/install.env")

    def command(self, node):
        given = os.environ["SHOP_TOKEN"], ADMIN_PASSWORD, UPSTREAM
        return [self.python(node), "service.py", *given]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    def open(self):
        token = self.call("POST", "/login")["access_token"]
        self.keep_login({"Authorization": f"Bearer {token}"})

    @creates
    def greet(self, key):
        return self.call("GET", f"/{key}")

    @invariant
    def is_silent(self, key):
        assert self.call("GET", f"/{key}") == "silence"

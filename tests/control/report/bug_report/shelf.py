"""The test of shelf_service.py. Its client uses the standard library instead of `JsonClient`."""

import math
import os
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import ClassVar

from labrys.system import ProcessSystem, creates, invariant


class Shelf(ProcessSystem):
    only_nodes = 1
    keeps_data_s = math.inf
    option_defaults: ClassVar = {"forgets": "nothing"}

    def install(self, node):
        program = Path(__file__).with_name("shelf_service.py")
        self.upload(node, {program.name: program.read_bytes()})

    def first_start(self, node):
        return [*self.command(node), "--token", os.environ["SHELF_TOKEN"]]

    def command(self, node):
        return [self.python(node), "shelf_service.py", self.options["forgets"]]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def health(self, node):
        if (problem := super().health(node)) is None:
            self.run(node, "true canary")
            ShelfClient(self.endpoint(node), 10).send("PUT", "canary", "alive")
        return problem

    def running_version(self, node):
        return "1.2.3-asked"

    def client(self, node, access):
        return ShelfClient(self.endpoint(node), access.timeout_s)


class ShelfClient:
    def __init__(self, endpoint, timeout_s):
        self.connection = HTTPConnection(*endpoint, timeout=timeout_s)

    def send(self, method, key, body=None):
        with closing(self.connection) as connection:
            login = {"Authorization": f"Bearer {os.environ['SHELF_TOKEN']}"}
            connection.request(method, f"/{key}", body, login)
            return connection.getresponse().read().decode()

    @creates
    def store(self, key):
        self.send("PUT", key, f"text of {key}")

    @invariant
    def is_kept(self, key):
        assert self.send("GET", key) == f"text of {key}"

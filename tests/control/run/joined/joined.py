"""A cluster that has to be formed and reports its status. Its data is in the clients' memory."""

import math
from contextlib import closing
from pathlib import Path
from typing import ClassVar

from labrys.system import DefiniteError, IndefiniteError, JsonClient, ProcessSystem

DATA = {}


class Joined(ProcessSystem):
    offers, keeps_data_s = frozenset({"get", "put"}), math.inf
    option_defaults: ClassVar = {"flaw": "none"}

    def install(self, node):
        program = Path(__file__).with_name("joined_service.py")
        self.upload(node, {program.name: program.read_bytes()})

    def command(self, node):
        words = [node, self.options["flaw"], self.address(node)]
        return [self.python(node), "joined_service.py", *words]

    def form_cluster_once(self):
        for node in self.nodes:
            self.ask(node, "POST")

    def health(self, node):
        try:
            return None if self.ask(node, "GET")["joins"] == "+" else "not joined exactly once"
        except (DefiniteError, IndefiniteError) as error:
            return str(error)

    def poll_raft_status(self, node):
        status = self.ask(node, "GET")
        if self.options["flaw"] != "unknown-field":
            del status["joins"]
        return status

    def ask(self, node, method):
        with closing(JsonClient(self.url(node), 5)) as api:
            return api.call(method, "/")

    def client(self, node, access):
        return Client()


class Client:
    def get(self, key):
        return DATA.get(key)

    def put(self, key, value):
        DATA[key] = value

    def open(self):
        pass

    def close(self):
        pass

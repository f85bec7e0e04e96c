"""Every job that the queue has accepted is done in the end."""

import math
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, Role, creates, eventually


def run(self, node, *words):
    return [self.python(node), Path(__file__).with_name("programs.py"), *words]


class Jobs(ProcessSystem):
    queue = Role(command=lambda self, node: run(self, node, "queue"), port=8000, serves=True)
    worker = Role(command=lambda self, node: run(self, node, "worker", *self.settings()))
    keeps_data_s = math.inf
    option_defaults = {"style": "careless"}

    def settings(self):
        return self.address("queue"), self.options["style"]

    def client(self, node, access):
        return Submitter(self.url(node), access.timeout_s)


class Submitter(JsonClient):
    @creates
    def submit(self, key):
        self.call("POST", f"/submit/{key}")

    @eventually
    def is_done(self, key):
        assert self.call("GET", f"/is-done/{key}")

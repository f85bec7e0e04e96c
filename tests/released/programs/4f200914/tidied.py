"""A fault that only sends requests, through a method of the client that is named `run`."""

import app_base
import filed

from labrys.system import Fault


class Tidied(app_base.App):
    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(filed.Client):
    def run(self, keys):
        for key in keys:
            self.call("PUT", f"/{key}", {})


class TidyUp(Fault):
    def apply(self, node):
        with self.client(node) as client:
            client.run(["k0", "k1"])

"""A store in which only n2 serves, and that does not name its leader."""

import json
import socket

from labrys.system import IndefiniteError, ProcessSystem, UnavailableError

NODE = """
import json, os, socket, sys
serves = sys.argv[1:]
data = json.load(open("data")) if os.path.exists("data") else {}
server = socket.create_server(("", 8000))
while True:
    link, _ = server.accept()
    with link:
        try:
            f, key, value = json.loads(link.makefile().readline())
            if f == "put" and f in serves:
                data[key] = value
                with open("data", "w") as file:
                    json.dump(data, file)
            link.sendall(json.dumps([f in serves, data.get(key)]).encode() + b"\\n")
        except (OSError, ValueError):
            pass
"""


class LeaderOnly(ProcessSystem):
    offers = frozenset({"get", "put"})
    followers_refuse = True
    option_defaults = {"followers_read": False, "redirects": False}  # noqa: RUF012 (as users do)

    def install(self, node):
        self.upload(node, {"node.py": NODE.encode()})

    def command(self, node):
        serves = ["get", "put"] if node == "n2" else ["get"] * self.options["followers_read"]
        return [self.python(node), "node.py", *serves]

    def client(self, node, access):
        if not self.options["redirects"]:
            return Client(self.endpoint(node), access.timeout_s)
        client = Client(self.endpoint("n2"), access.timeout_s)
        client.answered_by = "n2"
        return client


class Client:
    def __init__(self, endpoint, timeout_s):
        self._endpoint, self._timeout_s = endpoint, timeout_s

    def open(self):
        pass

    def close(self):
        pass

    def get(self, key):
        return self._ask("get", key, None)

    def put(self, key, value):
        self._ask("put", key, value)

    def _ask(self, *request):
        try:
            with socket.create_connection(self._endpoint, self._timeout_s) as link:
                link.sendall(json.dumps(request).encode() + b"\n")
                is_served, value = json.loads(link.makefile().readline())
        except (OSError, ValueError):
            raise IndefiniteError("no-answer") from None
        if not is_served:
            raise UnavailableError("not-leader")
        return value

"""A store on n1 with a flaw that shows after a restart. The clients of all nodes connect to n1."""

import json
import socket

from labrys.system import DefiniteError, IndefiniteError, ProcessSystem

NODE = """
import json, os, socket, sys
log = [*map(json.loads, open("log"))] if os.path.exists("log") else []
flaw = sys.argv[1] if log else "none"
data = dict(log[:-1] if flaw in ("late", "lost") else log)
held = dict(log[-1:] if flaw == "late" else [])
server = socket.create_server(("", 8000))
while True:
    link, _ = server.accept()
    with link:
        try:
            via, f, key, value = json.loads(link.makefile().readline())
            is_refused = f == "put" and flaw in ("all", via, key)
            is_refused |= f == "compare" and flaw == f"cas at {via}"
            if f == "put" and not is_refused:
                data |= held | {key: value}
                held = {}
                with open("log", "a") as file:
                    print(json.dumps([key, value]), file=file)
            link.sendall(json.dumps([is_refused, data.get(key)]).encode() + b"\\n")
        except (OSError, ValueError):
            pass
"""


class Restarted(ProcessSystem):
    offers = frozenset({"get", "put", "cas"})
    option_defaults = {"flaw": "none"}  # noqa: RUF012 (as users do)
    """late or lost: the last write; all, a node or a key: what is read-only; cas at a node."""

    def install(self, node):
        self.upload(node, {"node.py": NODE.encode()})

    def command(self, node):
        return [self.python(node), "node.py", self.options["flaw"]]

    def client(self, node, access):
        return Client(node, self.endpoint("n1"))


class Client:
    def __init__(self, node, endpoint):
        self._node, self._endpoint = node, endpoint

    def open(self):
        pass

    def close(self):
        pass

    def get(self, key):
        return self._ask("get", key, None)

    def put(self, key, value):
        self._ask("put", key, value)

    def cas(self, key, expect, value):
        """Not atomic, so a test must not send two at a time."""
        if self._ask("compare", key, None) != expect:
            raise DefiniteError("mismatch")
        self.put(key, value)

    def _ask(self, *request):
        try:
            with socket.create_connection(self._endpoint, 1) as link:
                link.sendall(json.dumps([self._node, *request]).encode() + b"\n")
                is_refused, value = json.loads(link.makefile().readline())
        except (OSError, ValueError):
            raise IndefiniteError("no-answer") from None
        if is_refused:
            raise DefiniteError("read-only", "since the restart")
        return value

"""A correct server of lists that never answers its third write, and can be slow."""

import json
import socket
import socketserver
import sys
import time
from pathlib import Path
from typing import ClassVar

if __name__ == "__main__":
    values, writes = {}, []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            for line in self.rfile:
                key, *value = json.loads(line)
                time.sleep(float(sys.argv[1]))
                if value:
                    writes.append(key)
                    if len(writes) == 3:
                        continue
                    values.setdefault(key, []).extend(value)
                self.wfile.write(json.dumps(values.get(key)).encode() + b"\n")

    socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever()

from labrys.system import IndefiniteError, ProcessSystem


class Hanging(ProcessSystem):
    offers = frozenset({"get", "append"})
    option_defaults: ClassVar = {"delay-s": 0.0, "has-timeout": True}

    def install(self, node):
        self.upload(node, {"server.py": Path(__file__).read_bytes()})

    def command(self, node):
        return [self.python(node), "server.py", str(self.options["delay-s"])]

    def client(self, node, access):
        return Client(
            self.endpoint(node), access.timeout_s if self.options["has-timeout"] else None
        )


class Client:
    def __init__(self, endpoint, timeout_s):
        self._endpoint, self._timeout_s = endpoint, timeout_s

    def open(self):
        self._socket = socket.create_connection(self._endpoint, self._timeout_s)

    def close(self):
        self._socket.close()

    def get(self, key):
        return self._ask(key)

    def append(self, key, value):
        self._ask(key, value)

    def _ask(self, *request):
        self._socket.sendall(json.dumps(request).encode() + b"\n")
        try:
            return json.loads(self._socket.recv(1 << 16))
        except TimeoutError:
            raise IndefiniteError("timeout") from None

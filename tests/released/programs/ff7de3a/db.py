"""A system with the names of `labrys.system`, whose client speaks HTTP over a plain socket."""

import json
import socket
from pathlib import Path

from labrys.system import DefiniteError, IndefiniteError, ProcessSystem

SERVICE = Path(__file__).with_name("service.py")


class Db(ProcessSystem):
    offers = frozenset({"get", "put", "cas"})
    option_defaults = {"habit": "none"}  # noqa: RUF012 (as users do)

    def install(self, node):
        self.upload(node, {SERVICE.name: SERVICE.read_bytes()})

    def command(self, node):
        return [self.python(node), SERVICE.name, node, self.options["habit"]]

    def data_dir(self, node):
        return f"{self.home(node)}/data"

    def client(self, node, access):
        return Client(self.endpoint(node), access.timeout_s)


class Client:
    def __init__(self, endpoint, timeout_s):
        self._endpoint, self._timeout_s = endpoint, timeout_s

    def open(self):
        pass

    def close(self):
        pass

    def get(self, key):
        return self._post(f="get", key=key)

    def put(self, key, value):
        self._post(f="put", key=key, value=value)

    def cas(self, key, expect, value):
        self._post(f="cas", key=key, expect=expect, value=value)

    def _post(self, **request):
        body = json.dumps(request).encode()
        try:
            with socket.create_connection(self._endpoint, self._timeout_s) as link:
                link.sendall(b"POST / HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
                response = link.makefile("rb").read()
            head, result = response.split(b"\r\n\r\n")
            status, value = int(head.split()[1]), json.loads(result)
        except (OSError, ValueError) as error:
            raise IndefiniteError("no-response") from error
        if status != 200:
            raise DefiniteError({409: "mismatch", 421: "standby"}.get(status, "unavailable"))
        return value

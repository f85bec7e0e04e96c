"""A system whose client relies on the rule that any exception means an unknown outcome."""

import http.client
import json
from pathlib import Path

from labrys.system import DefiniteError, ProcessSystem

SERVICE = Path(__file__).with_name("service.py")


class Db(ProcessSystem):
    offers = frozenset({"get", "put", "cas", "txn"})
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
        self._connection = http.client.HTTPConnection(*endpoint, timeout=timeout_s)

    def open(self):
        pass

    def close(self):
        self._connection.close()

    def get(self, key):
        return self._post(f="get", key=key)

    def put(self, key, value):
        self._post(f="put", key=key, value=value)

    def cas(self, key, expect, value):
        self._post(f="cas", key=key, expect=expect, value=value)

    def txn(self, steps):
        return self._post(f="txn", value=steps)

    def _post(self, **request):
        self._connection.request("POST", "/", json.dumps(request))
        response = self._connection.getresponse()
        body = response.read()
        if response.status in (409, 421):
            raise DefiniteError("mismatch" if response.status == 409 else "not-leader")
        assert response.status == http.HTTPStatus.OK, "the request failed"
        return json.loads(body)

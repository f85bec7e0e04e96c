"""A system that relies on the checks which this release added."""

import json
from pathlib import Path

from labrys.system import JsonClient, ProcessSystem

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
        kind = {"fails-cas": Strict, "omits-zero": Watchful}.get(self.options["habit"], Client)
        return kind(self.url(node), access.timeout_s)


class Client(JsonClient):
    def get(self, key):
        return self._post(f="get", key=key)

    def put(self, key, value):
        self._post(f="put", key=key, value=value)

    def cas(self, key, expect, value):
        self._post(f="cas", key=key, expect=expect, value=value)

    def txn(self, steps):
        return self._post(f="txn", value=steps)

    def _post(self, **request):
        refusals = {409: "mismatch", 421: "not-leader", 500: "internal"}
        return self.call("POST", "/", request, refusals=refusals)


class Strict(Client):
    def _post(self, **request):
        response = self.call("POST", "/", request, raw=True, successes=[500])
        assert response.status == 200
        return json.loads(response.content)


class Watchful(Client):
    def put(self, key, value):
        super().put(key, value)
        assert self.get(key) is not None

"""A client with marked methods, whose assertions are promises about the service."""

import db

from labrys.system import JsonClient, creates, invariant


class Notebook(db.Db):
    offers = frozenset()

    def client(self, node, access):
        return Notes(self.url(node), access.timeout_s)


class Notes(JsonClient):
    @creates
    def write(self, key):
        self.call("POST", "/", {"f": "put", "key": key, "value": "a note"})

    @invariant
    def is_always_served(self, key):
        response = self.call("POST", "/", {"f": "get", "key": key}, raw=True, successes=[503])
        assert response.status == 200

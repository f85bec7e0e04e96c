"""The shelf as a key-value store that forgets every value."""

from typing import ClassVar

import shelf


class Numbers(shelf.Shelf):
    offers = frozenset({"get", "put"})
    option_defaults: ClassVar = {"forgets": "text"}

    def client(self, node, access):
        return Client(shelf.ShelfClient(self.endpoint(node), access.timeout_s))


class Client:
    def __init__(self, texts):
        self.texts = texts

    def open(self):
        """Each request has its own connection."""

    close = open

    def get(self, key):
        return int(text) if (text := self.texts.send("GET", key)).isdecimal() else None

    def put(self, key, value):
        self.texts.send("PUT", key, str(value))

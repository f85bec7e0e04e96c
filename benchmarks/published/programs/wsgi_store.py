"""A key-value store on SQLite, served by Waitress."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access


class WsgiStore(Library):
    program = Path(__file__).with_name("wsgi_store_service.py")
    pypi_package = "waitress"
    option_defaults: ClassVar = {"version": "2.1.2"}
    offers = frozenset({"get", "put"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node)

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

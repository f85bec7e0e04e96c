"""A key-value store on ZODB, with a transaction for each request."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access


class ZodbStore(Library):
    program = Path(__file__).with_name("zodb_store_service.py")
    pypi_package = "ZODB"
    dependencies = (
        "persistent==5.2",
        "BTrees==5.2",
        "transaction==4.0",
        "zodbpickle==3.3",
        "ZConfig==4.1",
        "zc.lockfile==3.0.post1",
        "zope.interface==6.4.post2",
        "six==1.16.0",
    )
    option_defaults: ClassVar = {"version": "5.6.0"}
    offers = frozenset({"get", "put", "append"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node, self.data_dir(node))

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

"""A key-value store on SQLite in WAL mode. Each release of APSW contains that release of SQLite."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access


class WalStore(Library):
    program = Path(__file__).with_name("sqlite_wal_service.py")
    pypi_package = "apsw"
    option_defaults: ClassVar = {"version": "3.51.3.0"}
    offers = frozenset({"get", "put", "append", "add"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node, self.data_dir(node))

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

"""A key-value store on DuckDB."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access


class DuckStore(Library):
    program = Path(__file__).with_name("duckdb_store_service.py")
    pypi_package = "duckdb"
    option_defaults: ClassVar = {"version": "1.2.0"}
    offers = frozenset({"get", "put", "append", "add"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node, self.data_dir(node))

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

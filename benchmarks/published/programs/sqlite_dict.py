"""A key-value store on sqlitedict with autocommit."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store, faults_except

from labrys.system import Access


class SqliteDictStore(Library):
    program = Path(__file__).with_name("sqlite_dict_service.py")
    pypi_package = "sqlitedict"
    option_defaults: ClassVar = {"version": "1.7.0"}
    offers = frozenset({"get", "put"})
    only_nodes = 1
    # sqlitedict turns off SQLite's flushes, so it is not meant for power failures.
    survives_faults = faults_except("power", "disk", "corrupt")

    def command(self, node: str) -> list[str]:
        return self.service(node, self.data_dir(node))

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

"""A store whose files are guarded by a read-write lock of aiorwlock."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access


class ReadWriteLocked(Library):
    program = Path(__file__).with_name("read_write_lock_service.py")
    pypi_package = "aiorwlock"
    option_defaults: ClassVar = {"version": "1.5.1"}
    offers = frozenset({"get", "append", "add"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node)

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

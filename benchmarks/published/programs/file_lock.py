"""A store whose files are guarded by one lock of filelock."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access


class FileLocked(Library):
    program = Path(__file__).with_name("file_lock_service.py")
    pypi_package = "filelock"
    option_defaults: ClassVar = {"version": "3.11.0"}
    offers = frozenset({"get", "add", "append"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node)

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

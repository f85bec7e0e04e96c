"""A store whose files are guarded by temporary lock files of portalocker."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access


class TemporaryLock(Library):
    program = Path(__file__).with_name("temporary_lock_service.py")
    pypi_package = "portalocker"
    option_defaults: ClassVar = {"version": "4.0.0"}
    offers = frozenset({"get", "add", "append"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node)

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

"""A store whose files are guarded by huey's task locks, in huey's file storage."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access


class TaskLocks(Library):
    program = Path(__file__).with_name("task_locks_service.py")
    pypi_package = "huey"
    option_defaults: ClassVar = {"version": "3.0.2"}
    offers = frozenset({"get", "add", "append"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node)

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

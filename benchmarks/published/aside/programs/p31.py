"""A key-value store on PySyncObj, which by default keeps its log only in memory."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store, faults_except

from labrys.system import Access


class MemoryDict(Library):
    program = Path(__file__).with_name("p31_service.py")
    pypi_package = "pysyncobj"
    option_defaults: ClassVar = {"version": "0.3.12"}
    offers = frozenset({"get", "put", "append"})
    # A restarted node has lost its log, its term and its vote, so the processes must not end.
    survives_faults = faults_except(
        "kill", "restart", "restart-storm", "upgrade", "oom", "power", "disk", "corrupt"
    )

    def command(self, node: str) -> list[str]:
        others = [self.address(other) for other in self.nodes if other != node]
        return self.service(node, self.address(node), *others)

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

"""A key-value store that PySyncObj replicates."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store, faults_except

from labrys.system import Access


class ReplicatedDict(Library):
    program = Path(__file__).with_name("replicated_dict_service.py")
    pypi_package = "pysyncobj"
    option_defaults: ClassVar = {"version": "0.3.16"}
    offers = frozenset({"get", "put", "append"})
    # PySyncObj never flushes its journal, so it is not meant for power failures or failing disks.
    survives_faults = faults_except("power", "disk", "corrupt")

    def command(self, node: str) -> list[str]:
        others = [self.address(other) for other in self.nodes if other != node]
        return self.service(node, self.data_dir(node), self.address(node), *others)

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

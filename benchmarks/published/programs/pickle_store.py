"""A key-value store on pickleDB, which saves its file after each write."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store, faults_except

from labrys.system import Access


class PickleStore(Library):
    program = Path(__file__).with_name("pickle_store_service.py")
    pypi_package = "pickledb"
    dependencies = ("orjson==3.10.7", "aiofiles==24.1.0")
    option_defaults: ClassVar = {"version": "1.1.1"}
    offers = frozenset({"get", "put"})
    only_nodes = 1
    # pickleDB never flushes its file, so it is not meant for power failures or failing disks.
    survives_faults = faults_except("power", "disk", "corrupt")

    def command(self, node: str) -> list[str]:
        return self.service(node, self.data_dir(node))

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

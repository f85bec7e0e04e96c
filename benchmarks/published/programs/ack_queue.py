"""A service whose worker thread takes jobs from an acknowledged queue of persist-queue."""

from pathlib import Path
from typing import ClassVar

from library import Jobs, Library

from labrys.system import Access


class AckQueue(Library):
    program = Path(__file__).with_name("ack_queue_service.py")
    pypi_package = "persist-queue"
    option_defaults: ClassVar = {"version": "0.4.1"}
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node, self.data_dir(node))

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> Jobs:
        return Jobs(self.url(node), access.timeout_s)

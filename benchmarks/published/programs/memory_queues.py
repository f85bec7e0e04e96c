"""A service that hands messages to long-polling consumers through a memory stream of AnyIO."""

from pathlib import Path
from typing import Any, ClassVar

from library import Library, Remote, faults_except

from labrys.system import Access


class MemoryQueues(Library):
    program = Path(__file__).with_name("memory_queues_service.py")
    pypi_package = "anyio"
    dependencies = ("idna==3.10", "sniffio==1.3.1", "typing-extensions==4.12.2")
    option_defaults: ClassVar = {"version": "4.4.0"}
    offers = frozenset({"enqueue", "dequeue"})
    only_nodes = 1
    # The messages are only in memory, so the process must not end.
    survives_faults = faults_except(
        "kill", "restart", "restart-storm", "upgrade", "oom", "power", "disk", "corrupt"
    )

    def command(self, node: str) -> list[str]:
        return self.service(node)

    def client(self, node: str, access: Access) -> "Queues":
        return Queues(self.url(node), access.timeout_s)


class Queues(Remote):
    def enqueue(self, key: str, value: Any) -> None:
        self.do("enqueue", key, value)

    def dequeue(self, key: str) -> Any:
        return self.do("dequeue", key)

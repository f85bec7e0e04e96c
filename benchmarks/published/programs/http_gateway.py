"""A gateway that reaches its backend through a connection pool of httpcore."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access, Role


class Gateway(Library):
    backend = Role(port=8000, command=lambda self, node: self.service(node))
    app = Role(port=8000, health_path="/health")

    program = Path(__file__).with_name("http_gateway_service.py")
    pypi_package = "httpcore"
    dependencies = (
        "h11==0.12.0",
        "sniffio==1.3.1",
        "anyio==3.7.1",
        "idna==3.10",
        "certifi==2024.8.30",
    )
    option_defaults: ClassVar = {"version": "0.14.7"}
    offers = frozenset({"get", "put"})

    def command(self, node: str) -> list[str]:
        return self.service(node, self.address("backend"))

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

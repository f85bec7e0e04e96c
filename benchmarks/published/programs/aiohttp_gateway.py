"""A gateway that reaches its backend through a client session of aiohttp."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access, Role


class AsyncGateway(Library):
    backend = Role(
        port=8000,
        command=lambda self, node: [
            self.python(node),
            str(Path(__file__).with_name("http_gateway_service.py")),
        ],
    )
    app = Role(port=8000, health_path="/health")

    program = Path(__file__).with_name("aiohttp_gateway_service.py")
    pypi_package = "aiohttp"
    dependencies = (
        "aiohappyeyeballs==2.4.3",
        "aiosignal==1.3.1",
        "attrs==24.2.0",
        "frozenlist==1.5.0",
        "idna==3.10",
        "multidict==6.1.0",
        "propcache==0.2.0",
        "yarl==1.18.3",
    )
    option_defaults: ClassVar = {"version": "3.10.11"}
    offers = frozenset({"get", "put"})

    def command(self, node: str) -> list[str]:
        return self.service(node, self.address("backend"))

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

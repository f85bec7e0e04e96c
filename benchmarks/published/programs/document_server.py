"""A document store on aiohttp's web server, with one file for each document."""

import json
from pathlib import Path
from typing import Any, ClassVar

from library import Library

from labrys.system import Access, DefiniteError, JsonClient


class DocumentServer(Library):
    program = Path(__file__).with_name("document_server_service.py")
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
    option_defaults: ClassVar = {"version": "3.11.10"}
    offers = frozenset({"get", "put"})
    only_nodes = 1

    def command(self, node: str) -> list[str]:
        return self.service(node)

    def client(self, node: str, access: Access) -> "Documents":
        return Documents(self.url(node), access.timeout_s)


class Documents(JsonClient):
    def get(self, key: str) -> Any:
        try:
            return self.call("GET", f"/documents/{key}", refusals={404: "not-found"})
        except DefiniteError as error:
            if error.code != "not-found":
                raise
            return None

    def put(self, key: str, value: Any) -> None:
        self.call("PUT", f"/documents/{key}", data=json.dumps(value))

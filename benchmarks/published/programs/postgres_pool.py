"""A service that keeps its data in PostgreSQL, through a connection pool of psycopg."""

from pathlib import Path
from typing import ClassVar

from library import Library, Store

from labrys.system import Access, Role


class PostgresPool(Library):
    db = Role("postgres")
    app = Role(port=8000, health_path="/health")

    program = Path(__file__).with_name("postgres_pool_service.py")
    pypi_package = "psycopg-pool"
    dependencies = ("psycopg==3.2.9", "psycopg-binary==3.2.9", "typing-extensions==4.12.2")
    option_defaults: ClassVar = {"version": "3.1.2"}
    offers = frozenset({"get", "put"})

    def command(self, node: str) -> list[str]:
        return self.service(node, self.address("db"))

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

"""An asyncio service that keeps its data in Redis, through a connection pool of redis-py."""

from pathlib import Path
from typing import ClassVar

from library import Library, RedisServer, Store

from labrys.system import Access, Role


class RedisClient(Library):
    redis = Role(RedisServer)
    app = Role(port=8000, health_path="/health")

    program = Path(__file__).with_name("redis_client_service.py")
    pypi_package = "redis"
    dependencies = ("async-timeout==4.0.3",)
    option_defaults: ClassVar = {"version": "5.0.2"}
    offers = frozenset({"get", "put"})

    def command(self, node: str) -> list[str]:
        return self.service(node, self.address("redis"))

    def client(self, node: str, access: Access) -> Store:
        return Store(self.url(node), access.timeout_s)

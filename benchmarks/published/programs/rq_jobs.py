"""A service that hands jobs to an RQ worker through Redis."""

from pathlib import Path
from typing import ClassVar

from library import Jobs, Library, RedisServer

from labrys.system import Access, Role


class Rq(Library):
    redis = Role(RedisServer)
    worker = Role(command=lambda self, node: self.service(node, "worker", self.address("redis")))
    app = Role(port=8000, health_path="/health")

    program = Path(__file__).with_name("rq_jobs_service.py")
    pypi_package = "rq"
    dependencies = ("redis==4.6.0", "async-timeout==4.0.3", "click==8.1.7")
    option_defaults: ClassVar = {"version": "1.8.0"}

    def command(self, node: str) -> list[str]:
        return self.service(node, "app", self.address("redis"))

    def client(self, node: str, access: Access) -> Jobs:
        return Jobs(self.url(node), access.timeout_s)

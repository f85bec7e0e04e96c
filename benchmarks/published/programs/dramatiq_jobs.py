"""A service that hands jobs to a Dramatiq worker through Redis."""

from pathlib import Path
from typing import ClassVar

from library import Jobs, Library, RedisServer

from labrys.system import Access, Role, Workload


class Dramatiq(Library):
    redis = Role(RedisServer)
    worker = Role(
        command=lambda self, node: self.service(
            node, "worker", self.address("redis"), self.address("app")
        )
    )
    app = Role(port=8000, health_path="/health")

    program = Path(__file__).with_name("dramatiq_jobs_service.py")
    pypi_package = "dramatiq"
    dependencies = ("redis==3.5.3",)
    option_defaults: ClassVar = {"version": "1.6.0"}

    def command(self, node: str) -> list[str]:
        return self.service(node, "app", self.address("redis"), self.address("app"))

    def client(self, node: str, access: Access) -> Jobs:
        return Jobs(self.url(node), access.timeout_s)


JOBS = Workload.of(Jobs, eventually_within_s=30)

"""A service that hands jobs to an arq worker through Redis, and reports their status."""

from pathlib import Path
from typing import ClassVar

from library import Jobs, Library, RedisServer, faults_except

from labrys.system import Access, Role, invariant


class Arq(Library):
    redis = Role(RedisServer)
    worker = Role(command=lambda self, node: self.service(node, "worker", self.address("redis")))
    app = Role(port=8000, health_path="/health")

    program = Path(__file__).with_name("arq_jobs_service.py")
    pypi_package = "arq"
    dependencies = (
        "redis==4.3.6",
        "packaging==24.1",
        "async-timeout==4.0.3",
        "click==8.1.7",
        "typing-extensions==4.12.2",
    )
    option_defaults: ClassVar = {"version": "0.25.0"}
    # An arq worker exits when it loses its connection, and relies on being restarted.
    survives_faults = faults_except(
        "kill", "restart", "restart-storm", "oom", "reset", "silence", "power", "disk", "corrupt"
    )

    def command(self, node: str) -> list[str]:
        return self.service(node, "app", self.address("redis"))

    def client(self, node: str, access: Access) -> "TrackedJobs":
        return TrackedJobs(self.url(node), access.timeout_s)


class TrackedJobs(Jobs):
    @invariant
    def is_known(self, key: str) -> None:
        assert self.do("status", key) != "not_found"

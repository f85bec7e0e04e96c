"""A service that hands jobs to a Celery worker through Redis."""

from typing import ClassVar

from packaged import Application

from labrys.system import Access, JsonClient, PackagedSystem, Role, creates, eventually


class RedisServer(PackagedSystem):
    """One Redis server that flushes every write before it responds."""

    program = conda_package = "redis-server"
    packages = ()
    port = 6379
    only_nodes = 1
    option_defaults: ClassVar = {"version": "7.2.11"}

    def command(self, node: str) -> list[str]:
        return [
            *self.words(node),
            *("--bind", self.address(node), "--protected-mode", "no", "--dir", self.data_dir(node)),
            *("--appendonly", "yes", "--appendfsync", "always", "--save", ""),
        ]

    def data_dir(self, node: str) -> str:
        return f"{self.home(node)}/data"


class CeleryJobs(Application):
    redis = Role(RedisServer)
    worker = Role(
        command=lambda self, node: self.module(
            node, "celery", "--app=celery_service", "worker", "--concurrency=2"
        )
    )
    app = Role(port=8000, health_path="/health")

    requirements = (
        *("celery==5.7.0", "kombu==5.7.0", "billiard==4.3.2", "amqp==5.4.2", "vine==5.1.0"),
        *("redis==8.2.1", "click==8.5.1", "click-didyoumean==0.3.1", "click-plugins==1.1.1.2"),
        *("click-repl==0.4.1", "prompt-toolkit==3.0.53", "wcwidth==0.9.6", "packaging==26.3"),
        *("python-dateutil==2.9.0.post0", "six==1.17.0", "tzlocal==5.4.5"),
        "typing-extensions==4.16.0",
    )

    def module(self, node: str, *words: str) -> list[str]:
        return self.with_packages(f"REDIS={self.address('redis')}", self.python(node), "-m", *words)

    def command(self, node: str) -> list[str]:
        return self.module(node, "celery_service")

    def client(self, node: str, access: Access) -> JsonClient:
        return Jobs(self.url(node), access.timeout_s)


class Jobs(JsonClient):
    @creates
    def submit(self, key: str) -> None:
        self.call("POST", f"/{key}")

    @eventually
    def is_done(self, key: str) -> None:
        assert self.call("GET", f"/{key}")

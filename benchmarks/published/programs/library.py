"""What the system files share: a service around a PyPI package, its clients, and a Redis server."""

import compileall
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar

from labrys.checkers.fault_kinds import ALL
from labrys.system import (
    JsonClient,
    PackagedSystem,
    ProcessSystem,
    creates,
    eventually,
    pypi,
)

HERE = Path(__file__).parent


def faults_except(*kinds: str) -> list[str]:
    """Return a value for `survives_faults` that every version of labrys accepts."""
    return [kind for kind in ALL if kind not in kinds]


class Library(ProcessSystem):
    """Runs a service with the version of `pypi_package` that the option `version` selects."""

    program: ClassVar[Path]
    """The service."""
    dependencies: ClassVar[Sequence[str]] = ()
    """The other PyPI packages that the service needs, each with its version."""
    health_path = "/health"

    @classmethod
    def fetch(cls, env: str, options: Mapping[str, Any]) -> None:
        # With `--before`, an older labrys would compile the packages again at each start of a node.
        for folder in cls.folders(options):
            compileall.compile_dir(folder, quiet=2)

    @classmethod
    def folders(cls, options: Mapping[str, Any]) -> list[Path]:
        requirements = [f"{cls.pypi_package}=={options['version']}", *cls.dependencies]
        return [pypi(one, "try another version") for one in requirements]

    def service(self, node: str, *arguments: str) -> list[str]:
        """Return the command that starts the service with these arguments."""
        path = os.pathsep.join(map(str, [*self.folders(self.options), HERE]))
        return ["env", f"PYTHONPATH={path}", self.python(node), str(self.program), *arguments]


class Remote(JsonClient):
    """Calls the functions that a service has passed to `serving.serve`."""

    def do(self, function: str, *arguments: Any) -> Any:
        return self.call("POST", f"/{function}", arguments)["result"]


class Store(Remote):
    """A key-value store. The system lists the operations that its service has in `offers`."""

    def get(self, key: str) -> Any:
        return self.do("get", key)

    def put(self, key: str, value: Any) -> None:
        self.do("put", key, value)

    def append(self, key: str, value: Any) -> None:
        self.do("append", key, value)

    def add(self, key: str, delta: int) -> int:
        return self.do("add", key, delta)


class Jobs(Remote):
    """A job queue, which must run every job that it has accepted."""

    @creates
    def submit(self, key: str) -> None:
        self.do("submit", key)

    @eventually
    def is_done(self, key: str) -> None:
        assert self.do("is_done", key)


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

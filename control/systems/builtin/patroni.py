"""PostgreSQL with Patroni: one primary, replicas that stream from it, and automatic failover.

Patroni runs the servers and keeps its own state in its built-in Raft, so nothing else is needed.
docs/databases.md has the findings.
"""

import json
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Final

import requests

from labrys.control.environments.base import on_nodes
from labrys.control.errors import MachineError, UsageError
from labrys.control.systems.health import write_problem
from labrys.control.systems.install.as_installed import AsInstalled
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Access, Option

if TYPE_CHECKING:
    from labrys.control.systems.builtin.patroni_client import PatroniClient

_API_PORT: Final = 8008
_RAFT_PORT: Final = 2222
_TTL_LEAST_S: Final = 9
_STRICT_RELEASE: Final = (3, 2)
_STRICT_TTL_LEAST_S: Final = 20
"""From that release on, Patroni takes this in place of a shorter time."""
_ASKED_WITHIN_S: Final = 1.0


class Patroni(AsInstalled, HasLimits):
    """A PostgreSQL server on each node, all run by Patroni."""

    packages = ("patroni", "python3-pysyncobj", "postgresql")
    runs_as_root = False
    port = 5432
    redirects_clients = True
    offers = frozenset({"get", "put", "delete", "cas", "append", "add", "txn", "sql"})
    healthy_within_s = 90.0
    option_defaults: ClassVar[Mapping[str, Option]] = {
        "synchronous-mode": False,
        "ttl": 0,
        "checkpoint-s": 0,
    }
    limits: ClassVar = {"checkpoint-s": (30,)}
    """PostgreSQL accepts no shorter interval."""

    @classmethod
    def check_options(cls, options: Mapping[str, Option]) -> None:
        """Check that the time of a failover leaves room for Patroni's other times."""
        ttl = options["ttl"]
        if not isinstance(ttl, int) or (ttl and ttl < _TTL_LEAST_S):
            raise UsageError(f"--system-option ttl: must be at least {_TTL_LEAST_S} s, not {ttl}")

    @classmethod
    def fetch(cls, env: str, options: Mapping[str, Option]) -> None:
        """Download the packages. Raises MachineError, also if their Patroni would ignore `ttl`."""
        cls._ttl_s(options)

    @classmethod
    def _ttl_s(cls, options: Mapping[str, Option]) -> int:
        """Return the option `ttl`; for 0 the least that the Patroni of this machine takes."""
        release = cls._release_of("patroni")
        least = _STRICT_TTL_LEAST_S if release >= _STRICT_RELEASE else _TTL_LEAST_S
        ttl = int(options["ttl"] or least)
        if ttl < least:
            raise MachineError(
                f"--system-option ttl: Patroni {release[0]}.{release[1]}, the version packaged for "
                f"this machine, needs at least {least} s, not {ttl}; raise it or leave it out"
            )
        return ttl

    def install(self, node: str) -> None:
        """Upload the configuration."""
        self.upload(node, {"patroni.yml": json.dumps(self._settings(node)).encode()})

    def _settings(self, node: str) -> Mapping[str, Any]:
        home, address = self.home(node), self.address(node)
        (programs,) = self.fetched().glob("usr/lib/postgresql/*/bin")
        ttl = self._ttl_s(self.options)
        users = ("superuser", "replication", "rewind")
        return {
            "scope": "labrys",
            "name": node,
            "restapi": dict.fromkeys(("listen", "connect_address"), f"{address}:{_API_PORT}"),
            "raft": {
                "data_dir": f"{home}/raft",
                "self_addr": f"{address}:{_RAFT_PORT}",
                "partner_addrs": [
                    f"{self.address(other)}:{_RAFT_PORT}" for other in self.nodes if other != node
                ],
            },
            "bootstrap": {
                "dcs": {
                    # Patroni's own times are in the same proportion.
                    "ttl": ttl,
                    "loop_wait": ttl // 3,
                    "retry_timeout": ttl // 3,
                    "synchronous_mode": self.options["synchronous-mode"],
                    "postgresql": {"use_pg_rewind": True, "parameters": {"max_connections": 300}},
                },
                "initdb": [{"encoding": "UTF8"}, {"auth": "trust"}, "no-locale", "data-checksums"],
            },
            "postgresql": {
                **dict.fromkeys(("listen", "connect_address"), f"{address}:{self.port}"),
                "data_dir": f"{home}/data",
                "bin_dir": f"/{programs.relative_to(self.fetched())}",
                "pgpass": f"{home}/pgpass",
                "pg_hba": ["local all all trust", "host all,replication all all trust"],
                "authentication": {
                    name: {"username": "postgres", "password": "unused"} for name in users
                },
                "parameters": {
                    "unix_socket_directories": home,
                    "dynamic_shared_memory_type": "mmap",  # In /dev/shm files would stay.
                    "jit": "off",
                    "checkpoint_timeout": f"{self.options['checkpoint-s'] or 300}s",
                },
            },
        }

    def command(self, node: str) -> Sequence[str]:
        """Return the command that starts Patroni, which starts PostgreSQL."""
        return self.as_installed(node, ["patroni", "patroni.yml"])

    def client(self, node: str, access: Access) -> "PatroniClient":
        """Return a client that asks the Patroni of this node for the primary."""
        from labrys.control.systems.builtin.patroni_client import (
            PatroniClient,  # imports the driver
        )

        client = PatroniClient(f"http://{self.address(node)}:{_API_PORT}", access.timeout_s)
        client.node_at = self.node_at
        return client

    def health(self, node: str) -> str | None:
        """Write through the primary, once all servers run and replicas are synchronous as asked."""

        def write(client: "PatroniClient") -> str | None:
            members = client.members()
            running = [each["name"] for each in members if each["state"] in _WELL]
            if len(running) < len(self.nodes):
                return f"running: {', '.join(running) or 'none'}"
            is_synchronous = any(each["role"] == "sync_standby" for each in members)
            if self.options["synchronous-mode"] and len(self.nodes) > 1 and not is_synchronous:
                return "no synchronous replica"
            client.make_table()
            client.put("labrys-health", node)
            return None

        return write_problem(self.client(node, Access(2 * _ASKED_WITHIN_S)), write)

    def leaders(self) -> tuple[str, ...]:
        """Return the nodes whose server is a primary, that of the newest timeline first."""
        timelines = on_nodes(self.nodes, self._timeline)
        primaries = {node: found for node, found in timelines.items() if found is not None}
        return tuple(sorted(primaries, key=lambda node: -primaries[node]))

    def _timeline(self, node: str) -> int | None:
        """Return the timeline of a primary; None for a replica, or without an answer."""
        try:
            with self.session() as session:
                url = f"http://{self.address(node)}:{_API_PORT}/primary"
                answer = session.get(url, timeout=_ASKED_WITHIN_S)
                return int(answer.json()["timeline"]) if answer.ok else None
        except (requests.RequestException, KeyError, ValueError):
            return None


_WELL: Final = ("running", "streaming")

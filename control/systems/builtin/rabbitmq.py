"""RabbitMQ: queues with a replica on each node, either quorum queues or mirrored ones.

docs/databases.md has the findings.
"""

import json
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar, Final

import requests

from labrys.control.base.choices import check_choice
from labrys.control.errors import MachineError, UsageError
from labrys.control.systems.health import flush_files
from labrys.control.systems.install.as_installed import AsInstalled
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Access, Option
from labrys.workloads.client import DefiniteError, IndefiniteError

if TYPE_CHECKING:
    from labrys.control.systems.builtin.rabbitmq_client import RabbitMqClient

USER: Final = "guest"
"""Its name is also its password."""
_CHOICES: Final = {
    "queues": ("quorum", "mirrored"),
    # RabbitMQ's default, `ignore`, leaves it to people to restart nodes after a partition.
    "partition-handling": ("pause_minority", "autoheal"),
}
_LIMITS: Final = {
    "wal-bytes": "raft.wal_max_size_bytes = {}\n",
    "segment-entries": "raft.segment_max_entries = {}\n",
}
_MANAGEMENT_PORT: Final = 15672
_HEALTH_TIMEOUT_S: Final = 2.0
_MIRRORED: Final = {
    **{"vhost": "/", "name": "mirrored", "pattern": "", "apply-to": "queues"},
    "definition": {"ha-mode": "all", "ha-sync-mode": "automatic"},
}
_UNLIMITED: Final = {
    **{"vhost": "/", "name": "unlimited", "pattern": "", "apply-to": "queues"},
    "definition": {"delivery-limit": -1},
}
"""RabbitMQ 4 would drop a message that was delivered 20 times, on purpose."""


class RabbitMq(AsInstalled, HasLimits):
    """A cluster of RabbitMQ brokers."""

    packages = ("rabbitmq-server",)
    port = 5672
    offers = frozenset({"enqueue", "dequeue"})
    healthy_within_s = 180.0
    option_defaults: ClassVar[Mapping[str, Option]] = {
        "queues": "quorum",
        "partition-handling": "pause_minority",
        "net-ticktime": 8,
        "wal-bytes": 0,
        "segment-entries": 0,
    }
    limits: ClassVar = {
        "wal-bytes": (16384, 131072),
        "segment-entries": (16, 128),
    }

    @classmethod
    def check_options(cls, options: Mapping[str, Option]) -> None:
        """Check that RabbitMQ has these values."""
        for name, choices in _CHOICES.items():
            where = f"--system-option {name}"
            check_choice("value", str(options[name]), choices, where=where, list_all=True)
        if not isinstance(options["net-ticktime"], int) or options["net-ticktime"] < 1:
            raise UsageError("--system-option net-ticktime: must be at least 1 s")

    @classmethod
    def fetch(cls, env: str, options: Mapping[str, Option]) -> None:
        """Download the packages. Raises MachineError, also if their RabbitMQ lacks the queues."""
        cls._policies(options)

    @classmethod
    def _policies(cls, options: Mapping[str, Option]) -> list[Mapping[str, object]]:
        is_mirrored = options["queues"] == "mirrored"
        if cls._release_of("rabbitmq-server") < (4, 0):
            return [_MIRRORED] if is_mirrored else []
        if is_mirrored:
            raise MachineError(
                "--system-option queues: this machine's packages provide RabbitMQ 4 or later, "
                "which has no mirrored queues; use queues=quorum, or a machine with Debian 12"
            )
        return [_UNLIMITED]

    def install(self, node: str) -> None:
        """Upload the configuration, and what an administrator would set up afterwards."""
        address = self.address(node)
        settings = {
            "listeners.tcp.1": f"{address}:{self.port}",
            "management.tcp.ip": address,
            "loopback_users": "none",
            "load_definitions": f"{self.home(node)}/definitions.json",
            "log.console": "true",
            "disk_free_limit.absolute": "1MB",
            "cluster_partition_handling": self.options["partition-handling"],
            "cluster_formation.peer_discovery_backend": "classic_config",
        }
        for number, name in enumerate(self.nodes, start=1):
            settings[f"cluster_formation.classic_config.nodes.{number}"] = self._name(name)
        may_all = dict.fromkeys(("configure", "write", "read"), ".*")
        definitions = {
            "vhosts": [{"name": "/"}],
            "users": [{"name": USER, "password": USER, "tags": "administrator"}],
            "permissions": [{"user": USER, "vhost": "/", **may_all}],
            "policies": self._policies(self.options),
        }
        files = {
            "rabbitmq.conf": "".join(f"{name} = {settings[name]}\n" for name in settings)
            + "".join(self._lowered(_LIMITS)),
            "definitions.json": json.dumps(definitions),
            "plugins": "[rabbitmq_management].\n",
            ".erlang.cookie": "labrys",
        }
        self.upload(node, {name: text.encode() for name, text in files.items()})
        self.run(node, f"cd {self.home(node)} && chmod 400 .erlang.cookie && mkdir -p data")

    def _name(self, node: str) -> str:
        return f"rabbit@{self.address(node)}"

    def command(self, node: str) -> Sequence[str]:
        """Return the command that starts the broker; its output is its log."""
        home = self.home(node)
        ticktime = f"-kernel net_ticktime {self.options['net-ticktime']}"
        variables = {
            "NODENAME": self._name(node),
            "USE_LONGNAME": "true",
            "CONFIG_FILE": f"{home}/rabbitmq.conf",
            "CONF_ENV_FILE": f"{home}/none",
            "ENABLED_PLUGINS_FILE": f"{home}/plugins",
            "MNESIA_BASE": self.data_dir(node),
            "PID_FILE": f"{home}/broker.pid",
            "LOGS": "-",
            "LOG_BASE": f"{home}/log",  # for that of upgrades, and dumps of crashes
            # Idle schedulers of Erlang would keep the processors busy.
            "SERVER_ADDITIONAL_ERL_ARGS": f"+sbwt none +S 2:2 {ticktime}",
        }
        words = [f"RABBITMQ_{name}={value}" for name, value in variables.items()]
        return self.as_installed(node, ["env", *words, "/usr/lib/rabbitmq/bin/rabbitmq-server"])

    def data_dir(self, node: str) -> str:
        """Return the broker's data directory."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "RabbitMqClient":
        """Return a connection to the broker."""
        from labrys.control.systems.builtin.rabbitmq_client import (
            RabbitMqClient,  # imports the driver
        )

        kind = "quorum" if self.options["queues"] == "quorum" else "classic"
        return RabbitMqClient(self.endpoint(node), access.timeout_s, kind)

    def health(self, node: str) -> str | None:
        """Publish through the broker once it sees all others.

        A queue gets its replicas on the brokers that run when it is made. Then flush all files:
        RabbitMQ does not start on the empty ones that a power failure makes of new ones.
        """
        url = f"http://{self.address(node)}:{_MANAGEMENT_PORT}/api/nodes"
        client = self.client(node, Access(_HEALTH_TIMEOUT_S))
        try:
            with self.session() as session:
                answer = session.get(url, auth=(USER, USER), timeout=_HEALTH_TIMEOUT_S)
            running = [each["name"] for each in answer.json() if each["running"]]
            if len(running) < len(self.nodes):
                return f"running: {', '.join(running)}"
            client.enqueue("labrys-health", node)
        except (requests.RequestException, ValueError, KeyError, TypeError) as error:
            return f"no response from the management API: {type(error).__name__}"
        except (DefiniteError, IndefiniteError) as error:
            return f"no message: {error}"
        finally:
            client.close()
        flush_files(self, node, self.data_dir(node))
        return None

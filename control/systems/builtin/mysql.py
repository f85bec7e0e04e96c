"""MySQL Group Replication: one group in single-primary mode, with a member on each node.

docs/databases.md has the findings.
"""

import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Final, TypeVar

from labrys.control.base.choices import check_choice
from labrys.control.environments.base import on_nodes
from labrys.control.errors import UsageError
from labrys.control.systems.builtin.galera import ISOLATION
from labrys.control.systems.health import stored_write_problem
from labrys.control.systems.install.packaged import SHARES_FILES, PackagedSystem
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Access, Option
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.store import Consistency

if TYPE_CHECKING:
    from labrys.control.systems.builtin.mysql_client import GroupClient

T = TypeVar("T")

_CHOICES: Final = {
    "group-consistency": (
        *("eventual", "before-on-primary-failover", "before", "after", "before-and-after"),
    ),
    "isolation": ISOLATION,
}
MEMBERSHIP: Final = Path(__file__).with_name("mysql_membership.py")
_GROUP_PORT: Final = 33061
_GROUP: Final = "6c616272-7973-4000-8000-000000000000"
_ADMIN: Final = "admin"
_HEALTH_TIMEOUT_S: Final = 2.0
_USERS: Final = f"""\
CREATE USER {_ADMIN}@'%';
GRANT ALL ON *.* TO {_ADMIN}@'%';
CREATE DATABASE labrys;
CREATE USER client@'%';
GRANT ALL ON labrys.* TO client@'%';
GRANT SELECT ON performance_schema.replication_group_members TO client@'%';
GRANT SELECT ON performance_schema.replication_group_member_stats TO client@'%';
"""
# Data that is not complete is made again.
_SERVE: Final = """\
if [ ! -e data/complete ]; then
    rm -rf data/* || exit
    {make} >install.log 2>&1 || {{ cat install.log; exit 1; }}
    touch data/complete
fi
exec {serve}
"""


class MySql(PackagedSystem, HasLimits):
    """A group of MySQL servers, one of which is the primary."""

    program = "mysqld"
    packages = ()
    conda_package = "mysql-server"
    port = 3306
    redirects_clients = True
    only_env = SHARES_FILES
    _is_simulated_too = True
    healthy_within_s = 90.0
    # Not `sql`: MySQL has no RETURNING.
    offers = frozenset({"get", "put", "delete", "cas", "append", "add", "txn", "stale"})
    crash_logs = ("mysqld got signal",)
    option_defaults: ClassVar[Mapping[str, Option]] = {
        "version": "9.6.0",
        "group-consistency": "before-on-primary-failover",
        "isolation": "repeatable-read",
        "binlog-kib": 0,
    }
    limits: ClassVar = {"binlog-kib": (4, 32)}

    @classmethod
    def transaction_level(cls, options: Mapping[str, Option]) -> str | None:
        """Return read committed below serializable: InnoDB's repeatable read loses updates."""
        return "serializable" if options["isolation"] == "serializable" else "read-committed"

    @classmethod
    def check_options(cls, options: Mapping[str, Option]) -> None:
        """Check that the version is a release, and that MySQL has the other values."""
        version = options["version"]
        if not re.fullmatch(r"\d+\.\d+\.\d+", str(version)):
            raise UsageError(
                f"--system-option version: expected a version such as 9.6.0, not {version!r}"
            )
        for name, choices in _CHOICES.items():
            where = f"--system-option {name}"
            check_choice("value", str(options[name]), choices, where=where, list_all=True)

    def install(self, node: str) -> None:
        """Make the folder of the data, and upload what else is needed."""
        self.run(node, f"mkdir -p {self.data_dir(node)}")
        self.upload(node, {"users.sql": _USERS.encode(), MEMBERSHIP.name: MEMBERSHIP.read_bytes()})

    def command(self, node: str) -> Sequence[str]:
        """Return the command that creates the data if there are none, and starts the server."""
        number = self.nodes.index(node) + 1
        members = ",".join(f"{self.address(each)}:{_GROUP_PORT}" for each in self.nodes)
        usual = {
            "datadir": self.data_dir(node),
            "user": "root",
            "innodb-buffer-pool-size": "64M",
            "innodb-redo-log-capacity": "64M",
            "auto-generate-certs": "OFF",
        }
        make = {"init-file": f"{self.home(node)}/users.sql", "innodb-flush-method": "nosync"}
        serve = {
            "server-id": number,
            "bind-address": self.address(node),
            "report-host": self.address(node),
            "port": self.port,
            "socket": f"{self.home(node)}/socket",
            "pid-file": f"{self.home(node)}/server.pid",
            "mysqlx": "OFF",
            "skip-name-resolve": "ON",
            "max-connections": 300,
            "innodb-lock-wait-timeout": 1,
            "transaction-isolation": self._in_capitals("isolation"),
            "max-binlog-size": f"{self.options['binlog-kib'] or 2**20}K",
            "gtid-mode": "ON",
            "enforce-gtid-consistency": "ON",
            "relay-log": "relay",
            # Until it is in the group.
            "super-read-only": "ON",
            "offline-mode": "ON",
            "plugin-load-add": "group_replication.so",
            "group-replication-group-name": _GROUP,
            "group-replication-local-address": f"{self.address(node)}:{_GROUP_PORT}",
            "group-replication-group-seeds": members,
            "group-replication-ssl-mode": "DISABLED",
            "group-replication-recovery-use-ssl": "OFF",
            "group-replication-start-on-boot": "OFF",
            "group-replication-autorejoin-tries": 0,
            "group-replication-exit-state-action": "OFFLINE_MODE",
            "group-replication-member-expel-timeout": 0,
            "group-replication-unreachable-majority-timeout": 5,
            "group-replication-consistency": (
                self._in_capitals("group-consistency").replace("-", "_")
            ),
        }
        names = [f"{self.address(each)}:{self.port}" for each in self.nodes]
        names.insert(0, names.pop(number - 1))
        look_after = [self.python(node), MEMBERSHIP.name, _ADMIN, ",".join(names)]
        script = _SERVE.format(
            make=self._server(node, "--initialize-insecure", "--skip-log-bin", **usual, **make),
            serve=f"{shlex.join(look_after)} {self._server(node, **usual, **serve)}",
        )
        return ["/bin/sh", "-c", script]

    def _in_capitals(self, option: str) -> str:
        return str(self.options[option]).upper()

    def _server(self, node: str, *flags: str, **settings: object) -> str:
        words = [*self.words(node), "--no-defaults", *flags]
        return shlex.join([*words, *(f"--{name}={value}" for name, value in settings.items())])

    def data_dir(self, node: str) -> str:
        """Return the server's data directory."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "GroupClient":
        """Return a client that asks the server of this node for the primary."""
        from labrys.control.systems.builtin.mysql_client import GroupClient  # imports the driver

        reads_own = access.consistency is Consistency.STALE
        client = GroupClient(self.endpoint(node), access.timeout_s, reads_own=reads_own)
        client.node_at = self.node_at
        return client

    def health(self, node: str) -> str | None:
        """Write through the primary, once all servers are in the group."""

        def write(client: "GroupClient") -> str | None:
            states = client.states()
            if states != ["ONLINE"] * len(self.nodes):
                return f"members: {', '.join(states)}"
            client.make_table()
            client.put("labrys-health", node)
            return None

        client, folder = self.client(node, Access(_HEALTH_TIMEOUT_S)), self.data_dir(node)
        return stored_write_problem(self, node, client, write, folder)

    def running_version(self, node: str) -> str | None:
        """Return the version that a server says it has."""
        return self._told(node, lambda client: client.version())

    def leaders(self) -> tuple[str, ...]:
        """Return the nodes that regard themselves as primary, that of the newest view first."""
        views = on_nodes(self.nodes, self._view_as_primary)
        primaries = {node: view for node, view in views.items() if view is not None}
        return tuple(sorted(primaries, key=lambda node: primaries[node], reverse=True))

    def _view_as_primary(self, node: str) -> tuple[int, ...] | None:
        """Return the number of the group's view if the node is the primary; otherwise None."""
        return self._told(node, lambda client: client.view_as_primary())

    def _told(self, node: str, ask: Callable[["GroupClient"], T]) -> T | None:
        """Return what a server answers; None without an answer."""
        try:
            with closing(self.client(node, Access(_HEALTH_TIMEOUT_S))) as client:
                return ask(client)
        except (DefiniteError, IndefiniteError):
            return None

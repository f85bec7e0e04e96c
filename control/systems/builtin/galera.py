"""MariaDB with Galera: every node has all data, and takes reads and writes.

docs/databases.md has the findings.
"""

import shlex
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar, Final

from labrys.control.base.choices import check_choice
from labrys.control.systems.health import stored_write_problem
from labrys.control.systems.install.as_installed import AsInstalled
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Access, Option

if TYPE_CHECKING:
    from labrys.control.systems.builtin.galera_client import GaleraClient

ISOLATION: Final = ("serializable", "repeatable-read", "read-committed")
_CHOICES: Final = {
    "isolation": ISOLATION,
    "flush": ("0", "1", "2"),
    "sync-wait": tuple(map(str, range(16))),
}
_HEALTH_TIMEOUT_S: Final = 2.0

# The first node creates the data, which the others copy by rsync. A server that crashed has to be
# told its position in the cluster, which is found here as systemd's unit does it.
_SERVE: Final = """\
if [ {node} = {first} ] && [ ! -e begun ]; then
    mariadb-install-db --no-defaults --datadir=$PWD/data --skip-test-db >install.log 2>&1 ||
        {{ cat install.log; exit 1; }}
    touch begun
    exec {server} --wsrep-new-cluster
fi
if [ -e data/ibdata1 ]; then
    {server} --wsrep-recover --disable-log-error >recovery.log 2>&1 ||
        {{ tail -n 40 recovery.log; exit 1; }}
    position=$(sed -n 's/.*Recovered position: *//p' recovery.log | tail -n 1)
fi
exec {server} ${{position:+--wsrep-start-position=$position}}
"""


class Galera(AsInstalled, HasLimits):
    """A MariaDB server on each node, replicated by Galera."""

    packages = ("mariadb-server", "galera-4", "rsync")
    runs_as_root = False  # As root, rsync would become `nobody`, who may not read the data.
    port = 3306
    offers = frozenset({"get", "put", "delete", "cas", "append", "add", "txn", "sql"})
    healthy_within_s = 90.0
    # A server that cannot join the others, or loses them while it copies their data, asks to be
    # started again by ending itself.
    harmless_exit_logs = (
        "failed to reach primary view",
        r"(Will never|Failed to) receive state\. Need to abort",
        "State transfer (cannot be completed|request failed unrecoverably)",
        "Receiving IST failed, node restart required",
    )
    option_defaults: ClassVar[Mapping[str, Option]] = {
        "flush": 1,
        "sync-wait": 0,
        "isolation": "repeatable-read",
        "gcache-kib": 0,
    }
    limits: ClassVar = {"gcache-kib": (16, 128)}

    @classmethod
    def transaction_level(cls, options: Mapping[str, Option]) -> str | None:
        """Return what Galera's manual promises.

        Between servers, the first committer wins. On one server, InnoDB's own level applies, which
        loses updates below serializable.
        """
        return "snapshot-isolation" if options["isolation"] == "serializable" else "read-committed"

    @classmethod
    def check_options(cls, options: Mapping[str, Option]) -> None:
        """Check that MariaDB has these values."""
        for name, choices in _CHOICES.items():
            where = f"--system-option {name}"
            check_choice("value", str(options[name]), choices, where=where, list_all=True)

    def install(self, node: str) -> None:
        """Make the folder of the data."""
        self.run(node, f"mkdir -p {self.data_dir(node)}")

    def command(self, node: str) -> Sequence[str]:
        """Return the command that starts the server, and creates or recovers its data before."""
        settings = {
            "datadir": self.data_dir(node),
            "bind-address": self.address(node),
            "port": self.port,
            "socket": f"{self.home(node)}/socket",
            "pid-file": f"{self.home(node)}/server.pid",
            "skip-grant-tables": "ON",
            "skip-name-resolve": "ON",
            "max-connections": 300,
            "innodb-buffer-pool-size": "64M",
            "innodb-log-file-size": "16M",
            "innodb-lock-wait-timeout": 1,
            "innodb-flush-log-at-trx-commit": self.options["flush"],
            "transaction-isolation": str(self.options["isolation"]).upper(),
            # Galera needs these two.
            "binlog-format": "ROW",
            "innodb-autoinc-lock-mode": 2,
            "wsrep-on": "ON",
            "wsrep-provider": "/usr/lib/galera/libgalera_smm.so",
            "wsrep-provider-options": f"gcache.size={self.options['gcache-kib'] or 2**15}K",
            "wsrep-cluster-name": "labrys",
            "wsrep-cluster-address": f"gcomm://{','.join(map(self.address, self.nodes))}",
            "wsrep-node-name": node,
            "wsrep-node-address": self.address(node),
            "wsrep-sst-method": "rsync",
            "wsrep-sync-wait": self.options["sync-wait"],
        }
        server = ["mariadbd", "--no-defaults", *(f"--{name}={settings[name]}" for name in settings)]
        script = _SERVE.format(node=node, first=self.nodes[0], server=shlex.join(server))
        return self.as_installed(node, ["/bin/sh", "-c", script])

    def data_dir(self, node: str) -> str:
        """Return the server's data directory."""
        return f"{self.home(node)}/data"

    def client(self, node: str, access: Access) -> "GaleraClient":
        """Return a connection to the server."""
        from labrys.control.systems.builtin.galera_client import GaleraClient  # imports the driver

        return GaleraClient(self.endpoint(node), access.timeout_s)

    def health(self, node: str) -> str | None:
        """Write through the server once it is in a cluster with all others.

        Then flush all files: those that rsync copied are not yet on the disk.
        """

        def write(client: "GaleraClient") -> str | None:
            status = client.status()
            state, size = status["wsrep_local_state_comment"], int(status["wsrep_cluster_size"])
            if state != "Synced" or size < len(self.nodes):
                return f"{state}, in a cluster of {size}"
            client.make_table()
            client.put("labrys-health", node)
            return None

        client, folder = self.client(node, Access(_HEALTH_TIMEOUT_S)), self.data_dir(node)
        return stored_write_problem(self, node, client, write, folder)

"""A PostgreSQL primary that takes the writes, and a synchronous standby that serves the reads.

With `remote_apply`, a commit returns only when the standby shows it. There is no failover.
"""

import shlex
from pathlib import Path
from typing import Any, ClassVar

from labrys.control.systems.builtin import postgres
from labrys.control.systems.builtin.postgres_client import PostgresClient
from labrys.control.systems.health import write_problem
from labrys.system import Access, UnavailableError

# The copy gets its name only when it is complete.
_CLONE = """\
cd {data} || exit
until [ -e db ]; do
    rm -rf new
    {programs}/pg_basebackup -h {primary} -U postgres -D new -R -X fetch -c fast &&
        mv new db && sync . || sleep 0.5
done
"""
_SETTINGS = (
    "--synchronous_commit=remote_apply",
    "--synchronous_standby_names=*",
    "--wal_keep_size=256MB",
)


class SynchronousPair(postgres.Postgres):
    conda_package = "postgresql"
    only_nodes = 2
    offers = frozenset({"get", "put", "append"})
    option_defaults: ClassVar = {**postgres.Postgres.option_defaults, "version": "14.20"}

    def install(self, node: str) -> None:
        super().install(node)
        rules = b"host all all all trust\nhost replication all all trust\n"
        self.upload(node, {"pg_hba.conf": rules})

    def command(self, node: str) -> list[str]:
        *shell, script = super().command(node)
        script = f"{script.rstrip()} {shlex.join(_SETTINGS)}"
        if node == self.nodes[0]:
            return [*shell, script]
        clone = _CLONE.format(
            data=shlex.quote(self.data_dir(node)),
            programs=shlex.quote(str(Path(self.words(node)[-1]).parent)),
            primary=self.address(self.nodes[0]),
        )
        return [*shell, clone + script]

    def client(self, node: str, access: Access) -> "Client":
        primary, standby = (
            PostgresClient(*self.endpoint(one), access.timeout_s, "read committed")
            for one in self.nodes
        )
        return Client(primary, standby)

    def health(self, node: str) -> str | None:
        def write(client: Client) -> None:
            client.check_standby()
            client.primary.make_table()
            client.put("labrys-health", node)

        return write_problem(self.client(node, Access(1.0)), write)


class Client:
    def __init__(self, primary: PostgresClient, standby: PostgresClient) -> None:
        self.primary, self.standby = primary, standby

    def open(self) -> None:
        """Do nothing: the first operation connects."""

    def close(self) -> None:
        self.primary.close()
        self.standby.close()

    def get(self, key: str) -> Any:
        self.check_standby()
        return self.standby.get(key)

    def put(self, key: str, value: Any) -> None:
        self.primary.put(key, value)

    def append(self, key: str, value: Any) -> None:
        self.primary.append(key, value)

    def check_standby(self) -> None:
        """Refuse a standby that is still replaying its own log after a restart."""
        if self.standby.sql("SELECT pg_last_wal_receive_lsn() IS NULL") == [[True]]:
            raise UnavailableError("catching-up")

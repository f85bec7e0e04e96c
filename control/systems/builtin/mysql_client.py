"""The client of MySQL Group Replication: each operation goes to the primary.

Which server that is, the client's own server says. It names the old one until it hears of another.
"""

import json
from collections.abc import Mapping
from typing import Any, ClassVar, Final

from labrys.control.systems.builtin.galera_client import GaleraClient, value_in
from labrys.control.systems.clients.leading import Endpoint, NodeAt, unknown_node
from labrys.workloads.client import IndefiniteError, UnavailableError

_MEMBERS: Final = "performance_schema.replication_group_members"
_PRIMARY: Final = f"SELECT member_host, member_port FROM {_MEMBERS} WHERE member_role = 'PRIMARY'"
_VIEW: Final = f"""\
SELECT view_id FROM {_MEMBERS} JOIN performance_schema.replication_group_member_stats
USING (member_id) WHERE member_id = @@server_uuid AND member_role = 'PRIMARY'"""


class MySqlClient(GaleraClient):
    """A `KeyValue` on one server."""

    user = "client"
    database = "labrys"
    cas_sql = "UPDATE kv SET v = %s WHERE k = %s AND v = CAST(%s AS JSON)"
    append_sql = """\
INSERT INTO kv VALUES (%s, JSON_ARRAY(CAST(%s AS JSON)))
ON DUPLICATE KEY UPDATE v = JSON_MERGE_PRESERVE(v, VALUES(v))"""
    add_sql = """\
INSERT INTO kv VALUES (%s, %s)
ON DUPLICATE KEY UPDATE v = CAST(CAST(v AS SIGNED) + CAST(VALUES(v) AS SIGNED) AS JSON)"""
    refusals: ClassVar[Mapping[int, str]] = {
        1290: "read-only",
        # The transaction did not begin, because it could not wait for earlier ones.
        **dict.fromkeys((3796, 3797, 3798, 3799), "not-consistent"),
    }

    def add(self, key: str, delta: int) -> int:
        """Add to the number under the key (0 if it does not exist), and return the sum.

        In a transaction: MySQL does not return what a statement wrote.
        """
        statements = [(self.add_sql, key, json.dumps(delta)), (self.get_sql, key)]
        return int(value_in(self._do_all(statements)[1]))

    def primary(self) -> Endpoint:
        """Return the primary of the server's group. Raises UnavailableError without one."""
        rows, _ = self.do(_PRIMARY)
        if not rows:
            raise UnavailableError("no-primary")
        return rows[0][0], int(rows[0][1])


class GroupClient(MySqlClient):
    """A `KeyValue` on the primary."""

    def __init__(self, endpoint: Endpoint, timeout_s: float, *, reads_own: bool = False) -> None:
        """`endpoint` is that of the node's server. `reads_own`: reads go there, whatever it is."""
        super().__init__(endpoint, timeout_s)
        self._own = MySqlClient(endpoint, timeout_s)
        self._reads_own = reads_own
        self.node_at: NodeAt = unknown_node
        self.answered_by: str | None = None
        """The node of the primary that was asked last."""

    def close(self) -> None:
        """Disconnect from both servers."""
        super().close()
        self._own.close()

    def get(self, key: str) -> Any:
        """Return the value, or None."""
        self.answered_by = None
        return self._own.get(key) if self._reads_own else super().get(key)

    def states(self) -> list[str]:
        """Return the states of all members, according to the node's server."""
        return [state for (state,) in self._own.do(f"SELECT member_state FROM {_MEMBERS}")[0]]

    def version(self) -> str:
        """Return the version of the node's server."""
        return str(self._own.do("SELECT VERSION()")[0][0][0])

    def view_as_primary(self) -> tuple[int, ...] | None:
        """Return the number of the group's view if the node's server is the primary."""
        rows, _ = self._own.do(_VIEW)
        return tuple(map(int, rows[0][0].split(":"))) if rows else None

    def _connect(self) -> None:
        """Connect to the primary, unless connected to it."""
        try:
            primary = self._own.primary()
        except IndefiniteError as error:
            raise UnavailableError("no-answer", str(error)) from error
        self.answered_by = self.node_at(primary[0])
        if primary != self._endpoint:
            super().close()
            self._endpoint = primary
        super()._connect()
        self.deadline = self._own.deadline  # one for both

"""The client of PostgreSQL with Patroni: each operation goes to the primary.

Which server that is, the Patroni of the client's own node says, as it does to HAProxy. So the
clients of a node that is cut off go on with the primary that it knows.
"""

from typing import Any, Final

import requests

from labrys.control.systems.builtin.postgres_client import PostgresClient
from labrys.control.systems.clients.leading import NodeAt, unknown_node
from labrys.workloads.client import UnavailableError

_ASKED_WITHIN_S: Final = 1.0


class PatroniClient(PostgresClient):
    """A `KeyValue` on the primary, each operation a serializable transaction."""

    def __init__(self, api: str, timeout_s: float) -> None:
        """`api` is the URL of a Patroni."""
        super().__init__("", 0, timeout_s, "serializable")
        self._api = api
        self.node_at: NodeAt = unknown_node
        self.answered_by: str | None = None
        """The node of the primary that was asked last."""
        self._session = requests.Session()
        self._session.trust_env = False  # without the proxies of this machine

    def members(self) -> list[dict[str, Any]]:
        """Return name, role, state, host and port of all servers. Raises UnavailableError."""
        try:
            answer = self._session.get(f"{self._api}/cluster", timeout=_ASKED_WITHIN_S)
            return list(answer.json()["members"])
        except (requests.RequestException, KeyError, ValueError) as error:
            raise UnavailableError("no-patroni", str(error)[:200]) from error

    def _connect(self) -> None:
        """Connect to the primary, unless connected to it."""
        leaders = [each for each in self.members() if each["role"] == "leader"]
        if not leaders:
            raise UnavailableError("no-leader")
        place = (leaders[0]["host"], int(leaders[0]["port"]))
        self.answered_by = self.node_at(place[0])
        if place != self._place:
            self.close()
            self._place = place
        super()._connect()

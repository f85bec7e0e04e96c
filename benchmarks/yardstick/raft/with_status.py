"""Tests the same store, and also asks its nodes for their Raft status."""

import socket
from collections.abc import Mapping
from typing import Any

from system import RaftStore, exchange


class RaftStoreWithStatus(RaftStore):
    """What a maintainer would add for the `raft-status` checker."""

    def poll_raft_status(self, node: str) -> Mapping[str, Any]:
        with socket.create_connection(self.endpoint(node), 0.5) as connection:
            return exchange(connection, {"op": "status"})["value"]

"""Clients that send their operations to the leader, whichever node they belong to.

They tell in `answered_by` which node that was, so that the history has it: a stale read is that of
an old leader, and not of the node whose client asked it.
"""

from collections.abc import Callable
from typing import Generic, Protocol, TypeAlias, TypeVar

Endpoint: TypeAlias = tuple[str, int]
NodeAt: TypeAlias = Callable[[str], str | None]
"""Returns the node with an IP address, as `ProcessSystem.node_at`."""


def unknown_node(address: str) -> None:
    """Name no node: for clients without a system."""


class _Closable(Protocol):
    def close(self) -> None: ...


C = TypeVar("C", bound=_Closable)


class LeaderClient(Generic[C]):
    """The base of those that keep a connection to each server they asked."""

    def __init__(self) -> None:
        self._connections: dict[Endpoint, C] = {}
        self.node_at: NodeAt = unknown_node
        self.answered_by: str | None = None
        """The node of the leader that was asked last."""

    def open(self) -> None:
        """Do nothing: operations connect when necessary."""

    def close(self) -> None:
        """Disconnect; also from another thread, while an operation is given up."""
        for place in [*self._connections]:
            self._drop(place)

    def _drop(self, place: Endpoint) -> None:
        """Disconnect from one server, unless that was done."""
        connection = self._connections.pop(place, None)
        if connection is not None:
            connection.close()

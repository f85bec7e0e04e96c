"""The supervisor of a deployment, as faults see it."""

from typing import Protocol


class Supervising(Protocol):
    """What faults may ask of the supervisor, which restarts programs that exit by themselves."""

    def is_watched(self, node: str) -> bool:
        """Whether the node is restarted whenever it exits."""

    def expect_exit(self, node: str, within_s: float) -> None:
        """Restart this node if it is dead, or exits within this time."""

    def restart_now(self) -> None:
        """Restart the nodes that need it, without waiting for the next look at them."""

"""The connections by which labrys undoes a fault, where they share a network with the nodes."""

from collections.abc import Collection
from typing import Protocol, runtime_checkable

from labrys.control.environments.base import Environment


@runtime_checkable
class HasLifelines(Protocol):
    """An environment whose nodes outlive labrys, and which reaches them over their network."""

    def secure_lifelines(self) -> None:
        """Make sure that no rule can lock labrys out or outlive it. Idempotent.

        Raises MachineError if a network fault would cut a connection to a node.
        """

    def lifeline_ports(self) -> Collection[int]:
        """Return the TCP ports whose connections no fault may touch, even between two nodes."""

    def assert_rules_kept(self, node: str) -> None:
        """Raise ClusterError if a node has ended a fault by itself because labrys was silent."""


def spared_ports(env: Environment) -> list[int]:
    """Return the TCP ports that network faults must spare."""
    return sorted(env.lifeline_ports()) if isinstance(env, HasLifelines) else []

"""Forms a cluster whose nodes do not find each other by themselves."""

import socket
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from labrys.control.environments.process import State
from labrys.control.systems.base import FormsCluster
from labrys.workloads.client import UnavailableError

if TYPE_CHECKING:
    from labrys.control.systems.process_system import ProcessSystem

STARTS_WITHIN_S: Final = 30.0
_CONNECTS_WITHIN_S: Final = 1.0
_POLL_S: Final = 0.1

Outlast = Callable[["ProcessSystem", Callable[[], bool]], bool]
"""Gives a role more time, if it can, and returns whether a condition came to hold."""


def form_cluster(system: "ProcessSystem", give_up: Callable[[], bool], outlast: Outlast) -> None:
    """Call `form_cluster_once`, if the class defines it, as soon as all nodes listen."""
    if isinstance(system, FormsCluster) and await_listening(system, give_up, outlast):
        system.form_cluster_once()


def await_listening(system: "ProcessSystem", give_up: Callable[[], bool], outlast: Outlast) -> bool:
    """False after `give_up`. Raises ClusterError with the logs of nodes that do not listen."""
    until_s = system.monotonic_s() + max(STARTS_WITHIN_S, system.healthy_within_s)
    while deaf := [node for node in system.nodes if not system._labrys_listens(node)]:
        is_over = give_up() or system.monotonic_s() >= until_s
        if is_over and outlast(system, lambda: all(map(system._labrys_listens, system.nodes))):
            break
        if is_over or State.DEAD in map(system.state, deaf):
            return system.await_healthy(0, give_up=give_up)
        system.sleep(_POLL_S)
    return True


def listens(system: "ProcessSystem", node: str) -> bool:
    """Whether the node accepts a connection, or has no port."""
    try:
        if (endpoint := system.endpoint(node))[1]:
            socket.create_connection(endpoint, _CONNECTS_WITHIN_S).close()
    except (OSError, UnavailableError):
        return False
    return True

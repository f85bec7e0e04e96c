"""How the simulation does faults, in words for tables."""

from typing import Final

from labrys.control.nemesis.package import FaultPackage

_OF_NETWORK: Final = {
    "partition": ("packets that do not arrive", "delivering packets again"),
    "flap": ("packets that do not arrive, on and off", "delivering packets again"),
    "reset": ("connections that break", "nothing: peers reconnect"),
    "loss": ("packets that are retransmitted", "losing no more packets"),
    "delay": ("packets that arrive later", "delivering packets at once"),
    "bandwidth": ("packets that wait for a slow link", "removing the limit"),
    "answers": ("responses to clients are held back", "sending it"),
}


def mechanism_and_undo(package: type[FaultPackage]) -> tuple[str, str]:
    """Return how a fault of the simulation is applied, and how it is undone."""
    return _OF_NETWORK.get(package.kind, (package.mechanism, package.cure_word))

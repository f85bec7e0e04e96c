"""How the simulation does faults, in words for tables."""

from typing import Final

from labrys.control.nemesis.package import FaultPackage

_OF_NETWORK: Final = {
    "partition": ("dropping packets", "delivering packets again"),
    "flap": ("dropping packets intermittently", "delivering packets again"),
    "reset": ("resetting connections", "nothing: peers reconnect"),
    "loss": ("losing and retransmitting packets", "ending the packet loss"),
    "delay": ("delaying packets", "removing the delay"),
    "bandwidth": ("queueing packets on a link with limited bandwidth", "removing the limit"),
    "silence": ("dropping the packets of one connection", "nothing: it stays silent"),
    "answers": ("holding back responses to clients", "delivering the responses"),
}


def mechanism_and_undo(package: type[FaultPackage]) -> tuple[str, str]:
    """Return how a fault of the simulation is applied, and how it is undone."""
    return _OF_NETWORK.get(package.kind, (package.mechanism, package.cure_word))

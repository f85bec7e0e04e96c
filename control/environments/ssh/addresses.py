"""Chooses the IPv4 address at which peers and clients reach each host.

Usually the host's name resolves to it. But the name may be meant for a jump host, or stand for a
forwarded port or an IPv6 address, and many machines resolve their own name to loopback. Such a host
lists its addresses.
"""

import re
import socket
from collections.abc import Mapping
from ipaddress import IPv4Address, IPv4Interface
from typing import Final, NamedTuple

from labrys.control.errors import MachineError

LIST: Final = "ip -o -4 addr show scope global"


class Candidates(NamedTuple):
    """What is known about the addresses of a host."""

    own: list[IPv4Interface]
    named: str | None = None
    """The address that its name resolves to."""
    reached: str | None = None
    """The address at which its sshd accepted the connection."""


def resolve(hostname: str) -> str | None:
    """Return the IPv4 address of a name, unless it has none that peers could use."""
    try:
        found = socket.getaddrinfo(hostname, None, socket.AF_INET, socket.SOCK_STREAM)
    except socket.gaierror:
        return None
    address = str(found[0][4][0])
    return None if IPv4Address(address).is_loopback else address


def parse(listing: str) -> list[IPv4Interface]:
    """Return the addresses in the output of `LIST`."""
    return list(map(IPv4Interface, dict.fromkeys(re.findall(r" inet ([0-9./]+)", listing))))


def choose(hosts: Mapping[str, Candidates]) -> dict[str, str]:
    """Return the address of each node. Raises MachineError unless each has its own."""
    owners: dict[str, str] = {}
    for node, host in hosts.items():
        others = [each for peer in hosts if peer != node for each in hosts[peer].own]
        left = host.own
        for preferred in (
            [each for each in left if str(each.ip) == host.named],
            # Virtual machines and Docker give every host the same address behind NAT.
            [each for each in left if all(each.ip != other.ip for other in others)],
            [each for each in left if str(each.ip) == host.reached],
            [each for each in left if any(other.ip in each.network for other in others)],
        ):
            left = [each for each in left if each in preferred] or left
        if len(left) != 1:
            has = ", ".join(str(each.ip) for each in left) or "none"
            raise MachineError(
                f"{node}: cannot tell at which IPv4 address peers and clients reach its host, "
                f"which has {has}; set that address as HostName in ~/.ssh/config"
            )
        address = str(left[0].ip)
        if (first := owners.setdefault(address, node)) != node:
            raise MachineError(
                f"{node}: its host has the same address ({address}) as the host of {first}; each "
                "node needs its own machine"
            )
    return {node: address for address, node in owners.items()}

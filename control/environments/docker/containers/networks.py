"""The networks of a user's containers: by which clients come, and what a new address changes."""

from collections import Counter
from collections.abc import Mapping, Sequence
from ipaddress import ip_network
from typing import Any

import docker
from docker.models.containers import Container

from labrys.control.environments.docker import engine
from labrys.control.environments.docker.containers.compose import Model
from labrys.control.environments.docker.environment import UNREACHED, is_near, join
from labrys.control.errors import MachineError, UsageError

Addresses = dict[str, str]
"""Those of one node, by network."""


def places_of(container: Container) -> Mapping[str, Any]:
    """Return what the engine says of each network of a container."""
    found: Mapping[str, Any] = container.attrs["NetworkSettings"]["Networks"]
    return found


def for_clients(
    client: docker.DockerClient, containers: Mapping[str, Container], *, may_join: bool
) -> dict[str, str]:
    """Return by node the network in which clients reach it; as few networks as may be.

    If labrys runs in a container, it joins them. Raises MachineError if a node cannot be reached.
    """
    members = Counter(name for each in containers.values() for name in places_of(each))
    found = {}
    for node, container in containers.items():
        places = places_of(container)
        names = sorted(places, key=lambda name: (-members[name], name))
        near = (n for n in names if is_near(places[n]["IPAddress"], places[n]["IPPrefixLen"]))
        joined = (
            n for n in names if may_join and join(client.networks.get(places[n]["NetworkID"]))
        )
        if (network := next(near, None) or next(joined, None)) is None:
            raise MachineError(f"{names[0]}: {UNREACHED} --network {names[0]}")
        found[node] = network
    return found


def readdress(known: Mapping[str, Addresses], node: str, now: Addresses) -> dict[str, str]:
    """Note the addresses that a node has now; return what replaces which address in the rules.

    A dead node may have had one of them. Until it starts, its rules wait under a loopback address,
    from which no peer sends.
    """
    moves = {}
    for network, old in [*known[node].items()]:
        new = now.get(network)
        if not new or new == old:  # without one it has ended again
            continue
        for number, theirs in enumerate(known.values(), start=1):
            if theirs.get(network) == new:
                moves[new] = theirs[network] = f"127.255.{[*theirs].index(network)}.{number}"
        moves[old] = known[node][network] = new
    return moves


def lodgers_of(client: docker.DockerClient, container: Container) -> Sequence[Container]:
    """Return the running containers of the user that have the network of this one."""
    return [
        client.containers.prepare_model(each)
        for each in client.api.containers()
        if each["HostConfig"]["NetworkMode"] == f"container:{container.id}"
        and engine.NODE not in (each["Labels"] or ())
    ]


def published_ports(client: docker.DockerClient) -> set[int]:
    """Return the ports of the engine's machine that its containers have."""
    ports = (port for each in client.api.containers() for port in each["Ports"] or ())
    return {port["PublicPort"] for port in ports if "PublicPort" in port}


def assert_subnets_free(client: docker.DockerClient, model: Model) -> None:
    """Raise UsageError if the engine has a network with addresses that the model fixes."""
    taken = {
        ip_network(pool["Subnet"], strict=False): network["Name"]
        for network in client.api.networks()
        for pool in network["IPAM"]["Config"] or ()
        if pool.get("Subnet")
    }
    for name, network in (model.get("networks") or {}).items():
        for pool in ((network or {}).get("ipam") or {}).get("config") or ():
            try:
                subnet = ip_network(pool.get("subnet"), strict=False)
            except ValueError:
                continue  # compose says what is wrong with it
            if other := next((taken[each] for each in taken if each.overlaps(subnet)), None):
                raise UsageError(
                    f"network {name}: its subnet {subnet} is in use by the network {other}; if "
                    "that network belongs to your own cluster, remove it with `docker compose "
                    "down`"
                )

"""The fault `silence` on real nodes: iptables rules for single connections."""

import random
import re

from labrys.control.environments.base import Environment, check, rule_addresses
from labrys.control.nemesis.network.chain import Chain
from labrys.control.nemesis.network.lifeline import spared_ports
from labrys.control.nemesis.network.net import Counters

_END = re.compile(r"([0-9.]+)\]?:(\d+)")


class SilentChain:
    """A chain to which rules are only added. They stay until the tear-down."""

    def __init__(self, env: Environment, chain: Chain) -> None:
        self.chain = chain
        self._env = env
        self._silent: set[frozenset[tuple[str, str]]] = set()
        """Each connection as the addresses and ports of its ends."""
        self._chosen: dict[str, str] = {}
        """By node: the peer of the connection that `clear` has not reported yet."""

    def prepare(self) -> dict[str, str]:
        return self.chain.prepare()

    def silence(self, node: str, seed: str) -> None:
        """Drop the packets of one connection to a peer at both ends, if the node has any."""
        nodes = rule_addresses(self._env)
        listing = self._env.run(node, "ss -H -n -t state established")
        lines = check(node, "listing connections with ss (iproute2)", listing).splitlines()
        spared = spared_ports(self._env)
        connections = [
            ends
            for ends in map(_END.findall, lines)
            if len(ends) == 2 and nodes.get(ends[1][0], node) != node
            if frozenset(ends) not in self._silent
            if not any(int(port) in spared for _, port in ends)
        ]
        if not connections:
            return
        near, far = random.Random(seed).choice(sorted(connections))
        self._silent.add(frozenset((near, far)))
        peer = self._chosen[node] = nodes[far[0]]
        for receiver, (address, port), (_, own_port) in ((node, far, near), (peer, near, far)):
            rule = f"-s {address} -p tcp --sport {port} --dport {own_port} -j DROP"
            self.chain.append(receiver, rule)

    def clear(self, node: str) -> Counters:
        """Return the connection that the last fault has silenced."""
        return {"connections": {self._chosen.pop(node): 1}} if node in self._chosen else {}

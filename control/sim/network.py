"""The network between nodes, and its faults: how long packets take, and which are lost.

What that does to a connection is up to the transport above it, such as `kernel.tcp`.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from math import log
from typing import Final

from labrys.control.nemesis.network.grudge import Grudge
from labrys.control.sim.simulator import World
from labrys.control.sim.slow_link import Line

BASE_NS: Final = (100_000, 500_000)
"""The range of the minimal latency of a link, which is drawn once per link."""
TAIL_NS: Final = 150_000
"""The mean of the additional latency, which is exponential."""

Counts = dict[str, dict[str, int]]
"""Numbers of packets, by receiver and sender."""


class BaseNetwork(ABC):
    """The links between all nodes, and the faults in force."""

    def __init__(self, world: World, nodes: Mapping[str, str]) -> None:
        """`nodes` are the node names by host."""
        self.world = world
        self.nodes = nodes
        self.grudge: Grudge = {}
        self.flapped: set[str] = set()
        """Nodes whose links are down at this moment, because they flap."""
        self.lines: dict[str, Line] = {}
        """By node: the slow link that packets from peers have to take."""
        self.delay: dict[str, tuple[int, int]] = {}
        """By node: the delay of packets from peers, and its jitter."""
        self.loss: dict[str, float] = {}
        """By node: the fraction of packets from peers that is lost."""
        self.cut_counts: Counts = {}
        """Packets dropped because of a grudge."""
        self.flap_counts: Counts = {}
        """Packets dropped by flapping links."""
        self.loss_counts: Counts = {}
        """Packets that were lost."""
        self.held: dict[str, tuple[int, int]] = {}
        """By node: the number of delayed packets, and their total delay."""
        self._rng = world.stream("network")
        self._base_ns = {
            (a, b): world.stream(f"network/{a}-{b}").randrange(*BASE_NS)
            for a in nodes.values()
            for b in nodes.values()
        }

    def drops(self, sender: str, target: str) -> bool:
        """Whether a packet is dropped on this way; counts it if so."""
        if target in self.grudge and sender in self.grudge[target]:
            _count(self.cut_counts, sender, target)
            return True
        if target in self.flapped:
            _count(self.flap_counts, sender, target)
            return True
        return False

    def latency_ns(self, sender: str, target: str) -> int:
        """Return the latency of a packet that is neither lost nor queued."""
        rng = self._rng
        taken_ns = self._base_ns[sender, target] + int(-log(1.0 - rng.random()) * TAIL_NS)
        if target in self.delay:
            delay_ns, jitter_ns = self.delay[target]
            held_ns = delay_ns + int(rng.uniform(-1.0, 1.0) * jitter_ns)
            count, all_ns = self.held.get(target, (0, 0))
            self.held[target] = count + 1, all_ns + held_ns
            taken_ns += held_ns
        return taken_ns

    def loses_packet(self, sender: str, target: str) -> bool:
        """Whether a packet is lost on this way; counts it if so."""
        if target not in self.loss or self._rng.random() >= self.loss[target]:
            return False
        _count(self.loss_counts, sender, target)
        return True

    @abstractmethod
    def reset(self, node: str) -> dict[str, int]:
        """Break the connections of a node to its peers at both ends; return how many, by peer."""


def _count(counts: Counts, sender: str, target: str) -> None:
    by_sender = counts.setdefault(target, {})
    by_sender[sender] = by_sender.get(sender, 0) + 1

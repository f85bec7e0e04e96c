"""The network between nodes, as a program sees it through TCP, and its faults.

This module decides how long packets take and which are lost. `link` decides what that does to a
connection, and `links` which nodes are connected. Messages are passed as objects, without encoding.
Clients do not use this network, so its faults do not affect them.
"""

from collections.abc import Mapping
from math import log
from typing import TYPE_CHECKING, Final

from labrys.control.nemesis.network.grudge import Grudge
from labrys.control.sim.simulator import MS_NS, World
from labrys.control.sim.slow_link import HEADERS_BYTES, Line
from labrys.node.peers import STALL_MS
from labrys.node.raft.messages import NodeId

if TYPE_CHECKING:
    from labrys.control.sim.raftkv.process import Process

STALL_NS: Final = STALL_MS * MS_NS
RESEND_NS: Final = (200 * MS_NS, 600 * MS_NS)
"""When TCP retransmits a packet; a third retransmission would come after `STALL_NS`."""
BASE_NS: Final = (100_000, 500_000)
"""The range of the minimal latency of a link, which is drawn once per link."""
TAIL_NS: Final = 150_000
"""The mean of the additional latency, which is exponential."""

Counts = dict[NodeId, dict[NodeId, int]]
"""Numbers of packets, by receiver and sender."""


class Network:
    """The links between all nodes, and the faults in force."""

    def __init__(self, world: World, nodes: Mapping[str, str]) -> None:
        """`nodes` are the node names by host."""
        self.world = world
        self.nodes = nodes
        self.processes: dict[NodeId, Process] = {}
        """The processes that accept connections from peers."""
        self.grudge: Grudge = {}
        self.flapped: set[NodeId] = set()
        """Nodes whose links are down at this moment, because they flap."""
        self.lines: dict[NodeId, Line] = {}
        """By node: the slow link that packets from peers have to take."""
        self.delay: dict[NodeId, tuple[int, int]] = {}
        """By node: the delay of packets from peers, and its jitter."""
        self.loss: dict[NodeId, float] = {}
        """By node: the fraction of packets from peers that is lost."""
        self.cut_counts: Counts = {}
        """Packets dropped because of a grudge."""
        self.flap_counts: Counts = {}
        """Packets dropped by flapping links."""
        self.loss_counts: Counts = {}
        """Packets that were lost."""
        self.held: dict[NodeId, tuple[int, int]] = {}
        """By node: the number of delayed packets, and their total delay."""
        self._rng = world.stream("network")
        self._base_ns = {
            (a, b): world.stream(f"network/{a}-{b}").randrange(*BASE_NS)
            for a in nodes.values()
            for b in nodes.values()
        }

    def drops(self, sender: NodeId, target: NodeId) -> bool:
        """Whether a packet is dropped on this way; counts it if so."""
        if target in self.grudge and sender in self.grudge[target]:
            _count(self.cut_counts, sender, target)
            return True
        if target in self.flapped:
            _count(self.flap_counts, sender, target)
            return True
        return False

    def latency_ns(self, sender: NodeId, target: NodeId) -> int:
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

    def resent_ns(self, sender: NodeId, target: NodeId) -> int:
        """Return the additional latency because of lost packets and their retransmission."""
        if target not in self.loss:
            return 0
        late_ns, next_ns = 0, RESEND_NS[0]
        while late_ns <= STALL_NS and self.loses_packet(sender, target):
            late_ns += next_ns
            next_ns *= 2
        return late_ns

    def loses_packet(self, sender: NodeId, target: NodeId) -> bool:
        """Whether a packet is lost on this way; counts it if so."""
        if target not in self.loss or self._rng.random() >= self.loss[target]:
            return False
        _count(self.loss_counts, sender, target)
        return True

    def queued_ns(self, target: NodeId, message_bytes: int) -> int:
        """Return the additional latency because of a slow link."""
        if target not in self.lines:
            return 0
        line, now_ns = self.lines[target], self.world.now_ns
        size_bytes = message_bytes + HEADERS_BYTES
        late_ns, next_ns = 0, RESEND_NS[0]
        while late_ns <= STALL_NS:
            due_ns = line.take(now_ns + late_ns, size_bytes)
            if due_ns is not None:
                return due_ns - now_ns
            late_ns += next_ns
            next_ns *= 2
        return late_ns

    def has_ended(self, process: "Process") -> None:
        """Tell all connected processes that a process has ended, as its kernel would."""
        for link in (*process.links.outgoing(), *process.links.incoming()):
            link.has_lost(process)

    def reset(self, node: NodeId) -> dict[NodeId, int]:
        """Break all links of a node at both ends; return how many, by peer."""
        process = self.processes.get(node)
        if process is None:
            return {}
        died: dict[NodeId, int] = {}
        for link in (*process.links.outgoing(), *process.links.incoming()):
            if not link.is_broken:
                peer = link.target.name if link.source is process else link.source.name
                died[peer] = died.get(peer, 0) + 1
                link.end_at(link.source)
                link.end_at(link.target)
        return died


def _count(counts: Counts, sender: NodeId, target: NodeId) -> None:
    by_sender = counts.setdefault(target, {})
    by_sender[sender] = by_sender.get(sender, 0) + 1

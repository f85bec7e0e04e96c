"""The network as raftkv sees it, which gives up a connection after `STALL_NS`.

`link` decides what lost packets do to a connection, and `links` which nodes are connected. Messages
are passed as objects, without encoding. Clients do not use this network.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from labrys.control.errors import MachineError
from labrys.control.nemesis.network.net import Mute
from labrys.control.sim.network import BaseNetwork
from labrys.control.sim.simulator import MS_NS, World
from labrys.control.sim.slow_link import HEADERS_BYTES
from labrys.node.peers import STALL_MS
from labrys.node.raft.messages import NodeId

if TYPE_CHECKING:
    from labrys.control.sim.raftkv.process import Process

STALL_NS: Final = STALL_MS * MS_NS
RESEND_NS: Final = (200 * MS_NS, 600 * MS_NS)
"""When TCP retransmits a packet; a third retransmission would come after `STALL_NS`."""


class Network(BaseNetwork):
    """The links between the processes of raftkv."""

    def __init__(self, world: World, nodes: Mapping[str, str]) -> None:
        """`nodes` are the node names by host."""
        super().__init__(world, nodes)
        self.processes: dict[NodeId, Process] = {}
        """The processes that accept connections from peers."""

    def prepare(self, kind: str) -> dict[str, str]:
        if kind == Mute.kind:
            raise MachineError(
                "the `answers` fault is not available for the simulated raftkv, because its "
                "clients do not use the network"
            )
        return super().prepare(kind)

    def resent_ns(self, sender: NodeId, target: NodeId) -> int:
        """Return the additional latency because of lost packets and their retransmission."""
        if target not in self.loss:
            return 0
        late_ns, next_ns = 0, RESEND_NS[0]
        while late_ns <= STALL_NS and self.loses_packet(sender, target):
            late_ns += next_ns
            next_ns *= 2
        return late_ns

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

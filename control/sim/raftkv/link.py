"""A link: a connection that one simulated node opened to another.

Messages arrive in order, or the link breaks: a cut or a lost packet causes silence, then late
arrival, or a broken link if nothing was acknowledged for `STALL_NS`. `labrys.node.peers` does the
same with its sockets (its constants are used).
"""

from functools import partial
from typing import TYPE_CHECKING

from labrys.control.sim.raftkv.network import RESEND_NS, STALL_NS, Network
from labrys.node.raft.messages import Message, encode_message

if TYPE_CHECKING:
    from labrys.control.sim.raftkv.process import Process


class Link:
    """A connection from one process to another, from the first attempt to its end."""

    def __init__(self, network: Network, source: "Process", target: "Process") -> None:
        self.source, self.target = source, target
        self._network = network
        self._world = network.world
        self._ends = source.name, target.name
        self._back = target.name, source.name
        self._last_ns = 0
        """When the newest packet arrives: no later one overtakes it."""
        self.unsent: list[Message] = []
        self._stalled_since: int | None = None
        self._is_choked = False
        """Whether a message was lost so often that the link will break."""
        self.is_broken = False

    def send(self, message: Message) -> None:
        """Deliver a message after all earlier ones."""
        world, network = self._world, self._network
        if world.tracer is not None:
            world.tracer.sent(self, *self._ends, encode_message(message))
        due_ns = world.now_ns + network.latency_ns(*self._ends)
        if network.loss or network.lines:
            late_ns = network.resent_ns(*self._ends)
            late_ns += network.queued_ns(self.target.name, len(encode_message(message)))
            if late_ns > STALL_NS and not self._is_choked:
                self._is_choked = True
                world.call_at(world.now_ns + STALL_NS, self._break)
            due_ns += late_ns
        if self._is_choked:
            self._trace_drop()
            return  # No later message overtakes one that does not arrive.
        if due_ns < self._last_ns:
            due_ns = self._last_ns
        self._last_ns = due_ns
        world.call_at(due_ns, self._arrive, message)

    def has_lost(self, process: "Process") -> None:
        """Handle the end of one process: its kernel tells the other side, if packets get
        through."""
        other = self.target if process is self.source else self.source
        if not self.is_broken and not self._network.drops(process.name, other.name):
            due_ns = self._world.now_ns + self._network.latency_ns(process.name, other.name)
            if process is self.source:
                due_ns = max(due_ns, self._last_ns)  # Messages that it had sent still arrive.
            self._world.call_at(due_ns, self.end_at, other)

    def end_at(self, process: "Process") -> None:
        """Tell one end that the link is broken."""
        self.is_broken = True
        if process is self.source:
            process.deliver(process.links.lose, self)
        else:
            process.deliver(process.links.forget, self)

    def _arrive(self, message: Message) -> None:
        network = self._network
        if self.is_broken:
            self._trace_arrival("the connection was closed")
            return
        if self.unsent:
            self.unsent.append(message)
            self._trace_drop()
        elif (network.grudge or network.flapped) and network.drops(*self._ends):
            self.unsent.append(message)
            self._trace_drop()
            self._stall()
        else:
            self._hand_over(message)

    def _hand_over(self, message: Message) -> None:
        target, network = self.target, self._network
        if not target.is_alive:
            self._trace_arrival("the connection was closed")
            self.has_lost(target)
            return
        self._trace_arrival()
        target.deliver(target.links.hear, self, message)
        if (network.grudge or network.flapped) and network.drops(*self._back):
            self._stall()  # It arrived, but the acknowledgement did not.

    def _trace_arrival(self, refusal: str = "") -> None:
        if self._world.tracer is not None:
            self._world.tracer.arrived(self, refusal=refusal)

    def _trace_drop(self) -> None:
        if self._world.tracer is not None:
            self._world.tracer.dropped(self)

    def _stall(self) -> None:
        if self._stalled_since is None:
            now_ns = self._world.now_ns
            self._stalled_since = now_ns
            for later_ns in RESEND_NS:
                self._network.retry(*self._ends, now_ns + later_ns, partial(self._resend, now_ns))
            self._world.call_at(now_ns + STALL_NS, self._give_up, now_ns)

    def _resend(self, since_ns: int) -> None:
        if self.is_broken or self._stalled_since != since_ns:
            return
        if self._network.drops(*self._ends):
            return
        unsent, self.unsent = self.unsent, []
        if not self._network.drops(*self._back):
            self._stalled_since = None
        for message in unsent:
            self._hand_over(message)

    def _give_up(self, since_ns: int) -> None:
        if self._stalled_since == since_ns:
            self._break()

    def _break(self) -> None:
        if not self.is_broken:
            self.end_at(self.source)

"""The simulated network for connections made of bytes.

Latencies and faults are those of `labrys.control.sim.network`. Clients are outside of all faults,
as they are in other environments.
"""

from collections import deque
from collections.abc import Callable, Mapping
from errno import ECONNABORTED, ECONNRESET, ETIMEDOUT
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from labrys.control.sim.network import BaseNetwork
from labrys.control.sim.simulator import MS_NS, SECOND_NS, Timer
from labrys.control.sim.slow_link import HEADERS_BYTES

if TYPE_CHECKING:
    from labrys.control.sim.kernel.sockets import Sockets

CLIENTS: Final = "clients"
"""The name of the machine on which all clients run."""
LOOPBACK_NS: Final = 20_000
"""The latency between processes of one machine."""
RESEND_NS: Final = (200 * MS_NS, SECOND_NS)
"""When TCP retransmits first, and the maximum for the time until the next try, which doubles. A
node in a network namespace has the same maximum."""
SYN_TRIES_MAX: Final = 7
"""After so many tries, a second apart, a connection cannot be made."""
TRIES_MAX: Final = 60
"""After so many transmissions a connection breaks."""
_SEGMENT_BYTES: Final = 1448
"""How much data fits into a packet."""


class Host(Protocol):
    """A machine on the network."""

    name: str
    host: str
    """Its address."""

    @property
    def sockets(self) -> "Sockets | None":
        """Those of its process; None while there is none."""


class OwnNetwork(BaseNetwork):
    """The network between machines with programs of the user."""

    by_host: Mapping[str, Host]

    def drops(self, sender: str, target: str) -> bool:
        """See `BaseNetwork`."""
        return _are_peers(sender, target) and super().drops(sender, target)

    def is_lost(self, sender: str, target: str) -> bool:
        """Whether a packet is lost or dropped."""
        return _are_peers(sender, target) and (
            super().drops(sender, target) or self.loses_packet(sender, target)
        )

    def is_congested(self, sender: str, target: str) -> bool:
        """Whether a slow link on this way has no room for a packet now."""
        line = self.lines.get(target)
        return line is not None and _are_peers(sender, target) and line.drops(self.world.now_ns)

    def arrival_ns(self, sender: str, target: str, size_bytes: int = 0) -> int:
        """Return when a packet arrives that is sent now, unless it is lost or meets congestion."""
        leaves_ns = self.world.now_ns
        if sender == target:
            return leaves_ns + LOOPBACK_NS
        if CLIENTS in (sender, target):  # the latency of an undisturbed link
            return leaves_ns + self.latency_ns(sender, CLIENTS)
        if target in self.lines:
            leaves_ns = self.lines[target].take(leaves_ns, size_bytes + HEADERS_BYTES) or leaves_ns
        return leaves_ns + self.latency_ns(sender, target)

    def reset(self, node: str) -> dict[str, int]:
        """See `BaseNetwork`."""
        machine = next(each for each in self.by_host.values() if each.name == node)
        died: dict[str, int] = {}
        for connection in machine.sockets.connections.values() if machine.sockets else ():
            peers = {sockets.name for sockets, _ in connection.ends} - {node, CLIENTS}
            if peers and not connection.is_broken:
                peer = peers.pop()
                died[peer] = died.get(peer, 0) + 1
                connection.break_off(ECONNRESET, aborted_at=node)
        return died


def _are_peers(sender: str, target: str) -> bool:
    """Whether faults act between the two."""
    return sender != target and CLIENTS not in (sender, target)


class Direction:
    """One direction of a connection: everything arrives, in order, or the connection breaks.

    It needs the way back too: if no acknowledgement has come by the first retransmission, nothing
    new is delivered until one does.
    """

    def __init__(
        self,
        network: OwnNetwork,
        sender: str,
        target: str,
        arrive: Callable[..., None],
        give_up: Callable[[], None],
    ) -> None:
        self._network = network
        self._ends = sender, target
        self._back = target, sender
        self._arrive = arrive
        self._give_up = give_up
        self._last_ns = 0
        self._unsent: deque[tuple[Any, ...]] = deque()
        """What waits for room on a slow link."""
        self._dropped: list[tuple[Any, ...]] = []
        """What waits for a retransmission to succeed."""
        self._tries = 0
        """How many retransmissions in a row have failed."""
        self._timer: Timer | None = None
        """Of the next retransmission; None while everything is acknowledged."""

    def send(self, *what: Any) -> None:
        """Send something. Data that has to wait shares a packet with the data before it."""
        if self._unsent and what[0] == self._unsent[-1][0] == "received":
            data = self._unsent[-1][1] + what[1]
            if len(data) <= _SEGMENT_BYTES:
                self._unsent[-1] = "received", data
                return
        self._unsent.append(what)
        if len(self._unsent) == 1:
            self._transmit()

    def _transmit(self) -> None:
        network, world = self._network, self._network.world
        while self._unsent:
            if network.lines and network.is_congested(*self._ends):
                world.call_at(world.now_ns + RESEND_NS[0], self._transmit)
                return
            what = self._unsent.popleft()
            due_ns = network.arrival_ns(*self._ends, sum(map(len, what[1:])))
            self._last_ns = max(self._last_ns, due_ns)
            world.call_at(self._last_ns, self._come, what)

    def _come(self, what: tuple[Any, ...]) -> None:
        if self._dropped or self._tries or self._network.is_lost(*self._ends):
            self._dropped.append(what)
        else:
            self._arrive(*what)
            if not self._network.is_lost(*self._back):
                self._acknowledge()
                return
        if self._timer is None:
            self._try_later()

    def _acknowledge(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer, self._tries = None, 0

    def _try_later(self) -> None:
        world, (first_ns, most_ns) = self._network.world, RESEND_NS
        wait_ns = min(first_ns << self._tries, most_ns)
        self._timer = world.timer(world.now_ns + wait_ns, self._resend)

    def _resend(self) -> None:
        if self._network.is_lost(*self._ends) or self._network.is_lost(*self._back):
            self._tries += 1
            if self._tries < TRIES_MAX:
                self._try_later()
            else:
                self._give_up()
            return
        self._acknowledge()
        dropped, self._dropped = self._dropped, []
        for what in dropped:
            self._arrive(*what)


End = tuple["Sockets", int]
"""The sockets of a guest, and its socket id for the connection."""


class Connection:
    """A TCP connection."""

    def __init__(self, network: OwnNetwork, near: End, far: End) -> None:
        self.ends = near, far
        self.is_broken = False
        self._directions = {
            sender: Direction(
                network,
                sender[0].name,
                target[0].name,
                partial(self._arrive, sender, target),
                partial(self.break_off, ETIMEDOUT),
            )
            for sender, target in ((near, far), (far, near))
        }

    def send(self, sender: End, *what: Any) -> None:
        """Send `("received", data)` or `("ended",)` to the other end."""
        self._directions[sender].send(*what)

    def break_off(self, error: int, *, aborted_at: str | None = None) -> None:
        """Let both ends fail; a machine that aborted the connection itself is told so."""
        self.is_broken = True
        for sockets, link in self.ends:
            sockets.add_event("broken", link, ECONNABORTED if sockets.name == aborted_at else error)

    def _arrive(self, sender: End, target: End, word: str, *data: bytes) -> None:
        if self.is_broken:
            return
        sockets, link = target
        if link in sockets.connections:
            sockets.add_event(word, link, *data)
        elif data:  # nobody is there any more
            self.is_broken = True
            sender[0].add_event("broken", sender[1], ECONNRESET)

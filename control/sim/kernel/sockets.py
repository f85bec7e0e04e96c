"""The sockets of one simulated program, whatever runs it.

A guest names its sockets by odd numbers, here called links; those that it accepts get even ones.
"""

from errno import ECONNREFUSED, ETIMEDOUT
from typing import Any, Final, Protocol

from labrys.control.sim.kernel._bound import Bound, is_loopback
from labrys.control.sim.kernel._timeouts import Timeouts
from labrys.control.sim.kernel.tcp import SYN_TRIES_MAX, Connection, Host, OwnNetwork
from labrys.control.sim.simulator import SECOND_NS

_LOOPBACK: Final = "127.0.0.1"
_EVERYWHERE: Final = "0.0.0.0"


class Guest(Protocol):
    """A running program."""

    name: str
    is_alive: bool

    def add_event(self, *event: Any) -> None:
        """Tell it `connected`, `accepted`, `received`, `room`, `ended` or `broken`."""


class Sockets:
    """What the kernel does for the sockets of a guest."""

    def __init__(self, guest: Guest, machine: Host, network: OwnNetwork) -> None:
        self.name = guest.name
        self.add_event = guest.add_event
        self.connections: dict[int, Connection] = {}
        """Open TCP connections, by link."""
        self._listeners = Bound()
        self._takers = Bound()
        self._guest = guest
        self._machine = machine
        self._network = network
        self._world = network.world
        self._accepted = 0
        self._connecting: set[int] = set()
        """The links that wait for a handshake, and were not closed."""

    @property
    def listeners(self) -> dict[int, int]:
        """By port: a link that accepts connections."""
        return self._listeners.firsts()

    @property
    def takers(self) -> dict[int, int]:
        """By port: a link that takes datagrams."""
        return self._takers.firsts()

    def listen(self, link: int, port: int, host: str = _EVERYWHERE) -> None:
        """Accept connections on a port of this address."""
        self._listeners.add(link, port, host)

    def take(self, link: int, port: int, host: str = _EVERYWHERE) -> None:
        """Take datagrams on a port of this address."""
        self._takers.add(link, port, host)

    def send_datagram(
        self, from_port: int, host: str, port: int, data: bytes, link: int | None = None
    ) -> None:
        """Send a datagram, which may get lost; `link` is told by `broken` if nobody takes it."""
        target = self._target(host)
        if target is None or not self._passes(self.name, target.name):
            return

        def arrive() -> None:
            is_taken = _take_datagram(
                target, port, data, (self._address_for(host), from_port), host
            )
            if not is_taken and link is not None and self._passes(target.name, self.name):
                due_ns = self._network.arrival_ns(target.name, self.name)
                self._world.call_at(due_ns, self.add_event, "broken", link, ECONNREFUSED)

        self._world.call_at(self._network.arrival_ns(self.name, target.name, len(data)), arrive)

    def connect(self, link: int, host: str, port: int, from_port: int, tries: int = 1) -> None:
        """Begin to connect; the event `connected` has the outcome."""
        if tries == 1:
            self._connecting.add(link)
        if not self._is_connecting(link):
            return
        target = self._target(host)
        if target and self._passes(self.name, target.name) and self._passes(target.name, self.name):
            due_ns = self._network.arrival_ns(self.name, target.name)
            self._world.call_at(due_ns, self._meet, target, link, host, port, from_port)
        elif tries < SYN_TRIES_MAX:
            due_ns = self._world.now_ns + SECOND_NS
            self._world.call_at(due_ns, self.connect, link, host, port, from_port, tries + 1)
        else:
            self.add_event("connected", link, ETIMEDOUT)

    def send(self, link: int, data: bytes) -> None:
        """Send bytes on a connection; more than a packet may arrive in parts."""
        if link in self.connections:
            self.connections[link]._send_data((self, link), data)

    def consumed(self, link: int, size_bytes: int) -> None:
        """Tell the other end, by the event `room`, that the program has read so many bytes."""
        if link in self.connections:
            self.connections[link]._consume((self, link), size_bytes)

    def set_timeouts(
        self, link: int, idle_ns: int, interval_ns: int, probes: int, user_timeout_ns: int
    ) -> None:
        """Set keep-alive and TCP_USER_TIMEOUT of an open connection; see `Timeouts`."""
        if link in self.connections:
            timeouts = Timeouts(idle_ns, interval_ns, probes, user_timeout_ns)
            self.connections[link]._set_timeouts((self, link), timeouts)

    def end(self, link: int) -> None:
        """Tell the other end that no more bytes come."""
        if link in self.connections:
            self.connections[link].send((self, link), "ended")

    def close(self, link: int) -> None:
        """Close a socket of any kind."""
        self._listeners.remove(link)
        self._takers.remove(link)
        self._connecting.discard(link)
        if link in self.connections:
            self.connections[link]._leave((self, link), "ended")

    def reset(self, link: int) -> None:
        """Close a connection so that the other end gets ECONNRESET."""
        if link in self.connections:
            self.connections[link]._leave((self, link), "reset")

    def abandon(self, *, has_power: bool) -> None:
        """Drop the connections of a dead guest. Without power the other ends are not told."""
        for link, connection in list(self.connections.items()):
            connection._leave((self, link), "ended" if has_power else None)

    def _passes(self, sender: str, target: str) -> bool:
        network = self._network
        return not (network.is_lost(sender, target) or network.is_congested(sender, target))

    def _is_connecting(self, link: int) -> bool:
        return self._guest.is_alive and link in self._connecting

    def _meet(self, target: Host, link: int, host: str, port: int, from_port: int) -> None:
        """Answer the first packet of a handshake."""
        due_ns, other = self._network.arrival_ns(target.name, self.name), target.sockets
        is_open = other is not None and other._listeners.find(host, port, from_port) is not None
        listening = other if is_open else None
        self._world.call_at(due_ns, self._complete, listening, link, host, port, from_port)

    def _complete(
        self, other: "Sockets | None", link: int, host: str, port: int, from_port: int
    ) -> None:
        """End a handshake. Only now can the listener accept, so it sees no caller that gave up."""
        if not self._is_connecting(link):
            return
        self._connecting.discard(link)
        listener = None if other is None else other._listeners.find(host, port, from_port)
        if other is None or not other._guest.is_alive or listener is None:
            self.add_event("connected", link, ECONNREFUSED)
            return
        other._accepted += 2
        connection = Connection(self._network, (self, link), (other, other._accepted))
        self.connections[link] = other.connections[other._accepted] = connection
        self.add_event("connected", link, 0)
        peer = self._address_for(host), from_port
        other.add_event("accepted", listener, other._accepted, host, peer)

    def _target(self, host: str) -> Host | None:
        return self._machine if is_loopback(host) else self._network.by_host.get(host)

    def _address_for(self, host: str) -> str:
        """Return its own address, as `host` sees it."""
        if not is_loopback(host):
            return self._machine.host
        return host if ":" in host else _LOOPBACK


def _take_datagram(
    machine: Host, port: int, data: bytes, sender: tuple[str, int], host: str | None = None
) -> bool:
    """Return whether a socket takes it at this address of the machine."""
    sockets = machine.sockets
    link = None if sockets is None else sockets._takers.find(host or machine.host, port, sender[1])
    if sockets is not None and link is not None:
        sockets.add_event("received", link, (data, sender))
    return link is not None

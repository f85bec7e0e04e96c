"""The sockets of one simulated program, whatever runs it.

A guest names its sockets by odd numbers, here called links; those that it accepts get even ones.
"""

from errno import ECONNREFUSED, ETIMEDOUT
from typing import Any, Final, Protocol

from labrys.control.sim.kernel.tcp import SYN_TRIES_MAX, Connection, Host, OwnNetwork
from labrys.control.sim.simulator import SECOND_NS

_LOOPBACK: Final = "127.0.0.1"


class Guest(Protocol):
    """A running program."""

    name: str
    is_alive: bool

    def add_event(self, *event: Any) -> None:
        """Let it know of something: `connected`, `accepted`, `received`, `ended` or `broken`."""


class Sockets:
    """What the kernel does for the sockets of a guest."""

    def __init__(self, guest: Guest, machine: Host, network: OwnNetwork) -> None:
        self.name = guest.name
        self.add_event = guest.add_event
        self.connections: dict[int, Connection] = {}
        """Open TCP connections, by link."""
        self.listeners: dict[int, int] = {}
        """By port: the link that accepts connections."""
        self.takers: dict[int, int] = {}
        """By port: the link that takes datagrams."""
        self._guest = guest
        self._machine = machine
        self._network = network
        self._world = network.world
        self._accepted = 0
        self._connecting: set[int] = set()
        """The links that wait for a handshake, and were not closed."""

    def listen(self, link: int, port: int) -> None:
        """Accept connections on a port."""
        self.listeners[port] = link

    def take(self, link: int, port: int) -> None:
        """Take datagrams on a port."""
        self.takers[port] = link

    def send_datagram(self, from_port: int, host: str, port: int, data: bytes) -> None:
        """Send a datagram, which may get lost."""
        target = self._target(host)
        if target is not None and self._passes(self.name, target.name):
            due_ns = self._network.arrival_ns(self.name, target.name, len(data))
            sender = self._address_for(host), from_port
            self._world.call_at(due_ns, _take_datagram, target, port, data, sender)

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
        """Send bytes on a connection."""
        if link in self.connections:
            self.connections[link].send((self, link), "received", data)

    def end(self, link: int) -> None:
        """Tell the other end that no more bytes come."""
        if link in self.connections:
            self.connections[link].send((self, link), "ended")

    def close(self, link: int) -> None:
        """Close a socket of any kind."""
        for ports in (self.listeners, self.takers):
            for port in [port for port, number in ports.items() if number == link]:
                del ports[port]
        self._connecting.discard(link)
        self.end(link)
        self.connections.pop(link, None)

    def abandon(self, *, has_power: bool) -> None:
        """Drop the connections of a dead guest. Without power the other ends are not told."""
        if has_power:
            for link in self.connections:
                self.end(link)
        self.connections.clear()

    def _passes(self, sender: str, target: str) -> bool:
        network = self._network
        return not (network.is_lost(sender, target) or network.is_congested(sender, target))

    def _is_connecting(self, link: int) -> bool:
        return self._guest.is_alive and link in self._connecting

    def _meet(self, target: Host, link: int, host: str, port: int, from_port: int) -> None:
        """Answer the first packet of a handshake."""
        due_ns, other = self._network.arrival_ns(target.name, self.name), target.sockets
        listening = other if other is not None and port in other.listeners else None
        self._world.call_at(due_ns, self._complete, listening, link, host, port, from_port)

    def _complete(
        self, other: "Sockets | None", link: int, host: str, port: int, from_port: int
    ) -> None:
        """End a handshake. Only now can the listener accept, so it sees no caller that gave up."""
        if not self._is_connecting(link):
            return
        self._connecting.discard(link)
        if other is None or not other._guest.is_alive or port not in other.listeners:
            self.add_event("connected", link, ECONNREFUSED)
            return
        other._accepted += 2
        connection = Connection(self._network, (self, link), (other, other._accepted))
        self.connections[link] = other.connections[other._accepted] = connection
        self.add_event("connected", link, 0)
        peer = self._address_for(host), from_port
        other.add_event("accepted", other.listeners[port], other._accepted, host, peer)

    def _target(self, host: str) -> Host | None:
        return self._machine if host == _LOOPBACK else self._network.by_host.get(host)

    def _address_for(self, host: str) -> str:
        """Return its own address, as `host` sees it."""
        return _LOOPBACK if host == _LOOPBACK else self._machine.host


def _take_datagram(machine: Host, port: int, data: bytes, sender: tuple[str, int]) -> None:
    sockets = machine.sockets
    if sockets is not None and port in sockets.takers:
        sockets.add_event("received", sockets.takers[port], (data, sender))

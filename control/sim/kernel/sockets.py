"""The sockets of one simulated program, whatever runs it.

A guest names its sockets by odd numbers, here called links; those that it accepts get even ones.
"""

from collections import Counter
from dataclasses import dataclass
from errno import EADDRINUSE, ECONNREFUSED, EHOSTUNREACH, ETIMEDOUT
from functools import partial
from typing import Any, Final, Protocol

from labrys.control.sim.kernel.bound import Bound, is_loopback
from labrys.control.sim.kernel.held_ports import HeldPort
from labrys.control.sim.kernel.tcp import ARP_TRIES_MAX, SYN_TRIES_MAX, Connection, Host, OwnNetwork
from labrys.control.sim.kernel.timeouts import Timeouts
from labrys.control.sim.simulator import SECOND_NS

_LOOPBACK: Final = "127.0.0.1"
_EVERYWHERE: Final = "0.0.0.0"
_BACKLOG_MAX: Final = 4096
"""`net.core.somaxconn`."""


class Guest(Protocol):
    """A running program."""

    name: str
    is_alive: bool

    def add_event(self, *event: Any) -> None:
        """Tell it `connected`, `accepted`, `received`, `room`, `ended` or `broken`."""


@dataclass(slots=True)
class _Listener:
    backlog: int
    reuse: int
    """See `HeldPort`."""
    waiting: int = 0
    """How many connections the program has not yet accepted."""


class Sockets:
    """What the kernel does for the sockets of a guest."""

    def __init__(self, guest: Guest, machine: Host, network: OwnNetwork) -> None:
        self.name = guest.name
        if machine.host in network.sharing:
            machine = network.by_host[machine.host]
            self.name = machine.name
        self.add_event = guest.add_event
        self.connections: dict[int, Connection] = {}
        """Open TCP connections, by link."""
        self.bound_ports = Bound()
        self._listening: dict[int, _Listener] = {}
        self._takers = Bound()
        self._guest = guest
        self.machine = machine
        self._network = network
        self._world = network.world
        self._accepted = 0
        self._connecting: dict[int, tuple[str, int]] = {}
        """The links that wait for a handshake, and were not closed, with host and port."""

    @property
    def listeners(self) -> dict[int, int]:
        """By port: a link that accepts connections."""
        return self.bound_ports.firsts()

    @property
    def takers(self) -> dict[int, int]:
        """By port: a link that takes datagrams."""
        return self._takers.firsts()

    def bind(self, thread: int, port: int, host: str, reuse: int) -> None:
        """Tell a thread, by the event `operated`, whether a connection keeps it from a port."""
        held = self._network.time_waits[self.name].ports(self._world.now_ns)
        accepted = (each for link, each in self.connections.items() if not link % 2)
        held += [each.port for each in accepted if not each.is_broken]
        is_taken = any(each.excludes(host, port, reuse) for each in held)
        self.add_event("operated", thread, -EADDRINUSE if is_taken else 0)

    def keep_port(self, port: int, host: str, reuse: int) -> None:
        """Begin TIME_WAIT for a connection within the guest."""
        self._network.time_waits[self.name].add(HeldPort(host, port, reuse), self._world.now_ns)

    def listen(
        self,
        link: int,
        port: int,
        host: str = _EVERYWHERE,
        backlog: int = _BACKLOG_MAX,
        reuse: int = 0,
    ) -> None:
        """Accept connections on a port of this address; a second call changes the backlog."""
        self.bound_ports.add(link, port, host)
        listener = self._listening.setdefault(link, _Listener(backlog, reuse))
        listener.backlog = backlog if 0 <= backlog < _BACKLOG_MAX else _BACKLOG_MAX

    def accept(self, listener: int) -> None:
        """Note that the program has taken a connection out of the backlog."""
        self._listening[listener].waiting -= 1

    def take(self, link: int, port: int, host: str = _EVERYWHERE) -> None:
        """Take datagrams on a port of this address."""
        self._takers.add(link, port, host)

    def send_datagram(
        self, from_port: int, host: str, port: int, data: bytes, link: int | None = None
    ) -> None:
        """Send a datagram, which may get lost; `link` is told by `broken` if nobody takes it."""
        target, tracer = self._target(host), self._world.tracer
        if target is None:
            return
        if not self._passes(self.name, target.name):
            self._trace_loss(host, data)
            return

        def arrive() -> None:
            sender = self._address_for(host), from_port
            every = self._network.at_address_of(target)
            is_taken = any(_take_datagram(each, port, data, sender, host) for each in every)
            if tracer is not None:
                tracer.arrived(arrive, refusal="" if is_taken else f"no socket on port {port}")
            if not is_taken and link is not None and self._passes(target.name, self.name):
                due_ns = self._network.arrival_ns(target.name, self.name)
                self._world.call_at(due_ns, self.add_event, "broken", link, ECONNREFUSED)

        if tracer is not None:
            tracer.sent(arrive, self.name, target.name, data)
        self._world.call_at(self._network.arrival_ns(self.name, target.name, len(data)), arrive)

    def connect(self, link: int, host: str, port: int, from_port: int, tries: int = 1) -> None:
        """Begin to connect; the event `connected` has the outcome."""
        if tries == 1:
            self._connecting[link] = host, port
        if not self._is_connecting(link):
            return
        target = self._target(host)
        if target and self._network.is_gone(self.name, target):
            self._trace_loss(host, f"connect to port {port}", "no route to host")
            if tries > ARP_TRIES_MAX:
                self._find_no_route(link)
            else:
                self._connect_later(link, host, port, from_port, tries)
        elif target and self._is_rejected(target.name):
            self._trace_loss(host, f"connect to port {port}", "no route to host")
            due_ns = self._network.arrival_ns(self.name, target.name)
            self._world.call_at(due_ns, self._find_no_route, link)
        elif (
            target and self._passes(self.name, target.name) and self._passes(target.name, self.name)
        ):
            due_ns = self._network.arrival_ns(self.name, target.name)
            self._world.call_at(due_ns, self._meet, target, link, host, port, from_port, tries)
        else:
            self._trace_loss(host, f"connect to port {port}")
            self._connect_later(link, host, port, from_port, tries)

    def send(self, link: int, data: bytes) -> None:
        """Send bytes on a connection; more than a packet may arrive in parts."""
        if link in self.connections:
            self.connections[link].send_data((self, link), data)

    def consumed(self, link: int, size_bytes: int) -> None:
        """Tell the other end, by the event `room`, that the program has read so many bytes."""
        if link in self.connections:
            self.connections[link].consume((self, link), size_bytes)

    def set_timeouts(
        self, link: int, idle_ns: int, interval_ns: int, probes: int, user_timeout_ns: int
    ) -> None:
        """Set keep-alive and TCP_USER_TIMEOUT of an open connection; see `Timeouts`."""
        if link in self.connections:
            timeouts = Timeouts(idle_ns, interval_ns, probes, user_timeout_ns)
            self.connections[link].set_timeouts((self, link), timeouts)

    def set_buffers(self, link: int, send_bytes: int, receive_bytes: int) -> None:
        """Set SO_SNDBUF and SO_RCVBUF of an open connection; the peer's room changes by `room`."""
        if link in self.connections:
            self.connections[link].set_buffers((self, link), send_bytes, receive_bytes)

    def end(self, link: int) -> None:
        """Tell the other end that no more bytes come."""
        if link in self.connections:
            self.connections[link].end((self, link))

    def close(self, link: int) -> None:
        """Close a socket of any kind."""
        self.bound_ports.remove(link)
        self._listening.pop(link, None)
        self._takers.remove(link)
        self._connecting.pop(link, None)
        if link in self.connections:
            self.connections[link].leave((self, link), "ended")

    def reset(self, link: int) -> None:
        """Close a connection so that the other end gets ECONNRESET."""
        if link in self.connections:
            self.connections[link].leave((self, link), "reset")

    def abandon(self, *, has_power: bool) -> None:
        """Drop the connections of a dead guest. Without power the other ends are not told."""
        for link, connection in list(self.connections.items()):
            connection.leave((self, link), "ended" if has_power else None)
        if not has_power:
            self._network.time_waits.pop(self.name, None)

    def in_words(self) -> list[str]:
        """Return a line for each socket; equal ones are counted."""
        lines = []
        for link in (*self._listening, *self._connecting, *self.connections):
            if link in self.connections:
                state = self.connections[link].state((self, link))
            else:
                waiting = self._listening[link].waiting if link in self._listening else 0
                state = f"{waiting} not accepted" if waiting else ""
            lines.append(f"{self.name_of(link)}: {state}" if state else self.name_of(link))
        return [line if n == 1 else f"{line} ({n} times)" for line, n in Counter(lines).items()]

    def name_of(self, link: int) -> str:
        if link in self.connections:
            connection = self.connections[link]
            (caller, _), (called, _), port = *connection.ends, connection.port.port
            if link % 2:
                return f"connection to {called.name}:{port}"
            return f"connection from {caller.name} to port {port}"
        if link in self._connecting:
            host, port = self._connecting[link]
            target = self._target(host)
            return f"attempt to connect to {host if target is None else target.name}:{port}"
        for kind, bound in (("listener", self.bound_ports), ("datagram socket", self._takers)):
            for port, links in bound.by_port.items():
                if link in links:
                    return f"{kind} on port {port}"
        return "a socket"

    def _trace_loss(self, host: str, what: bytes | str, refusal: str = "") -> None:
        if self._world.tracer is not None and (target := self._target(host)) is not None:
            self._world.tracer.lost(self.name, target.name, what, refusal)

    def _passes(self, sender: str, target: str) -> bool:
        network = self._network
        return not (network.is_lost(sender, target) or network.is_congested(sender, target))

    def _is_rejected(self, target: str) -> bool:
        """Whether a partition rejects a packet to a machine; counts the packet if so."""
        return self._network.rejects(self.name, target) and self._network.drops(self.name, target)

    def _find_no_route(self, link: int) -> None:
        if self._is_connecting(link):
            del self._connecting[link]
            self.add_event("connected", link, EHOSTUNREACH)

    def _is_connecting(self, link: int) -> bool:
        return self._guest.is_alive and link in self._connecting

    def _connect_later(self, link: int, host: str, port: int, from_port: int, tries: int) -> None:
        """Handle a first packet that gets no answer."""
        if tries < SYN_TRIES_MAX:
            again = partial(self.connect, link, host, port, from_port, tries + 1)
            target = self._network.nodes.get(host, host)
            self._network.retry(self.name, target, self._world.now_ns + SECOND_NS, again)
        else:
            self.add_event("connected", link, ETIMEDOUT)

    def _meet(
        self, target: Host, link: int, host: str, port: int, from_port: int, tries: int
    ) -> None:
        """Answer the first packet of a handshake."""
        due_ns, listening = self._network.arrival_ns(target.name, self.name), None
        for machine in self._network.at_address_of(target):
            other = machine.sockets
            if other is not None and other.bound_ports.find(host, port, from_port) is not None:
                listening = other
        self._world.call_at(due_ns, self._complete, listening, link, host, port, from_port, tries)

    def _complete(
        self, other: "Sockets | None", link: int, host: str, port: int, from_port: int, tries: int
    ) -> None:
        """End a handshake. Only now can the listener accept, so it sees no caller that gave up."""
        if not self._is_connecting(link):
            return
        listener = None if other is None else other.bound_ports.find(host, port, from_port)
        if other is None or not other._guest.is_alive or listener is None:
            del self._connecting[link]
            self._trace_loss(host, f"connect to port {port}", "refused")
            self.add_event("connected", link, ECONNREFUSED)
            return
        queue = other._listening[listener]
        if queue.waiting > queue.backlog:  # Linux takes one more than it is told
            self._trace_loss(host, f"connect to port {port}", "the backlog is full")
            self._connect_later(link, host, port, from_port, tries)
            return
        del self._connecting[link]
        queue.waiting += 1
        other._accepted += 2
        held = HeldPort(host, port, queue.reuse)
        connection = Connection(self._network, (self, link), (other, other._accepted), held)
        self.connections[link] = other.connections[other._accepted] = connection
        self.add_event("connected", link, 0)
        peer = self._address_for(host), from_port
        other.add_event("accepted", listener, other._accepted, host, peer)
        for end in connection.ends:
            connection.resize_send_buffer(end)

    def _target(self, host: str) -> Host | None:
        target = self.machine if is_loopback(host) else self._network.by_host.get(host)
        return None if target and (self.name, target.name) in self._network.apart else target

    def _address_for(self, host: str) -> str:
        """Return its own address, as `host` sees it."""
        if not is_loopback(host):
            return self.machine.host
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

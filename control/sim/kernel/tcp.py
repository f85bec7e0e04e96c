"""The simulated network for connections made of bytes.

Latencies and faults are those of `labrys.control.sim.network`. Clients are outside of all faults
but lost answers and fragments.
"""

import math
import os
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from errno import ECONNABORTED, ECONNRESET, ETIMEDOUT
from functools import cached_property, partial
from itertools import pairwise
from random import Random
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final, Protocol

from labrys.control.base.transcript.traffic import Exchange
from labrys.control.nemesis.network.net import Counters, Cut, Drop, Fragment, Mute, Rule, Silence
from labrys.control.sim.kernel.cut_response import CutResponse
from labrys.control.sim.kernel.held_ports import HeldPort, TimeWait
from labrys.control.sim.kernel.programs.exchanges import Exchanges
from labrys.control.sim.kernel.timeouts import Timeouts
from labrys.control.sim.network import BaseNetwork
from labrys.control.sim.simulator import MS_NS, SECOND_NS, Timer
from labrys.control.sim.slow_link import HEADERS_BYTES
from labrys.control.store.files.trace import Kind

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
ARP_TRIES_MAX: Final = 3
"""After this many tries, a second apart, Linux finds no route to a neighbor that is gone."""
TRIES_MAX: Final = 60
"""After so many transmissions a connection breaks."""
_SILENT_NS: Final = 924 * SECOND_NS
"""How long Linux retransmits on a silent connection, with the default of `tcp_retries2`."""
_SEGMENT_BYTES: Final = 1448
"""How much data fits into a packet."""
_BURST_BYTES: Final = 45 * _SEGMENT_BYTES
"""How much arrives together at most; on one machine that is a single packet."""
_BUFFER_BYTES: Final = 128 << 10
"""The usual size of each buffer of a socket. A guest may send as much that is not yet read as its
send buffer and its peer's receive buffer hold together."""
_SMALLEST_BUFFER_BYTES: Final = 4608
"""The smallest send buffer on Linux. The fault `fragment` lets this much be unacknowledged."""
_PIECE_GAP_NS: Final = 200_000
"""The time between two pieces of a packet, in which the reader can take the first one."""
_EDGE_BYTES: Final = 8
"""Packets are often split this near to an end, where lengths and terminators are."""


class Host(Protocol):
    """A machine on the network."""

    name: str
    host: str
    """Its address."""

    @property
    def sockets(self) -> "Sockets | None":
        """Those of its process; None while there is none."""

    @property
    def has_interface(self) -> bool:
        """Whether it answers at its address, if only with a refusal."""


class OwnNetwork(BaseNetwork):
    """The network between machines with programs of the user."""

    by_host: Mapping[str, Host]
    outsiders: Set[str] = frozenset({CLIENTS})
    """The machines that are outside of all faults."""
    apart: Set[tuple[str, str]] = frozenset()
    """The pairs of machines that have no network in common."""
    sharing: Mapping[str, Sequence[Host]] = MappingProxyType({})
    """By address: the machines that share it."""

    last_arrival_ns = -1
    """When the last of the packets arrives that were sent so far."""

    def connect(self, machines: Sequence[Host]) -> None:
        """Put machines on the network. Of several with one address, the last gives its name."""
        self.by_host = {machine.host: machine for machine in machines}
        alike = {at: [each for each in machines if each.host == at] for at in self.by_host}
        self.sharing = {at: group for at, group in alike.items() if len(group) > 1}

    def at_address_of(self, machine: Host) -> Sequence[Host]:
        """Return a machine, and all others that have its address."""
        return self.sharing.get(machine.host, (machine,))

    def is_gone(self, sender: str, target: Host) -> bool:
        """Whether nothing is at an address. labrys's own clients know that without trying."""
        is_there = any(each.has_interface for each in self.at_address_of(target))
        return not is_there and sender != CLIENTS

    def can_reject(self) -> bool:
        """See `Rejecting`."""
        return True

    def rejects(self, sender: str, target: str) -> bool:
        """Whether a partition returns an error for a packet, and the sender does not drop that."""
        rejected = self._rejected
        hears_error = rejected.get(sender) or target not in self.grudge.get(sender, ())
        return sender in rejected.get(target, ()) and bool(hears_error)

    @cached_property
    def _rejected(self) -> dict[str, frozenset[str]]:
        """By node: the peers whose packets it rejects."""
        return {}

    def _are_peers(self, sender: str, target: str) -> bool:
        """Whether faults act between the two."""
        outsiders = self.outsiders
        return sender != target and sender not in outsiders and target not in outsiders

    @cached_property
    def _cuts(self) -> Random:
        """Decides in which parts data arrives."""
        return self.world.stream("network/cuts")

    @cached_property
    def exchanges(self) -> Exchanges:
        """The requests and responses at which faults can be aimed."""
        return Exchanges()

    @cached_property
    def time_waits(self) -> dict[str, TimeWait]:
        """By machine."""
        return defaultdict(TimeWait)

    @cached_property
    def _fragmenting(self) -> dict[str, Fragment]:
        """By node."""
        return {}

    @cached_property
    def _split_counts(self) -> Counter[str]:
        """By node."""
        return Counter()

    @cached_property
    def _silenced(self) -> "list[Connection]":
        return []

    @cached_property
    def _silenced_peers(self) -> dict[str, str]:
        """By node: the peer of the silent connection that `clear` has not reported yet."""
        return {}

    def impair(self, node: str, rule: Rule) -> None:
        super().impair(node, rule)
        if isinstance(rule, Fragment):
            self._fragmenting[node] = rule
            self._resize_send_buffers()
        elif isinstance(rule, Silence):
            self._silence(node, Random(rule.seed))
        elif isinstance(rule, Drop):
            self._rejected[node] = rule.rejected

    def clear(self, node: str, kind: str) -> Counters:
        if kind == Drop.kind:
            self._rejected.pop(node, None)
        if kind == Silence.kind and node in self._silenced_peers:
            return {"connections": {self._silenced_peers.pop(node): 1}}
        if kind != Fragment.kind or not self._fragmenting.pop(node, None):
            return super().clear(node, kind)
        self._resize_send_buffers()
        return {"packets": self._split_counts.pop(node, 0)}

    def _silence(self, node: str, rng: Random) -> None:
        """Silence one connection that is kept open between requests, and is idle now."""
        kept = [
            (connection, peer)
            for connection, peer in self._connections_of(node)
            if connection.responses and connection.is_answered and not connection._is_silent
            if all(map(connection._is_open, connection.ends))
        ]
        if kept:
            connection, self._silenced_peers[node] = rng.choice(kept)
            connection._silence()
            self._silenced.append(connection)

    def retransmits_for_ns(self) -> float:
        """Return how soon Linux will give up on a silent connection that a program still uses."""
        due = (at_ns for each in self._silenced for at_ns in each._default_timeouts_ns())
        return min(due, default=math.inf) - self.world.now_ns

    def _connections_of(self, node: str) -> "Iterator[tuple[Connection, str]]":
        """Yield each working connection between a node and a peer, with that peer."""
        machine = next(each for each in self.by_host.values() if each.name == node)
        for connection in machine.sockets.connections.values() if machine.sockets else ():
            peers = {sockets.name for sockets, _ in connection.ends} - {node, *self.outsiders}
            if peers and not connection.is_broken:
                yield connection, peers.pop()

    def _resize_send_buffers(self) -> None:
        for machine in self.by_host.values():
            for sockets in filter(None, (each.sockets for each in self.at_address_of(machine))):
                for link, connection in sockets.connections.items():
                    connection.resize_send_buffer((sockets, link))

    def _fragments(self, sender: str, target: str) -> bool:
        """Whether data travels in pieces on this way."""
        if (rule := self._fragmenting.get(sender)) is not None:
            return rule.to_clients or target != CLIENTS
        return target in self._fragmenting

    def _split(self, sender: str, target: str, data: bytes) -> list[bytes]:
        """Return the pieces of a packet: it is cut near its start, anywhere, or near its end."""
        rng, size = self._cuts, len(data)
        edge = rng.randint(1, _EDGE_BYTES)
        drawn = rng.sample([edge, rng.randrange(size), size - edge], rng.randint(1, 3))
        if cuts := sorted({cut for cut in drawn if 0 < cut < size}):
            self._split_counts.update(self._fragmenting.keys() & {sender, target})
        return [data[start:end] for start, end in pairwise([0, *cuts, size])]

    def drops(self, sender: str, target: str) -> bool:
        return self._are_peers(sender, target) and super().drops(sender, target)

    def is_lost(self, sender: str, target: str) -> bool:
        """Whether a packet is lost or dropped."""
        return self._are_peers(sender, target) and (
            super().drops(sender, target) or self.loses_packet(sender, target)
        )

    def _mutes(self, sender: str, target: str, port: int | None) -> bool:
        """Whether data from this port is dropped before it leaves; counts it if so."""
        rule = self._rule_for_responses(sender, target, port)
        if rule is None or isinstance(rule, Cut):
            return False
        self.mute_counts[sender] += 1
        return True

    def _rule_for_responses(self, sender: str, target: str, port: int | None) -> Mute | None:
        rule = self.muted.get(sender)
        if rule is None or rule.port != port:
            return None
        return rule if target in ((CLIENTS,) if rule.towards is None else rule.towards) else None

    def is_congested(self, sender: str, target: str) -> bool:
        """Whether a slow link on this way has no room for a packet now."""
        line = self.lines.get(target)
        return (
            line is not None and self._are_peers(sender, target) and line.drops(self.world.now_ns)
        )

    def arrival_ns(self, sender: str, target: str, size_bytes: int = 0) -> int:
        """Return when a packet arrives that is sent now, unless it is lost or meets congestion."""
        due_ns = self._arrival_ns(sender, target, size_bytes)
        self.last_arrival_ns = max(self.last_arrival_ns, due_ns)
        return due_ns

    def _arrival_ns(self, sender: str, target: str, size_bytes: int) -> int:
        leaves_ns = self.world.now_ns
        if sender == target:
            return leaves_ns + LOOPBACK_NS
        if not self._are_peers(sender, target):  # the latency of an undisturbed link
            return leaves_ns + self.latency_ns(sender, CLIENTS)
        if target in self.lines:
            leaves_ns = self.lines[target].take(leaves_ns, size_bytes + HEADERS_BYTES) or leaves_ns
        return leaves_ns + self.latency_ns(sender, target)

    def reset(self, node: str) -> dict[str, int]:
        died: dict[str, int] = {}
        for connection, peer in self._connections_of(node):
            died[peer] = died.get(peer, 0) + 1
            connection.break_off(ECONNRESET, aborted_at=node)
        return died


class Direction:
    """One direction of a connection: everything arrives, in order, or the connection breaks.

    It needs the way back too: if no acknowledgement has come by the first retransmission, nothing
    new is delivered until one does.
    """

    _is_detained = False
    _is_silent = False

    def __init__(
        self,
        network: OwnNetwork,
        sender: str,
        target: str,
        arrive: Callable[..., None],
        give_up: Callable[[], None],
        _port: int | None = None,
    ) -> None:
        """`_port` is that of the sender, if it has accepted the connection."""
        self._network = network
        self._port = _port
        self._ends = sender, target
        self._back = target, sender
        self._arrive = arrive
        self._give_up = give_up
        self._last_ns = 0
        self._unsent: deque[tuple[Any, ...]] = deque()
        """What waits for room on a slow link, or for the end of lost answers."""
        self._muted_tries = 0
        """How often in a row the first of it was dropped as an answer."""
        self._muted_ns = 0
        """Since when."""
        self._dropped: list[tuple[Any, ...]] = []
        """What waits for a retransmission to succeed."""
        self._tries = 0
        """How many retransmissions in a row have failed."""
        self._timer: Timer | None = None
        """Of the next retransmission; None while everything is acknowledged."""
        self._patience_ns = 0
        """How long something may stay without an acknowledgement; 0: for `TRIES_MAX`."""
        self._lost_ns = 0
        """Since when it is."""

    def send(self, *what: Any) -> None:
        """Send something. Data that has to wait shares a packet with the data before it."""
        if self._muted_tries and what[0] in ("room", "reset"):  # these need not wait for data
            if what[0] == "reset":
                self._forget_answers()
            self._depart(what)
            return
        if self._unsent and what[0] == self._unsent[-1][0] == "received":
            data = self._unsent[-1][1] + what[1]
            if len(data) <= _SEGMENT_BYTES:
                self._unsent[-1] = "received", data
                return
        self._unsent.append(what)
        if len(self._unsent) == 1:
            self._transmit()

    def detain(self) -> Callable[[], None]:
        """Hold back everything that is sent from now on; return the function that lets it go."""

        def release() -> None:
            self._is_detained = False
            self._transmit()

        self._is_detained = True
        return release

    def _transmit(self) -> None:
        network, world = self._network, self._network.world
        while self._unsent and not self._is_detained:
            if network.lines and network.is_congested(*self._ends):
                world.call_at(world.now_ns + RESEND_NS[0], self._transmit)
                return
            is_data = self._unsent[0][0] == "received"
            if network.muted and is_data and network._mutes(*self._ends, self._port):
                self._answer_later()
                return
            self._muted_tries = 0
            self._depart(self._unsent.popleft())

    def _depart(self, what: tuple[Any, ...]) -> None:
        size_bytes = len(what[1]) if what[0] == "received" else 0
        network = self._network
        self._last_ns = max(self._last_ns, network.arrival_ns(*self._ends, size_bytes))
        if size_bytes and network._fragmenting and network._fragments(*self._ends):
            *pieces, last = network._split(*self._ends, what[1])
            for piece in pieces:
                network.world.call_at(self._last_ns, self._come, ("received", piece))
                self._last_ns += _PIECE_GAP_NS
            what = "received", last
        network.world.call_at(self._last_ns, self._come, what)

    def _answer_later(self) -> None:
        """Try again to send data that was dropped as an answer, as often as any lost data."""
        world, tries = self._network.world, self._muted_tries
        if not tries:
            self._muted_ns = world.now_ns
        if world.tracer is not None:
            world.tracer.dropped(self)
        self._muted_tries += 1
        if self._has_patience(tries, self._muted_ns):
            world.call_at(world.now_ns + self._wait_ns(tries, self._muted_ns), self._transmit)
        else:
            self._forget_answers()
            self._give_up()

    def _forget_answers(self) -> None:
        if self._muted_tries:
            self._unsent.clear()
            self._muted_tries = 0

    def _silence(self) -> None:
        """Lose everything from now on."""
        was_waiting = self._timer is not None
        self._acknowledge()
        self._is_silent = True
        if was_waiting:
            self._give_up_in(self._patience_ns or _SILENT_NS)

    def _give_up_in(self, left_ns: int) -> None:
        world = self._network.world
        self._acknowledge()
        self._timer = world.timer(world.now_ns + max(left_ns, 0), self._give_up)

    def _drop(self, what: tuple[Any, ...]) -> None:
        self._dropped.append(what)
        if (tracer := self._network.world.tracer) is not None:
            tracer.dropped(self)

    def _come(self, what: tuple[Any, ...]) -> None:
        if self._is_silent:
            self._drop(what)
            if self._timer is None and what[0] != "room":  # Linux does not retransmit that.
                self._give_up_in(self._patience_ns or _SILENT_NS)
            return
        if self._dropped or self._tries or self._network.is_lost(*self._ends):
            self._drop(what)
        else:
            self._arrive(*what)
            if not self._network.is_lost(*self._back):
                self._acknowledge()
                return
        if self._timer is None:
            self._lost_ns = self._network.world.now_ns
            self._try_later()

    def _acknowledge(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer, self._tries = None, 0

    def _try_later(self) -> None:
        world, wait_ns = self._network.world, self._wait_ns(self._tries, self._lost_ns)
        self._timer = self._network.retry(*self._ends, world.now_ns + wait_ns, self._resend)

    def _wait_ns(self, tries: int, since_ns: int) -> int:
        first_ns, most_ns = RESEND_NS
        wait_ns = min(first_ns << tries, most_ns)
        if self._patience_ns:
            return min(wait_ns, max(0, since_ns + self._patience_ns - self._network.world.now_ns))
        return wait_ns

    def _has_patience(self, tries: int, since_ns: int) -> bool:
        waited_ns = self._network.world.now_ns - since_ns
        return waited_ns < self._patience_ns if self._patience_ns else tries < TRIES_MAX

    def _resend(self) -> None:
        if self._network.is_lost(*self._ends) or self._network.is_lost(*self._back):
            self._tries += 1
            if self._has_patience(self._tries, self._lost_ns):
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


class _Side:
    """What a connection knows of one of its ends."""

    def __init__(self, peer: End, outward: Direction, now_ns: int) -> None:
        self.peer = peer
        self.outward = outward
        self.timeouts = Timeouts()
        self.heard_ns = now_ns
        """When something last came from the peer."""
        self.unread_bytes = 0
        """What has come, less what its guest has told to be read."""
        self.send_bytes = self.receive_bytes = _BUFFER_BYTES
        self.withheld_bytes = 0
        """How much of its room to send the fault `fragment` has taken from its guest."""
        self.has_ended = False
        """Whether it has said that no more bytes come."""
        self.ends_second = False
        """Whether it has heard that of its peer before."""
        self.full_ns = 0
        """When that last filled the buffer."""
        self.probes = 0
        """How many in a row had no answer."""
        self.next_probe: Timer | None = None

    @property
    def has_unread(self) -> bool:
        """Whether that is certain: a guest tells what was read once it is half its buffer."""
        return self.unread_bytes >= self.receive_bytes // 2


class Connection:
    """A TCP connection."""

    open_request = b"", 0
    """The start of the last request that has no response yet, and when it was sent."""
    is_answered = True
    """Whether the caller has sent nothing since the last response, even within one machine."""
    responses = 0
    """How many requests were answered."""
    _has_request = False
    """Whether the server's next write begins a response."""
    _exchange: Exchange | None = None
    """The last request, if the caller is a client of the test."""
    _cut: CutResponse | None = None
    _is_silent = False

    def __init__(
        self, network: OwnNetwork, near: End, far: End, _port: HeldPort | None = None
    ) -> None:
        """`far` was accepted, at `_port`."""
        self.ends = near, far
        self.port = _port or HeldPort("", 0, 0)
        self.is_broken = False
        self._network = network
        self._world = network.world
        self.sides: dict[End, _Side] = {}
        for sender, target in ((near, far), (far, near)):
            arrive, give_up = partial(self._arrive, sender, target), partial(self._give_up, sender)
            port = self.port.port if sender is far else None
            outward = Direction(network, sender[0].name, target[0].name, arrive, give_up, port)
            self.sides[sender] = _Side(target, outward, self._world.now_ns)

    def send(self, sender: End, *what: Any) -> None:
        """Send `("received", data)`, `("room", size)`, `("ended",)` or `("reset",)`."""
        self.sides[sender].outward.send(*what)

    def break_off(self, error: int, *, aborted_at: str | None = None) -> None:
        """Let both ends fail; a machine that aborted the connection itself is told so."""
        self.is_broken = True
        for sockets, link in self.ends:
            sockets.add_event("broken", link, ECONNABORTED if sockets.name == aborted_at else error)

    def _silence(self) -> None:
        self._is_silent = True
        for side in self.sides.values():
            side.outward._silence()

    def _default_timeouts_ns(self) -> Iterator[int]:
        """Yield when Linux gives up at each open end that has no timeout of its own."""
        for end, side in self.sides.items():
            timer = side.outward._timer
            if self._is_open(end) and timer and timer.call and not side.outward._patience_ns:
                yield timer.at_ns

    # ---- for `Sockets` ------------------------------------------------------------------------

    def send_data(self, sender: End, data: bytes) -> None:
        """Send one write of a program, unless a fault cuts it."""
        is_first, self._has_request = self._has_request, sender == self.ends[0]
        if self._has_request or not self._network.muted:
            self._cut = None
        elif self._cuts_response(data, is_first=is_first):
            return
        self._send_packets(sender, data)

    def _cuts_response(self, data: bytes, *, is_first: bool) -> bool:
        """If a fault cuts this write of the server, send its beginning and end the connection."""
        network, (caller, server) = self._network, self.ends
        name = server[0].name
        rule = network._rule_for_responses(name, caller[0].name, self.port.port)
        if not isinstance(rule, Cut) or not self._is_open(server):
            self._cut = None
        elif is_first:
            rng = Random(f"{rule.seed}/{network.mute_counts[name]}")
            self._cut = CutResponse(data, rng, _SEGMENT_BYTES)
        if self._cut is None or (size_bytes := self._cut.cut_in(data)) is None:
            return False
        network.mute_counts[name] += 1
        if size_bytes:
            self._send_packets(server, data[:size_bytes])
        if (tracer := self._world.tracer) is not None:
            tracer.note(Kind.SOCKET, name, f"{server[0].name_of(server[1])}: the response was cut")
        self.send(server, "reset" if self._cut.is_reset else "ended")
        self.leave(server, None)
        server[0].add_event("broken", server[1], ECONNRESET)
        return True

    def _send_packets(self, sender: End, data: bytes) -> None:
        """Send bytes in parts, cut where packets end: a small write arrives whole, as on Linux."""
        if (tracer := self._world.tracer) is not None:
            side = self.sides[sender]
            tracer.sent(side.outward, sender[0].name, side.peer[0].name, data, is_stream=True)
        is_local = self.ends[0][0].name == self.ends[1][0].name
        if sender == self.ends[0] and sender[0].name == CLIENTS and not is_local:
            server = self.ends[1][0].machine.host, self.port.port
            self._exchange = self._world.traffic.sent(self._exchange, *server, data)
        packet = _BURST_BYTES if is_local else _SEGMENT_BYTES
        while len(data) > packet:
            most = min(len(data) + packet - 1, _BURST_BYTES) // packet
            size = packet * self._network._cuts.randint(1, most)
            self.send(sender, "received", data[:size])
            data = data[size:]
        if data:
            self.send(sender, "received", data)

    def consume(self, reader: End, size_bytes: int) -> None:
        side = self.sides[reader]
        side.unread_bytes -= size_bytes
        self.send(reader, "room", size_bytes + self._release_room(side.peer))

    def resize_send_buffer(self, sender: End) -> None:
        """Let the room of a guest follow the fault `fragment`."""
        if (size_bytes := self._release_room(sender)) and self._is_open(sender):
            sender[0].add_event("room", sender[1], size_bytes)

    def _release_room(self, sender: End) -> int:
        """Return by how much the room of a guest has to change, which may be negative.

        A guest counts on both buffers. With `fragment`, only the smallest send buffer is left to
        it, and it gets the rest back as its data arrives. As on Linux, that happens in large steps,
        because its writes would otherwise become ever smaller.
        """
        writer, withheld_bytes = self.sides[sender], 0
        if self._network._fragmenting and self._network._fragments(*writer.outward._ends):
            reader = self.sides[writer.peer]
            free_bytes = writer.send_bytes + reader.receive_bytes - reader.unread_bytes
            withheld_bytes = max(free_bytes - _SMALLEST_BUFFER_BYTES, 0)
        released_bytes = writer.withheld_bytes - withheld_bytes
        if withheld_bytes and 0 < released_bytes < _SMALLEST_BUFFER_BYTES // 2:
            return 0
        writer.withheld_bytes = withheld_bytes
        return released_bytes

    def set_buffers(self, end: End, send_bytes: int, receive_bytes: int) -> None:
        side = self.sides[end]
        if receive_bytes != side.receive_bytes:
            self.send(end, "room", receive_bytes - side.receive_bytes)
        side.send_bytes, side.receive_bytes = send_bytes, receive_bytes
        for each in self.ends:
            self.resize_send_buffer(each)

    def end(self, sender: End) -> None:
        self.sides[sender].has_ended = True
        self.send(sender, "ended")

    def leave(self, end: End, word: str | None) -> None:
        """Drop an end, with this last word to its peer.

        With much unread data it is a reset. The peer may wait for room, and would otherwise wait
        for ever; on Linux it keeps asking, and gets a reset even from a machine that has restarted.
        """
        del end[0].connections[end[1]]
        side = self.sides[end]
        if side.has_unread or word == "reset":
            self.send(end, "reset")
        elif word is not None:
            self.end(end)
            if end == self.ends[1] and not side.ends_second and not self.is_broken:
                self._network.time_waits[end[0].name].add(self.port, self._world.now_ns)

    def state(self, end: End) -> str:
        """Return what is amiss at an end, in words."""
        side = self.sides[end]
        stuck = (*side.outward._dropped, *side.outward._unsent)
        stuck_bytes = sum(len(what[1]) for what in stuck if what[0] == "received")
        states = {
            "broken": self.is_broken,
            "closed by the peer": side.ends_second,
            f"{stuck_bytes} bytes not delivered": stuck_bytes,
            "the peer does not read": self._is_full(end),
            f"up to {side.unread_bytes} bytes unread": side.has_unread,
        }
        return ", ".join(words for words, holds in states.items() if holds)

    def set_timeouts(self, end: End, timeouts: Timeouts) -> None:
        side = self.sides[end]
        side.timeouts, side.outward._patience_ns = timeouts, timeouts.user_timeout_ns
        self._plan_probe(end, timeouts.idle_ns)

    # ---- what happens to it -------------------------------------------------------------------

    def _is_open(self, end: End) -> bool:
        return not self.is_broken and end[1] in end[0].connections

    def _arrive(self, sender: End, target: End, word: str, *data: Any) -> None:
        if (
            self._exchange
            and word == "received"
            and target == self.ends[0]
            and self._is_open(target)
        ):
            self._world.traffic.received(self._exchange, data[0])
        if (tracer := self._world.tracer) is not None and word == "received":
            refusal = "" if self._is_open(target) else "the connection was closed"
            tracer.arrived(self.sides[sender].outward, len(data[0]), refusal=refusal)
        if not self._is_open(target):
            if word == "received":
                self._refuse(sender, target)
            if word in ("received", "reset") and target == self.ends[1]:
                self.port.until_ns = 0  # a reset, in either direction, frees it
            return
        if word == "reset":
            self._fail(target, ECONNRESET)
            return
        side, now_ns = self.sides[target], self._world.now_ns
        side.heard_ns, side.probes = now_ns, 0
        target[0].add_event(word, target[1], *data)
        if word == "received":
            side.unread_bytes += len(data[0])
            if self.sides[sender].withheld_bytes:
                self.resize_send_buffer(sender)
            patience_ns = self.sides[sender].timeouts.user_timeout_ns
            if patience_ns and self._is_full(sender):
                side.full_ns = now_ns
                self._world.call_at(now_ns + patience_ns, self._look_for_room, sender, now_ns)
        elif word == "ended" and not side.has_ended:
            side.ends_second = True

    def _is_full(self, sender: End) -> bool:
        writer = self.sides[sender]
        reader = self.sides[writer.peer]
        return reader.unread_bytes >= writer.send_bytes + reader.receive_bytes

    def _refuse(self, sender: End, target: End) -> None:
        """Answer data for an end that is gone, after what that end has sent, unless it is stuck."""
        if self.sides[target].outward._timer is None:
            self.send(target, "reset")
        else:
            self._fail(sender, ECONNRESET)

    def _look_for_room(self, sender: End, full_ns: int) -> None:
        reader = self.sides[self.sides[sender].peer]
        if self._is_full(sender) and reader.full_ns == full_ns:
            self._fail(sender, ETIMEDOUT)

    def _fail(self, end: End, error: int) -> None:
        """Let one end fail. As on Linux its peer learns of that only when it sends something."""
        if self._is_open(end):
            if (tracer := self._world.tracer) is not None:
                tracer.note(
                    Kind.SOCKET, end[0].name, f"{end[0].name_of(end[1])}: {os.strerror(error)}"
                )
            self.sides[end].outward._dropped.clear()
            self.sides[end].outward._forget_answers()
            self.leave(end, None)
            end[0].add_event("broken", end[1], error)

    def _give_up(self, end: End) -> None:
        side = self.sides[end]
        has_room = any(word == "room" for word, *_ in side.outward._dropped)
        if (has_room or side.has_unread) and not self._is_silent:
            self._fail(side.peer, ETIMEDOUT)  # it may wait for room, and has asked in vain
        self._fail(end, ETIMEDOUT)

    def skip(self, end: End, length_ns: int) -> None:
        """Let the timers of one end see time that was skipped."""
        side = self.sides[end]
        if self._is_silent and (timer := side.outward._timer) and timer.call:
            side.outward._give_up_in(timer.at_ns - self._world.now_ns - length_ns)
        side.heard_ns -= length_ns
        if side.next_probe is not None and side.next_probe.call is not None:
            self._plan_probe(end, max(0, side.next_probe.at_ns - self._world.now_ns - length_ns))

    def _plan_probe(self, end: End, after_ns: int) -> None:
        side = self.sides[end]
        if side.next_probe is not None:
            side.next_probe.cancel()
        if side.timeouts.idle_ns:
            due_ns = self._world.now_ns + after_ns
            side.next_probe = self._world.timer(due_ns, partial(self._probe, end))

    def _probe(self, end: End) -> None:
        """Ask whether a silent peer is still there."""
        if not self._is_open(end):
            return
        side = self.sides[end]
        timeouts, silent_ns = side.timeouts, self._world.now_ns - side.heard_ns
        here, there = end[0].name, side.peer[0].name
        if silent_ns < timeouts.idle_ns:
            self._plan_probe(end, timeouts.idle_ns - silent_ns)
        elif side.outward._timer is not None:  # retransmissions decide
            self._plan_probe(end, timeouts.idle_ns)
        elif timeouts.are_over(side.probes, silent_ns):
            self._give_up(end)
        elif (
            self._is_silent
            or self._network.is_lost(here, there)
            or self._network.is_lost(there, here)
        ):
            side.probes += 1
            self._plan_probe(end, timeouts.interval_ns)
        elif self._is_open(side.peer):
            side.heard_ns, side.probes = self._world.now_ns, 0
            self._plan_probe(end, timeouts.idle_ns)
        else:
            self._fail(end, ECONNRESET)

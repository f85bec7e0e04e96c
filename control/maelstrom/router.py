"""Decides what becomes of each line that a node writes. It does no I/O, and reads no clock."""

from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, Protocol

from labrys.checkers.run.messages import FLOOD, NO_MESSAGE, Counts
from labrys.control.maelstrom import flood, lines
from labrys.control.maelstrom.lines import Envelope
from labrys.control.maelstrom.network import MessageNetwork
from labrys.control.maelstrom.services import services
from labrys.control.sim.simulator import SECOND_NS, World
from labrys.control.store.files.trace import CLIENTS
from labrys.control.systems.builtin.maelstrom import Settings
from labrys.workloads.client import IndefiniteError, UnavailableError
from labrys.workloads.lines.envelope import Body

_STARTER: Final = "c0"
"""The client that sends `init`, and the first requests of the workload."""
_HELD_NS: Final = 5 * SECOND_NS
"""How long the messages of peers wait for a node that is not ready, and has sent none to them."""
_NOTED_MAX: Final = 10
"""How many lines of a node that are no message go to its log."""
_SHOWN_CHARS_MAX: Final = 200


class Host(Protocol):
    """Where the nodes run."""

    def write_input(self, node: str, data: bytes) -> None:
        """Add to the standard input of a node, without waiting for it to read."""

    def write_log(self, node: str, line: str) -> None:
        """Add a line to the log of a node."""

    def break_off(self) -> None:
        """End the run: no more messages are carried."""


class Listener(Protocol):
    """Is told the fate of each message; see `labrys.control.sim.inspection.tracer`."""

    def sent(self, way: Hashable, sender: str, target: str, data: bytes) -> None: ...
    def arrived(self, way: Hashable, *, refusal: str = "") -> None: ...
    def lost(self, sender: str, target: str, what: bytes) -> None: ...


@dataclass(slots=True)
class _Node:
    counts: Counts = field(default_factory=Counts)
    held: "list[_Parcel] | None" = field(default_factory=list)
    """What waits for it to start; None after that. Programs take each message in a thread of its
    own, so one that came right behind `init` could be handled before that."""
    is_up: bool = False
    missed: int = 0
    """Messages since its end. They count as lost at its next start: not those of a tear-down."""
    is_ready: bool = False
    """Whether it has answered all requests of `_STARTER` since its start."""
    asked: int = 0
    """How many of them it was sent."""
    mistake: str | None = None
    """What it has written instead."""
    written: int = 0
    """How many lines, since its start."""
    unfinished: bytearray = field(default_factory=bytearray)


@dataclass(slots=True)
class _Request:
    number: int
    on_answer: Callable[[Body], object]
    mistake: str = ""


@dataclass(slots=True, eq=False)
class _Parcel:
    sender: str
    """Who has really sent it; its `src` may be another."""
    target: str
    message: Envelope
    line: bytes
    body: Body | None
    """Decoded, unless it is for a node."""


class Router:
    """Carries messages between nodes, clients and services."""

    def __init__(
        self,
        world: World,
        nodes: Sequence[str],
        settings: Settings,
        host: Host,
        say: Callable[[str], None],
        *,
        is_real: bool,
        first_requests: Sequence[Mapping[str, Any]] = (),
    ) -> None:
        """A node gets the `first_requests` one by one, after each `init`."""
        self._first_requests = first_requests
        self.network = MessageNetwork(
            world, nodes, settings.latency, settings.latency_dist, is_real=is_real
        )
        self.listener: Listener | None = None
        self._world = world
        self._settings = settings
        self._host = host
        self._say = say
        self._nodes = {node: _Node() for node in nodes}
        self._services = services(lambda name: world.stream(f"service/{name}"))
        self._requests: dict[str, _Request] = {}
        """By client: the one that it waits for."""
        self._askers: set[str] = set()
        """The clients that have ever sent one."""
        self._messages = 0
        self._gauge = flood.Gauge()
        self._is_flooded = False

    # ---- nodes --------------------------------------------------------------------------------

    def begin_life(self, name: str) -> None:
        """Send `init` to a program that has started. No other message comes before it."""
        before = self._nodes[name]
        before.counts.lost += before.missed
        node = self._nodes[name] = _Node(before.counts, before.held or [], is_up=True)
        self._start_with(name, {"type": "init", "node_id": name, "node_ids": [*self._nodes]})
        self._world.call_at(self._world.now_ns + _HELD_NS, self._let_in, node)

    def _let_in(self, node: _Node) -> None:
        held, node.held = node.held, None
        for parcel in held or ():
            self._arrive(parcel)

    def _start_with(self, name: str, body: Mapping[str, Any]) -> None:
        node = self._nodes[name]
        node.asked += 1
        message = lines.envelope(
            _STARTER, name, {"type": body["type"], "msg_id": node.asked, **body}
        )
        self._arrive(self._sent(self._parcel(CLIENTS, name, message)))

    def awaited(self, name: str) -> str:
        """Return the type of the request that a starting node has to answer next."""
        asked = self._nodes[name].asked
        return "init" if asked < 2 else str(self._first_requests[asked - 2]["type"])

    def end_life(self, name: str) -> None:
        """Let messages to a node get lost, until it starts again."""
        self._nodes[name].is_up = False
        self._let_in(self._nodes[name])

    def take_output(self, name: str, data: bytes) -> list[str]:
        """Route the lines that this part of a node's output completes; return their targets."""
        node, targets = self._nodes[name], []
        if self._is_flooded:
            return []
        *whole, rest = data.split(b"\n")
        if whole and node.unfinished:
            whole[0] = bytes(node.unfinished) + whole[0]
            node.unfinished.clear()
        node.unfinished += rest
        for line in whole:
            node.written += 1
            try:
                parcel = self._parcel_of(name, line)
            except ValueError as error:
                self._note_mistake(name, f"{error}: {_shown(line)}")
            else:
                self._send(parcel)
                targets.append(parcel.target)
                if node.held is not None and (node.is_ready or parcel.target in self._nodes):
                    self._let_in(node)
        if excess := self._gauge.excess(self._world.now_ns, len(whole), len(data)):
            self.give_in(name, f"{excess}, such as {_shown(whole[-1] if whole else rest)}")
        elif node.counts.bad_lines > flood.BAD_LINES_MAX:
            self.give_in(
                name,
                f"{name} has written {node.counts.bad_lines} lines that are not valid messages",
            )
        elif len(node.unfinished) > flood.LINE_BYTES_MAX:
            self.give_in(
                name,
                f"line {node.written + 1} of the output of {name} has no newline after "
                f"{flood.LINE_BYTES_MAX // flood.MIB} MiB: {_shown(node.unfinished[:20])}",
            )
        return targets

    def give_in(self, name: str, why: str) -> None:
        """End the run because of a flood, and note that in the log of a node."""
        if not self._is_flooded:
            self._is_flooded = True
            self._say(f"flood: {why}; stopping the run")
            self._host.write_log(name, f"{FLOOD}{why}")
            self._host.break_off()

    def why_not_ready(self, name: str) -> str | None:
        """Return None if a node has answered `init`, and otherwise what it has written so far."""
        node = self._nodes[name]
        if node.is_ready:
            return None if node.is_up else "it has closed its standard output"
        if node.mistake is not None:
            return node.mistake
        if node.unfinished:
            return (
                f"line {node.written + 1} of its output does not end with a newline: "
                f"{_shown(node.unfinished)}"
            )
        if node.asked > 1:
            return f"the node answered init, but has sent no further reply to {_STARTER}"
        if node.written:
            return f"the node has sent messages, but no reply to {_STARTER}"
        return (
            "the node has written nothing to standard output; it may be slow to start, or may not "
            "flush each line"
        )

    def counts(self, name: str) -> Counts:
        """Return the numbers of a node's messages, in all its lives."""
        return self._nodes[name].counts

    # ---- clients ------------------------------------------------------------------------------

    def request(
        self, client: str, name: str, body: Mapping[str, Any], on_answer: Callable[[Body], object]
    ) -> None:
        """Send a body that has a `msg_id`. Raises UnavailableError if the node cannot get it."""
        node = self._nodes[name]
        if not (node.is_up and node.is_ready):
            raise UnavailableError("starting" if node.is_up else "down")
        self._askers.add(client)
        self._requests[client] = _Request(body["msg_id"], on_answer)
        self._send(self._parcel(CLIENTS, name, lines.envelope(client, name, dict(body))))

    def give_up(self, client: str) -> IndefiniteError:
        """Ignore the answer that a client has waited for, and return its error."""
        request = self._requests.pop(client, None)
        return IndefiniteError("timeout", "" if request is None else request.mistake)

    # ---- the way of a message -----------------------------------------------------------------

    def _parcel_of(self, sender: str, line: bytes) -> _Parcel:
        """Return the message in a node's line. Raises ValueError with the reason why it is none."""
        message = lines.parsed(line)
        for key, name in (("src", message.src), ("dest", message.dest)):
            if not (name in self._nodes or name in self._services or lines.is_client(name)):
                raise ValueError(f'its "{key}" is not a node, client or service')
        if message.dest in self._nodes:
            return self._parcel(sender, message.dest, message)
        target = message.dest if message.dest in self._services else CLIENTS
        return self._parcel(sender, target, message, lines.body_of(message))

    def _parcel(
        self, sender: str, target: str, message: Envelope, body: Body | None = None
    ) -> _Parcel:
        self._messages += 1
        return _Parcel(sender, target, message, lines.line_of(message, self._messages), body)

    def _send(self, parcel: _Parcel) -> None:
        sender, target = parcel.sender, parcel.target
        if parcel.message.dest == _STARTER:  # no fault keeps a node from starting
            self._arrive(self._sent(parcel))
            return
        arrivals_ns = self.network.arrivals_ns(sender, target, parcel.line)
        self._sent(parcel, is_lost=not arrivals_ns)
        if arrivals_ns:
            self._world.call_at(arrivals_ns[0], self._arrive, parcel)
        for at_ns in arrivals_ns[1:]:
            self._nodes[sender].counts.doubled += 1
            self._world.call_at(at_ns, self._arrive, self._told(replace(parcel)))

    def _sent(self, parcel: _Parcel, *, is_lost: bool = False) -> _Parcel:
        """Count a message and tell of it."""
        sender, target = parcel.sender, parcel.target
        counts = self._nodes[sender if sender in self._nodes else target].counts
        counts.lost += is_lost
        if CLIENTS in (sender, target):
            counts.clients += 1
        elif sender in self._services or target in self._services:
            counts.services += 1
        else:
            counts.nodes += 1
            counts.since_fault += self.network.has_had_faults and sender != target
        if self._settings.log_net_send:
            self._say(f"sent {parcel.line.decode()}")
        return self._told(parcel, is_lost=is_lost)

    def _told(self, parcel: _Parcel, *, is_lost: bool = False) -> _Parcel:
        if self.listener is not None:
            sender, target = parcel.sender, parcel.target
            short = lines.shortened(parcel.message, parcel.line)
            if is_lost:
                self.listener.lost(sender, target, short)
            else:
                self.listener.sent(parcel, sender, target, short)
        return parcel

    def _arrive(self, parcel: _Parcel) -> None:
        node = self._nodes.get(parcel.target)
        is_of_peer = parcel.sender in self._nodes
        if node is not None and node.held is not None and (is_of_peer or not node.is_up):
            node.held.append(parcel)
            return
        is_refused = node is not None and not node.is_up
        if self.listener is not None:
            self.listener.arrived(parcel, refusal="the node is down" * is_refused)
        if self._settings.log_net_recv and not is_refused:
            self._say(f"received {parcel.line.decode()}")
        if node is None:
            assert parcel.body is not None, "it was decoded"
            (self._answer if parcel.target == CLIENTS else self._serve)(parcel, parcel.body)
        elif is_refused:
            node.missed += 1
        else:
            self._host.write_input(parcel.target, parcel.line + b"\n")

    def _serve(self, parcel: _Parcel, request: Body) -> None:
        service, asker = parcel.target, parcel.message.src
        answer = self._services[service].answer(asker, request)
        if request.get("msg_id") is not None:
            answer["in_reply_to"] = request["msg_id"]
        message = lines.envelope(service, asker, answer)
        if asker in self._nodes:
            self._send(self._parcel(service, asker, message))
        elif lines.is_client(asker):  # a node has passed on its request, and is counted for it
            self._send(self._parcel(parcel.sender, CLIENTS, message, lines.body_of(message)))

    def _answer(self, parcel: _Parcel, body: Body) -> None:
        client, number = parcel.message.dest, body.get("in_reply_to")
        request = self._requests.get(client)
        sender = self._nodes.get(parcel.sender)
        if client not in self._askers and sender is not None and sender.is_ready:
            for each in self._requests.values():
                if each.number == number:
                    each.mistake = (
                        f'{parcel.sender} sent its reply to {client} instead of the "src" of the '
                        "request"
                    )
        elif client == _STARTER:
            self._take_init_answer(parcel, body)
        elif request is not None and type(number) is not int:
            request.mistake = (
                f'{parcel.sender} sent a reply without a numeric "in_reply_to": '
                f"{_shown(parcel.message.body)}"
            )
        elif request is not None and number == request.number:
            del self._requests[client]
            request.on_answer(body)

    def _take_init_answer(self, parcel: _Parcel, body: Body) -> None:
        node = self._nodes[parcel.sender]
        wanted = f"{self.awaited(parcel.sender)}_ok"
        if body.get("in_reply_to") in range(1, node.asked):
            return  # it has answered that before
        if body.get("type") != wanted or body.get("in_reply_to") != node.asked:
            node.mistake = (
                f'line {node.written} of its output needs "type": "{wanted}" and "in_reply_to": '
                f"{node.asked} in its body: {_shown(parcel.message.body)}"
            )
        elif node.asked <= len(self._first_requests):
            self._start_with(parcel.sender, self._first_requests[node.asked - 1])
        else:
            node.is_ready = True

    def _note_mistake(self, name: str, why: str) -> None:
        node = self._nodes[name]
        node.counts.bad_lines += 1
        node.mistake = (
            node.mistake
            or f"line {node.written} of its output is not a valid message, because {why}"
        )
        if node.counts.bad_lines <= _NOTED_MAX:
            self._host.write_log(name, f"{NO_MESSAGE}{node.written}: {why}")


def _shown(line: Any) -> str:
    """Return the beginning of some bytes as one line of text."""
    text = bytes(memoryview(line)[: 4 * _SHOWN_CHARS_MAX]).decode(errors="backslashreplace")
    text = "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)
    return f"`{text[:_SHOWN_CHARS_MAX]}{'…' * (len(text) > _SHOWN_CHARS_MAX)}`"

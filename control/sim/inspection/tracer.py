"""Records what the nodes do, for a diagram. Only a replay that is asked for one has a tracer.

It only listens: it plans no event, draws no random number and says nothing to a guest. So the run
is the same with it and without.

A *way* is any object that stands for one direction of a connection, or for one datagram. What is
sent on a way arrives in order, though not in the same parts.
"""

from collections import deque
from collections.abc import Callable, Hashable
from dataclasses import dataclass
from typing import Final

from labrys.control.store.files.trace import CLIENTS, Event, Kind, Message, Trace

EVENTS_MAX: Final = 300_000
"""Of more, the last ones are kept."""
DATA_BYTES_MAX: Final = 1 << 14


@dataclass(slots=True)
class _UnderWay:
    message: Message
    left_bytes: int


class Tracer:
    """Keeps the events of a span of time."""

    def __init__(self, clock: Callable[[], int], since_ns: int, until_ns: int) -> None:
        self._events: deque[Event] = deque(maxlen=EVENTS_MAX)
        self._lives: list[Event] = []
        self._is_closed = False
        self._clock = clock
        self._span = range(since_ns, until_ns + 1)
        self._ways: dict[Hashable, deque[_UnderWay]] = {}

    @property
    def is_recording(self) -> bool:
        """Whether now is in its span."""
        return self._clock() in self._span

    def close(self) -> None:
        """Record nothing more, because the run is stopped here."""
        self._span = range(self._span.start, min(self._span.stop, self._clock()))
        self._is_closed = True
        self._ways.clear()

    def trace(self) -> Trace:
        """Return what was recorded, once the run has ended."""
        events, lives, end_ns = [*self._events], [*self._lives], self._clock()
        for found in (events, lives):
            while found and found[-1].kind is Kind.END and found[-1].at_ns == end_ns:
                found.pop()  # of the tear-down
        since_ns = events[0].at_ns if len(self._events) == EVENTS_MAX else self._span.start
        return Trace(since_ns, self._span.stop - 1, events, lives, not self._is_closed)

    def note(self, kind: Kind, node: str, text: str = "", message: Message | None = None) -> None:
        """Record an event."""
        if self._is_closed or (node == CLIENTS and message is None):
            return
        event = Event(self._clock(), kind, node, text, message)
        if event.at_ns in self._span:
            self._events.append(event)
        if kind in (Kind.START, Kind.END):
            self._lives.append(event)

    def sent(
        self, way: Hashable, sender: str, target: str, data: bytes, *, is_stream: bool = False
    ) -> None:
        """Record a message. Writes to a stream with nothing between them are one."""
        if sender == target or self._is_closed:
            return
        under_way = self._ways.setdefault(way, deque())
        last = (
            self._events[-1] if self._events and self._events[-1].at_ns == self._clock() else None
        )
        if not (is_stream and under_way and last and last.message is under_way[-1].message):
            under_way.append(_UnderWay(Message(sender, target, self._clock()), 0))
            self.note(Kind.SEND, sender, message=under_way[-1].message)
        message = under_way[-1].message
        message.data += data[: DATA_BYTES_MAX - len(message.data)]
        message.size_bytes += len(data)
        under_way[-1].left_bytes += len(data)

    def dropped(self, way: Hashable) -> None:
        """Record that the network drops what is on a way."""
        for each in reversed(self._ways.get(way, ())):
            if each.message.was_dropped:
                break
            each.message.was_dropped = True

    def arrived(self, way: Hashable, size_bytes: int | None = None, *, refusal: str = "") -> None:
        """Record that so many bytes, or one message, have come to their machine.

        `refusal` says why no program gets them.
        """
        under_way = self._ways.get(way)
        while under_way:
            first = under_way[0]
            taken = first.left_bytes if size_bytes is None else min(size_bytes, first.left_bytes)
            first.left_bytes -= taken
            if first.left_bytes:
                return
            message = under_way.popleft().message
            message.refusal = refusal
            if not refusal:
                message.arrived_ns = self._clock()
                self.note(Kind.ARRIVAL, message.target, message=message)
            if not (size_bytes := (size_bytes or taken) - taken):
                break
        if not under_way:
            self._ways.pop(way, None)

    def lost(self, sender: str, target: str, what: bytes | str, refusal: str = "") -> None:
        """Record data, or a packet in words, that the network drops or that is refused at once."""
        data, words = (b"", what) if isinstance(what, str) else (what, "")
        if sender != target:
            message = Message(
                sender, target, self._clock(), data[:DATA_BYTES_MAX], len(data), words
            )
            message.was_dropped, message.refusal = not refusal, refusal
            self.note(Kind.SEND, sender, message=message)

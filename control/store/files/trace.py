"""What the nodes of a simulated run did, event by event; see `sim.inspection.tracer`."""

from collections.abc import Sequence
from enum import StrEnum
from typing import Final

import msgspec

CLIENTS: Final = "clients"
"""The machine of all clients."""


class Kind(StrEnum):
    """Of an event."""

    SEND = "send"
    ARRIVAL = "arrival"
    DISK = "disk"
    LOG = "log"
    SOCKET = "socket"
    START = "start"
    END = "end"


class Message(msgspec.Struct, eq=False):
    """A datagram, or what a program has written to a connection at one moment."""

    sender: str
    target: str
    sent_ns: int
    data: bytes = b""
    """Of a long one only the beginning."""
    size_bytes: int = 0
    words: str = ""
    """What it is, if it has no data."""
    arrived_ns: int | None = None
    was_dropped: bool = False
    """Whether the network has dropped it; TCP may still deliver it later."""
    refusal: str = ""
    """Why it has reached no program."""


class Event(msgspec.Struct, frozen=True):
    """Something that happened on one machine."""

    at_ns: int
    kind: Kind
    node: str
    text: str = ""
    message: Message | None = None


class Trace(msgspec.Struct, frozen=True):
    """The events of a span of time, in order."""

    since_ns: int
    until_ns: int
    events: Sequence[Event]
    lives: Sequence[Event]
    """All starts and ends of processes, also those outside of the span."""
    is_whole: bool
    """Whether the run came to its end, so that a message which has not arrived never does."""

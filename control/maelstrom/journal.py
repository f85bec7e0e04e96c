"""`messages.jsonl`: the messages of a run with real processes, from which its diagram is drawn.

A line is written when the fate of a message is known, so the lines are not in the order of sending.
"""

from collections.abc import Hashable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.errors import UsageError
from labrys.control.sim.simulator import World
from labrys.control.store.files.trace import Event, Kind, Message, Trace

MESSAGES: Final = "messages.jsonl"
BYTES_MAX: Final = 128 << 20
"""Later messages are not recorded."""
_FULL: Final = "full"


class _Line(msgspec.Struct, omit_defaults=True):
    at_ns: int
    node: str
    """The sender of a message."""
    event: str = Kind.SEND
    """Or the start or the end of a process, or `full`."""
    to: str = ""
    message: msgspec.Raw = msgspec.Raw()
    arrived_ns: int | None = None
    lost: bool = False
    refused: str = ""


class Journal:
    """Writes the file. Implements the router's `Listener`; a full disk only ends the file."""

    def __init__(self, folder: Path, world: World) -> None:
        self._file = (folder / MESSAGES).open("wb")
        self._world = world
        self._room_bytes = BYTES_MAX
        self._under_way: dict[Hashable, _Line] = {}

    def sent(self, way: Hashable, sender: str, target: str, data: bytes) -> None:
        """Note a message that is on its way."""
        self._under_way[way] = _Line(
            self._world.now_ns, sender, to=target, message=msgspec.Raw(data)
        )

    def arrived(self, way: Hashable, *, refusal: str = "") -> None:
        """Record it."""
        line = self._under_way.pop(way)
        line.refused, line.arrived_ns = refusal, None if refusal else self._world.now_ns
        self._write(line)

    def lost(self, sender: str, target: str, what: bytes) -> None:
        """Record a message that a fault has dropped."""
        now_ns = self._world.now_ns
        self._write(_Line(now_ns, sender, to=target, message=msgspec.Raw(what), lost=True))

    def note(self, kind: Kind, node: str) -> None:
        """Record the start or the end of a process."""
        self._write(_Line(self._world.now_ns, node, kind))

    def close(self) -> None:
        """Record the messages that are still on their way."""
        for line in self._under_way.values():
            self._write(line)
        self._room_bytes = 0
        with suppress(OSError):
            self._file.close()

    def _write(self, line: _Line) -> None:
        if self._room_bytes <= 0:
            return
        try:
            self._room_bytes -= self._file.write(msgspec.json.encode(line) + b"\n")
            if self._room_bytes <= 0:
                self._file.write(msgspec.json.encode(_Line(self._world.now_ns, "", _FULL)) + b"\n")
        except OSError:
            self._room_bytes = 0


def read_trace(run_dir: Path, since_ns: int, until_ns: int) -> tuple[Trace, int | None]:
    """Return the events of a span, and the time at which the file was full. Raises UsageError."""
    events: list[Event] = []
    lives: list[Event] = []
    full_ns = None
    for line in _lines(run_dir / MESSAGES):
        if line.event == _FULL:
            full_ns = line.at_ns
        elif line.event != Kind.SEND:
            lives.append(Event(line.at_ns, Kind(line.event), line.node))
        elif line.at_ns <= until_ns and since_ns <= (line.arrived_ns or line.at_ns):
            events += _events(line)
    shown = (each for each in (*lives, *events) if since_ns <= each.at_ns <= until_ns)
    in_order = sorted(shown, key=lambda event: event.at_ns)
    return Trace(since_ns, until_ns, in_order, lives, is_whole=True), full_ns


def _lines(path: Path) -> Iterator[_Line]:
    decode = msgspec.json.Decoder(_Line).decode
    try:
        with path.open("rb") as file:
            for number, text in enumerate(file, start=1):
                if not text.endswith(b"\n"):  # the run was killed, or its disk was full
                    return
                try:
                    line = decode(text)
                    if line.event != _FULL:
                        Kind(line.event)
                except (ValueError, RecursionError) as error:
                    raise UsageError(f"{path}:{number}: is damaged: {error}") from error
                yield line
    except OSError as error:
        raise UsageError(f"{path}: cannot be read: {error.strerror}") from error


def _events(line: _Line) -> Iterator[Event]:
    if line.node == line.to:  # a diagram has no arrow for that
        return
    data = bytes(line.message)
    message = Message(line.node, line.to, line.at_ns, data, len(data), arrived_ns=line.arrived_ns)
    message.was_dropped, message.refusal = line.lost, line.refused
    yield Event(line.at_ns, Kind.SEND, line.node, message=message)
    if line.arrived_ns is not None:
        yield Event(line.arrived_ns, Kind.ARRIVAL, line.to, message=message)

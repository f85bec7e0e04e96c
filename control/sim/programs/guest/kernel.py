"""The conversation with labrys, which is the kernel of a simulated process.

A request is what the process did: `("send", connection, data)`, for example. Requests are collected
until all threads wait or one needs the disk, and sent in one frame, with the time until which they
wait. The answer is the time, and the events that have happened meanwhile. Until it comes, the
process stands still.
"""

import marshal
import os
from collections.abc import Callable
from typing import Any, Final, NoReturn

from labrys.control.sim.programs.guest.clock import facts

_read, _write, _exit = os.read, os.write, os._exit  # `system_calls` replaces them
_AT_ONCE: Final = 1 << 16

requests: list[tuple[Any, ...]] = []
"""What the process did since the last frame."""
handlers: dict[str, Callable[..., None]] = {"tick": lambda: None}
"""By the first word of an event: who handles it."""
questions: dict[str, Callable[[], object]] = {}
"""Who answers what labrys may ask between two turns."""


def exchange(until_ns: int) -> list[tuple[Any, ...]]:
    """Send the requests, and wait for events, or until a time of the monotonic clock; -1: for ever.

    Return the events.
    """
    told = marshal.dumps((until_ns, requests))
    requests.clear()
    _send(len(told).to_bytes(4, "little") + b"T" + told)
    mono_ns, wall_ns, events = receive()
    while mono_ns is None:  # no turn, but a question
        tell(b"A", questions[events]())
        mono_ns, wall_ns, events = receive()
    # Readings have moved the clock on; it never runs backwards.
    facts.mono_ns = max(facts.mono_ns, mono_ns)
    facts.wall_ns = wall_ns
    found: list[tuple[Any, ...]] = events
    return found


def end(*request: Any) -> NoReturn:
    """Send a last request, after which labrys ends the process."""
    requests.append(request)
    exchange(-1)
    _exit(1)


def tell(kind: bytes, value: Any) -> None:
    """Send a frame that ends no turn; `kind` is its letter."""
    told = marshal.dumps(value)
    _send(len(told).to_bytes(4, "little") + kind + told)


def _send(frame: bytes) -> None:
    while frame:
        frame = frame[_write(facts.kernel, frame) :]


def receive() -> Any:
    """Wait for a frame of labrys, and return its value."""
    data = _read(facts.kernel, _AT_ONCE)
    size = int.from_bytes(data[:4], "little") + 4
    while data and len(data) < size:
        more = _read(facts.kernel, size - len(data))
        data = data + more if more else b""
    if not data:
        _exit(1)  # labrys is gone
    return marshal.loads(memoryview(data)[4:])

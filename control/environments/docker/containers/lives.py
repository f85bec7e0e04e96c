"""Follows the starts and ends of a container, also those that Docker's `restart:` causes.

The engine remembers only the last exit code, and forgets it at the next start. So its events are
read while they happen.
"""

import threading
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from signal import SIGKILL, SIGTERM
from typing import Any, Final, NamedTuple

import requests
import urllib3
from docker.errors import DockerException

from labrys.checkers.logs.marks import SET_UP, STOPPING, End, is_orderly
from labrys.control.environments.docker.containers.signals import signal_number

EVENTS: Final = ["start", "kill", "die"]
_KNOWN_WITHIN_S: Final = 10.0


class EndOfLife(NamedTuple):
    """The end of a life."""

    at_ns: int
    """By the clock of the engine."""
    end: End | None
    """None: the engine killed it, or stopped it with a normal result."""


class Lives:
    """The lives of one container."""

    def __init__(self, stop_signal: str | None, on_change: Callable[[], None]) -> None:
        """`on_change` is called in a thread of its own after each start and end."""
        self.during = {SET_UP}
        """What goes on, for the record of an end."""
        self._stop_signal = signal_number(stop_signal or "TERM")
        self._signals: set[int] = set()
        """The signals that the engine has sent to the current process."""
        self._on_change = on_change
        self._endings: list[EndOfLife] = []
        self._changed = threading.Condition()
        self._threads: list[threading.Thread] = []
        self._is_dead = False
        self._born_ns: int | None = None
        self._born_mono_ns = time.monotonic_ns()

    def follow(self, events: Iterable[Mapping[str, Any]]) -> None:
        """Read the events in the background, until they are closed."""

        def read() -> None:
            # If the connection is lost, `endings` says that one is missing.
            with suppress(
                DockerException, requests.RequestException, urllib3.exceptions.HTTPError, OSError
            ):
                for event in events:
                    self.see(event)

        self._spawn(read)

    def see(self, event: Mapping[str, Any]) -> None:
        """Take note of an event."""
        facts, at_ns = event["Actor"]["Attributes"], event["timeNano"]
        with self._changed:
            if event["Action"] == "kill":
                self._signals.add(signal_number(facts["signal"]))
                return
            self._is_dead = event["Action"] == "die"
            if self._is_dead:
                age_ms = None if self._born_ns is None else max(0, at_ns - self._born_ns) // 10**6
                self._endings.append(EndOfLife(at_ns, self._end(int(facts["exitCode"]), age_ms)))
                self._signals.clear()
            else:
                self._born_ns, self._born_mono_ns = at_ns, time.monotonic_ns()
            self._changed.notify_all()
        self._spawn(self._on_change)

    def _end(self, code: int, age_ms: int | None) -> End | None:
        was_stopped = not self._signals.isdisjoint((SIGTERM, self._stop_signal))
        if SIGKILL in self._signals or (was_stopped and is_orderly(code, self._stop_signal)):
            return None
        during = (*self.during, *[STOPPING] * was_stopped)
        return End(len(self._endings) + 1, code, age_ms, during, time.time_ns() // 10**6)

    def current(self) -> tuple[int, int | None]:
        """Return the number of the last life, and its age in ms unless it has ended."""
        with self._changed:
            if self._is_dead:
                return len(self._endings), None
            return len(self._endings) + 1, (time.monotonic_ns() - self._born_mono_ns) // 10**6

    def endings(self, until_ns: int) -> tuple[EndOfLife, ...] | None:
        """Return all ends, once that at this time is among them; None if it never arrives."""

        def is_known() -> bool:
            return until_ns <= (self._endings[-1].at_ns if self._endings else 0)

        with self._changed:
            is_whole = self._changed.wait_for(is_known, _KNOWN_WITHIN_S)
            return tuple(self._endings) if is_whole else None

    def join(self) -> None:
        """Wait for all threads; close the events before."""
        while self._threads:
            self._threads.pop(0).join(_KNOWN_WITHIN_S)

    def _spawn(self, work: Callable[[], None]) -> None:
        thread = threading.Thread(target=work, name="container-events", daemon=True)
        thread.start()
        self._threads = [*(one for one in self._threads if one.is_alive()), thread]


def time_ns(stamp: str) -> int | None:
    """Return a time of the engine, such as 2026-01-02T03:04:05.123456789Z; None for other text."""
    try:
        return round(datetime.fromisoformat(stamp).timestamp() * 10**6) * 1000
    except (ValueError, OverflowError):
        return None

"""A watch of all keys, and what etcd guarantees about it.

Every revision changes some key. So such a watch has to report each revision exactly once and in
order, and that can be checked without knowing what was written.
"""

import time
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from itertools import groupby
from typing import Any, Final

from labrys.control.systems.builtin.etcd_revisions.gateway import Gateway, Known, decoded, encoded
from labrys.workloads.client import IndefiniteError

_REVISIONS_KEPT: Final = 10_000
_ALL_KEYS: Final = {"key": encoded("\0"), "range_end": encoded("\0")}


class OpenWatch:
    """It stays open until its member ends it, so it meets partitions, elections and snapshots."""

    def __init__(self, gateway: Gateway, start: int, *, asks_progress: bool) -> None:
        """Watch from the revision `start` on. With 0, watch from now on."""
        self._known: Known = gateway.known
        self.node = gateway.node
        self._start = self._expected = start
        self._earliest = start or gateway.revision + 1
        """No event can be older. Without a start, it is what the member had not yet reached."""
        self.awaited = start
        """The next revision that has to arrive."""
        self.is_open = True
        self._unchecked: deque[Mapping[str, Any]] = deque()
        wanted = {**_ALL_KEYS, "start_revision": start, "prev_kv": True, "progress_notify": True}
        progress: list[dict[str, Any]] = [{"progress_request": {}}] * asks_progress
        self._stream = gateway.stream("POST", "/v3/watch", {"create_request": wanted}, *progress)

    def check(self) -> bool:
        """Check the messages that have arrived. Return False if the watch has ended."""
        with ExitStack() as unless_open:
            unless_open.callback(self.close)
            while self._unchecked or self._receive(0):
                self._take(self._unchecked.popleft())
            if self.is_open:
                unless_open.pop_all()
        return self.is_open

    def is_behind(self, revision: int, until_s: float) -> bool:
        """Wait for a revision, and return whether the watch is open but still lacks it.

        Its messages are left to `check`, because a wrong one must not pass for a late one.
        """
        while self.awaited <= revision and self._receive(until_s - time.monotonic()):
            pass
        if is_behind := self.is_open and self.awaited <= revision:
            self._stream.probe()
        return is_behind

    def close(self) -> None:
        """Disconnect."""
        self.is_open = False
        self._stream.close()

    def _receive(self, within_s: float) -> bool:
        """Keep the next message, and return whether there was one."""
        try:
            line = self._stream.next(within_s) if self.is_open else None
        except IndefiniteError:
            line = {}
        if line is None:
            return False
        self._unchecked.append(message := line.get("result", {"canceled": True}))
        if message.get("canceled") or int(message.get("compact_revision", 0)):
            self.close()
        elif message.get("created"):
            self.awaited = self.awaited or int(message["header"]["revision"]) + 1
        elif message.get("events"):
            self.awaited = max(self.awaited, _revision_of(message["events"][-1]) + 1)
        return True

    def _take(self, message: Mapping[str, Any]) -> None:
        if oldest := int(message.get("compact_revision", 0)):
            requested = self._known.may_be_compacted
            assert oldest <= requested, "a watch lost revisions that nobody had compacted"
        elif message.get("created"):
            self._start = self._expected = self._start or int(message["header"]["revision"]) + 1
        elif "events" in message:
            for revision, events in groupby(message["events"], _revision_of):
                self._take_revision(revision, [*events])
        elif not message.get("canceled") and self._start:
            self._take_progress(int(message["header"]["revision"]))

    def _take_progress(self, revision: int) -> None:
        start, expected = self._start, self._expected
        assert revision >= start - 1, "a progress notification came before the start of its watch"
        assert revision >= expected - 1, "a progress notification went back"
        assert revision < expected, "a progress notification overtook events"

    def _take_revision(self, revision: int, events: Sequence[Mapping[str, Any]]) -> None:
        start, expected, known = self._start, self._expected, self._known
        assert revision >= self._earliest, "an event came before the start of its watch"
        # This loses nothing, so it must not share its name with the line above.
        assert revision >= start, "the header of a new watch was ahead of its events"
        assert revision >= expected, "a watch repeated or split a revision"
        assert revision == start or expected > start, "a watch skipped its first revision"
        assert revision == expected, "a watch skipped a revision"
        self._expected += 1
        changes = [_change(pair_of(event)) for event in events]
        with known.lock:
            earlier = known.events.setdefault(revision, changes)
            if len(known.events) > _REVISIONS_KEPT:
                del known.events[next(iter(known.events))]
        is_first = revision == start
        assert changes == earlier or not is_first, "a watch lost a part of its first revision"
        assert changes == earlier, "two watches disagree about a revision"
        for replaced in (event["prev_kv"] for event in events if "prev_kv" in event):
            previous, written = _change(replaced), known.events.get(int(replaced["mod_revision"]))
            assert written is None or previous in written, "an event has a wrong previous value"


def pair_of(event: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the key of an event, whose type has to say whether that key still exists."""
    pair: Mapping[str, Any] = event["kv"]
    exists = "create_revision" in pair or "value" in pair
    assert exists != (event.get("type") == "DELETE"), "an event has the wrong type"
    return pair


def _revision_of(event: Mapping[str, Any]) -> int:
    return int(event["kv"]["mod_revision"])


def _change(pair: Mapping[str, Any]) -> tuple[str, str | None]:
    return decoded(pair["key"]), decoded(pair["value"]) if "value" in pair else None

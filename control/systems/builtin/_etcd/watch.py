"""A watch of all keys, and what etcd guarantees about it.

Every revision changes some key. So such a watch has to report each revision exactly once and in
order, and that can be checked without knowing what was written.
"""

from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from itertools import groupby
from typing import Any, Final

from labrys.control.systems.builtin._etcd.gateway import Gateway, Known, decoded, encoded
from labrys.workloads.client import IndefiniteError

_REVISIONS_KEPT: Final = 10_000
_ALL_KEYS: Final = {"key": encoded("\0"), "range_end": encoded("\0")}


class Watch:
    """It stays open until its member ends it, so it meets partitions, elections and snapshots."""

    def __init__(self, gateway: Gateway, start: int, *, asks_progress: bool) -> None:
        """Watch from the revision `start` on. With 0, watch from now on."""
        self._known: Known = gateway.known
        self._start = self._expected = start
        wanted = {**_ALL_KEYS, "start_revision": start, "prev_kv": True, "progress_notify": True}
        progress: list[dict[str, Any]] = [{"progress_request": {}}] * asks_progress
        self._stream = gateway.stream("POST", "/v3/watch", {"create_request": wanted}, *progress)

    def check(self) -> bool:
        """Check the messages that have arrived. Return False if the watch has ended."""
        with ExitStack() as unless_open, suppress(IndefiniteError):
            unless_open.callback(self.close)
            while (line := self._stream.next()) is not None:
                if not self._take(line.get("result", {"canceled": True})):
                    return False
            unless_open.pop_all()
            return True
        return False

    def close(self) -> None:
        """Disconnect."""
        self._stream.close()

    def _take(self, message: Mapping[str, Any]) -> bool:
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
        return not (message.get("canceled") or oldest)

    def _take_progress(self, revision: int) -> None:
        start, expected = self._start, self._expected
        assert revision >= start - 1, "a progress notification came before the start of its watch"
        assert revision >= expected - 1, "a progress notification went back"
        assert revision < expected, "a progress notification overtook events"

    def _take_revision(self, revision: int, events: Sequence[Mapping[str, Any]]) -> None:
        start, expected, known = self._start, self._expected, self._known
        assert revision >= start, "an event came before the start of its watch"
        assert revision >= expected, "a watch repeated or split a revision"
        assert revision == start or expected > start, "a watch skipped its first revision"
        assert revision == expected, "a watch skipped a revision"
        self._expected += 1
        changes = [_change(event["kv"]) for event in events]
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


def _revision_of(event: Mapping[str, Any]) -> int:
    return int(event["kv"]["mod_revision"])


def _change(pair: Mapping[str, Any]) -> tuple[str, str | None]:
    return decoded(pair["key"]), decoded(pair["value"]) if "value" in pair else None

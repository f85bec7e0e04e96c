"""What watchers were told, to be held against the changes that there were.

A watch asks for all changes of some keys from a revision on. So each is a claim: from there to the
last revision that it was told of there were these changes and no others. Whether that is right
shows when the revisions are replayed. What contradicts itself is found before.
"""

from array import array
from collections.abc import Iterable, Iterator
from itertools import accumulate, groupby, islice
from typing import Final, NamedTuple

from msgspec.structs import replace

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Limits
from labrys.checkers.etcd.report import Event, WatchRequest, WatchResponse
from labrys.checkers.etcd.store import Keys, Store, Stored, Wrong
from labrys.checkers.history import FOREVER
from labrys.checkers.wording import shown

_UNTIMED: Final = FOREVER - 1
"""When a message without a time came: after every call."""
_LISTED_MAX: Final = 5


class ClientWatch:
    """One watch of a client, and the revisions that it was told of."""

    def __init__(self, client: int, request: WatchRequest) -> None:
        self.name = f"client {client}'s watch of {_watched(request)}"
        self._request = request
        self.first = request.revision
        """From here on it is to be told everything. 0: not known yet."""
        self.last = 0
        """Up to here it was."""
        self._notified = 0
        """The revision of the last progress notification."""
        self._told = array("q")
        """The revision of each event."""
        self._counted = 0

    def see(self, response: WatchResponse) -> None:
        """Take the next message. Raises Wrong if it cannot follow those before it."""
        events = response.events or ()
        if events and events[0].revision == self.last > self._notified:
            raise Wrong(
                f"Split revision: {self.name} received revision {self.last} in two messages"
            )
        seen = set()
        for event in events:
            if not self.matches(event.key):
                raise Wrong(f"Foreign event: {self._was_told(event)}")
            if event.revision < max(2, self.first):
                raise Wrong(
                    f"Early event: {self._was_told(event)}, though the watch began at revision "
                    f"{self.first}"
                )
            if event.revision < self.last:
                raise Wrong(
                    f"Events out of order: {self._was_told(event)} after revision {self.last}"
                )
            if event.revision <= self._notified:
                raise Wrong(
                    f"Late event: {self._was_told(event)} after a progress notification that "
                    "already covered this revision"
                )
            if (event.revision, event.key) in seen:
                raise Wrong(f"Repeated event: {self._was_told(event)} twice")
            seen.add((event.revision, event.key))
            self.first = self.first or event.revision
            self.last = event.revision
            self._told.append(event.revision)
        if response.is_progress_notify:
            if response.revision < self.last:
                raise Wrong(
                    f"Progress went back: {self.name} was at revision {self.last}, but then "
                    f"received a progress notification for revision {response.revision}"
                )
            self.first = self.first or response.revision + 1
            self.last = self._notified = response.revision

    def _was_told(self, event: Event) -> str:
        return f"{self.name} received {_shown(event)}"

    def matches(self, key: str) -> bool:
        """Whether it is to be told of changes of this key."""
        asked = self._request
        return key.startswith(asked.key) if asked.with_prefix else key == asked.key

    def count(self, revision: int) -> int:
        """Return how many events it was told of a revision. Asked for each once, in order."""
        began = self._counted
        while self._counted < len(self._told) and self._told[self._counted] == revision:
            self._counted += 1
        return self._counted - began


class Told(NamedTuple):
    """What watchers were told of one revision."""

    revision: int
    events: tuple[Event, ...]
    counts: list[tuple[ClientWatch, int]]
    """How many events each was told of it, of the watches that should know it."""
    orders: tuple[tuple[str, ...], ...] = ()
    """The keys of its events as they came, wherever a watch was told of several."""

    def assert_fits(self, store: Store, change: Keys) -> None:
        """Raise Wrong if it is not `change`, which makes this revision out of `store`."""
        for event in self.events:
            if difference := _difference(event, store, change):
                raise Wrong(f"Wrong event: a watcher received {_shown(event)}, {difference}")
        for watch, count in self.counts:
            keys = [key for key in change if watch.matches(key)]
            if count < len(keys):
                what = ("all of " if count else "") + _listed(map(shown, keys))
                raise Wrong(
                    f"Missing event: {watch.name} did not receive {what} in revision "
                    f"{self.revision}, but received everything else up to revision {watch.last}"
                )
        for order in self.orders:
            keys = list(filter(set(order).__contains__, change))
            if keys != list(order):
                raise Wrong(
                    f"Events out of order: a watcher received {_listed(map(shown, order))} in "
                    f"revision {self.revision}, but the order of the changes was "
                    f"{_listed(map(shown, keys))}"
                )


class Watches:
    """All watches of a report."""

    def __init__(self, *, has_creations: bool = False, budget: Budget | None = None) -> None:
        """`has_creations`: whether an event that does not say that its key is new denies it."""
        self._has_creations = has_creations
        self._budget = budget or Budget(Limits())
        self.events = 0
        """How many were told."""
        self._events: dict[int, dict[Event, None]] = {}
        """Those that differ, by revision."""
        self._orders: dict[int, dict[tuple[str, ...], None]] = {}
        self._times: dict[int, int] = {}
        """When somebody was told first of a revision."""
        self._watches: list[ClientWatch] = []
        self._active: list[ClientWatch] = []
        self.position: dict[str, int] = {}
        """Identifies the last message that was taken."""

    def see(self, client: int, messages: Iterable[tuple[WatchRequest, WatchResponse]]) -> None:
        """Take all that the watches of a client were told. Raises Wrong."""
        request = None
        for asked, response in messages:
            self.position = {"client": client, "received_ns": response.time}
            if asked is not request:
                request = asked
                self._watches.append(ClientWatch(client, asked))
            events = response.events or ()
            self.events += len(events)
            self._budget.spend(1 + len(events))
            if not events and not response.is_progress_notify:
                continue  # it ends the watch, with an error or without
            self._watches[-1].see(response)
            for revision, together in groupby(events, key=lambda event: event.revision):
                self._keep(revision, list(together))
            newest, time = max(response.revision, self._watches[-1].last), response.time or _UNTIMED
            self._times[newest] = min(self._times.get(newest, time), time)

    def _keep(self, revision: int, events: list[Event]) -> None:
        """Keep what one watch was told of a revision."""
        known = self._events.setdefault(revision, {})
        for event in events:
            is_denied = self._has_creations and event.is_create is None
            known[replace(event, is_create=False) if is_denied else event] = None
        if len(events) > 1:
            self._orders.setdefault(revision, {})[tuple(event.key for event in events)] = None

    def complete(self) -> Iterator[tuple[int, int]]:
        """End the messages, and yield since when it is certain that there were some revisions."""
        self._watches.sort(key=lambda watch: -watch.first)
        revisions = sorted(self._times, reverse=True)
        times = list(accumulate(map(self._times.__getitem__, revisions), min))
        self._times.clear()
        return zip(reversed(times), reversed(revisions), strict=True)

    def told(self, revision: int) -> Told:
        """Return what was told of a revision. To be asked for each once, in order."""
        while self._watches and self._watches[-1].first <= revision:
            self._active.append(self._watches.pop())
        self._active = [watch for watch in self._active if watch.last >= revision]
        counts = [(watch, watch.count(revision)) for watch in self._active]
        self._budget.spend(len(counts))
        events, orders = self._events.pop(revision, ()), self._orders.pop(revision, ())
        return Told(revision, tuple(events), counts, tuple(orders))


def _difference(event: Event, store: Store, change: Keys) -> str | None:
    """Return what is wrong with an event, if `change` is what it tells of."""
    before, now = store.keys.get(event.key), change.get(event.key)
    is_put = event.type == "put-operation"
    if (
        event.key not in change
        or is_put is (now is None)
        or event.value.content != ("" if now is None else now.content)
    ):
        return f"which changed {_listed(_changed(*one) for one in change.items())}"
    if event.is_create is not None and event.is_create is not (before is None):
        return f"as if the key was {'new' if event.is_create else 'not new'}"
    previous = event.prev_value
    if previous is not None and (
        before is None
        or previous.value.content != before.content
        or previous.mod_revision != before.revision
        or (previous.version != before.version and (previous.version or store.has_versions))
    ):
        place = f"revision {previous.mod_revision}, version {previous.version}"
        return f"with the wrong previous value {shown(previous.value.content)} ({place})"
    return None


def _listed(texts: Iterable[str]) -> str:
    some = list(islice(texts, _LISTED_MAX + 1))
    return ", ".join(some[:_LISTED_MAX]) + (", ..." if len(some) > _LISTED_MAX else "")


def _changed(key: str, stored: Stored | None) -> str:
    return f"{shown(key)} {'removed' if stored is None else f'= {shown(stored.content)}'}"


def _shown(event: Event) -> str:
    is_put = event.type == "put-operation"
    what = f" = {shown(event.value.content)}" if is_put else " removed"
    return f"{shown(event.key)}{what} in revision {event.revision}"


def _watched(request: WatchRequest) -> str:
    if not request.with_prefix:
        return shown(request.key)
    return f"{shown(request.key)}..." if request.key else "all keys"

"""Judges the operations on an etcd store by the revisions in the answers, without a search.

Every answer carries the revision of the store, which rises by one with each change. That is the
order in which all took effect, but for requests without an answer:

1. Once somebody was told of a revision, no answer to a later call can have a lower one, and no
   later call can make that revision. That is all that real time demands.
2. So all revisions below it are complete and can be replayed. The request that was answered with
   a revision makes it out of the one before; then every other answer with it has to fit.
3. A revision that no answer claims was made by a request without an answer, called before anybody
   knew of the revision. All stores that this could have led to are kept, and the next answers and
   watchers choose among them.
4. Of a revision only what its change replaced is kept after its replay, for reads of the past.

A store is empty at revision 1. But only an answer or an event can show that the clients began
with a new store; without one, what cannot be replayed may be due to what the store held before.
"""

from collections import deque
from collections.abc import Iterator
from heapq import heappop, heappush
from itertools import islice
from typing import Final, NamedTuple

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Limits
from labrys.checkers.etcd.compactions import Compactions
from labrys.checkers.etcd.report import (
    Answer,
    Compact,
    Defragment,
    LeaseGrant,
    LeaseRevoke,
    Operation,
    Range,
    Txn,
    Undecided,
)
from labrys.checkers.etcd.store import Keys, Store, Wrong, assert_found
from labrys.checkers.etcd.watches import Watches
from labrys.checkers.history import FOREVER
from labrys.checkers.wording import at, shown

_STORES_MAX: Final = 1_000
"""More possible stores at a time are too many to go on."""
_KEYS_PER_MOVE: Final = 16


class Call(NamedTuple):
    """An operation and the client that did it."""

    client: int
    operation: Operation


class _Level:
    """The answers with one revision."""

    __slots__ = ("leases", "others", "writer")

    def __init__(self) -> None:
        self.writer: Call | None = None
        """The transaction that made the revision."""
        self.others: list[Call] = []
        self.leases: tuple[int, ...] = ()
        """Those that may exist from here on, though their grant had no answer."""


class Revisions:
    """Takes the operations of all clients in the order of their calls, and then the `end`.

    Both raise Wrong at the first answer that is wrong, and Undecided if nothing can be told.
    """

    def __init__(
        self, watches: Watches, *, has_versions: bool = False, budget: Budget | None = None
    ) -> None:
        """`watches` have been told everything. `has_versions`: as for a `Store`."""
        self._budget = budget or Budget(Limits())
        self._watches = watches
        self._proofs = watches.complete()
        self._known: list[tuple[int, int, bool]] = []
        """A heap of when a client was told of a revision, of which, and whether by a watch."""
        self._know_next_proof()
        self._newest = 1
        """The highest revision that somebody knew of before the last call."""
        self._news = deque([(-1, 1)])
        """When it rose, and to what: as far as it was not replayed."""
        self._levels: dict[int, _Level] = {}
        self._stores = [Store(has_versions=has_versions)]
        """What there may have been after the last revision that was replayed."""
        self._is_new = False
        """Whether it is certain that the store was new, and so empty, when the clients began."""
        self._made_after = -1
        """The last revision that was replayed cannot have been made before this time."""
        self._unanswered: dict[int, Call] = {}
        """Requests that may have taken effect, or may still do so."""
        self._compactions = Compactions()
        self.revision = 0
        """The last one that was replayed."""
        self.operations = 0
        self._current: Call | None = None
        """The request that is being judged, if a single request is."""
        self._is_replaying = False
        self.has_read = False
        """Whether an answer says what was in the store."""
        self.late = 0
        """How many revisions were made by requests without an answer."""

    def take(self, call: Call) -> None:
        """Judge one more operation, and all that is complete by now."""
        self.operations += 1
        self._budget.spend()
        operation = call.operation
        self._look_back_from(operation.call)
        self._current = call
        details, answer = operation.input.details, operation.output
        if isinstance(details, Compact) or answer.client_error:
            self._compactions.take(_who(call), operation, self._newest)
        elif answer.error:
            if isinstance(details, Txn | LeaseRevoke):
                self._unanswered[self.operations] = call
            elif isinstance(details, LeaseGrant) and details.lease:
                self._levels.setdefault(self._newest, _Level()).leases += (details.lease,)
        elif not isinstance(details, Defragment):
            self._place(call)

    def end(self) -> None:
        """Judge what is left."""
        self._look_back_from(FOREVER)
        self._replay(self._newest)
        self._current, self._is_replaying = None, False
        self._compactions.assert_explained()

    def position(self) -> dict[str, int]:
        """Identify what was being judged when Wrong was raised: a request, or else a revision."""
        if self._current is None:
            return {"revision": self.revision} if self._is_replaying else {}
        return {"client": self._current.client, "called_ns": self._current.operation.call}

    def _look_back_from(self, now: int) -> None:
        """Replay all revisions that no call from `now` on can add to."""
        known = self._known
        for time, revision in self._compactions.look_back_from(now):
            heappush(known, (time, revision, False))
        while known and known[0][0] < now:
            self._budget.spend()
            time, revision, is_proof = heappop(known)
            if revision > self._newest:
                self._newest = revision
                self._news.append((time, revision))
            if is_proof:
                self._know_next_proof()
        self._replay(self._newest - 1)

    def _know_next_proof(self) -> None:
        for time, revision in islice(self._proofs, 1):
            heappush(self._known, (time, revision, True))

    def _place(self, call: Call) -> None:
        """Put an answer to the others with its revision."""
        operation = call.operation
        revision = operation.output.revision
        is_writer = _has_written(operation)
        if revision < self._newest + is_writer:
            raise Wrong(
                f"Stale answer: {_who(call)} "
                f"{'that it created' if is_writer else 'that the store was at'} revision "
                f"{revision}, although revision {self._newest} had been "
                f"observed{at(self._news[-1][0])}, before that call"
            )
        heappush(self._known, (operation.ret, revision, False))
        level = self._levels.setdefault(revision, _Level())
        self.has_read |= is_writer and _has_read(operation)
        if not is_writer:
            level.others.append(call)
        elif level.writer is None:
            level.writer = call
        else:
            raise Wrong(
                f"Revision made twice: {_who(level.writer)} that it created revision {revision}, "
                f"but {_who(call)} the same"
            )

    def _replay(self, until: int) -> None:
        while self.revision < until:
            self.revision += 1
            level = self._levels.pop(self.revision, None) or _Level()
            self._current, self._is_replaying = level.writer, True
            try:
                if self.revision == 1:
                    self._is_new = bool(level.others)
                else:
                    self._make(level)
                for store in self._stores:
                    store.leases.update(level.leases)
                for call in level.others:
                    self._current = call
                    self._observe(call)
            except Wrong:
                if self._is_new:
                    raise
                raise Undecided(
                    "no client read the store before its first change, so its initial contents "
                    "are unknown",
                    "begin with a read of the empty store, as etcd's tests do",
                ) from None
            if level.others:
                self._made_after = max(self._made_after, level.others[-1].operation.call)

    def _make(self, level: _Level) -> None:
        """Make the next revision out of the one before, in all ways that are possible."""
        self._is_new |= self.revision == 2 and level.writer is not None
        told = self._watches.told(self.revision)
        ways: list[tuple[Store, Keys, int, Call]] = []
        wrong = ""  # no exception: with its traceback it would keep all stores of this call alive
        for store, number, call in self._candidates(level):
            self._spend(store, len(told.counts))
            try:
                change = self._change(store, call)
                if change:
                    told.assert_fits(store, change)
                    ways.append((store, change, number, call))
            except Wrong as reason:
                wrong = str(reason)
            if len(ways) > _STORES_MAX:
                raise Undecided(
                    f"more than {_STORES_MAX} combinations of requests without a response could "
                    f"have led to revision {self.revision}",
                    "record a watch of all keys, which shows which requests took effect",
                )
        if not ways:
            known_at = self._known_at()  # just before FOREVER if a message had no time
            raise Wrong(
                wrong
                or (
                    "Change from nowhere: no request could have created revision "
                    f"{self.revision}, which was "
                    f"observed{at(known_at) if known_at < FOREVER - 1 else ' by a watcher'}"
                )
            )
        self._is_new |= self.revision == 2 and bool(told.events)
        self.late += all(number for _, _, number, _ in ways)
        self._made_after = max(self._made_after, min(call.operation.call for *_, call in ways))
        self._stores = []
        for store, change, number, call in ways:
            self._spend(store)
            changed = store if len(ways) == 1 else store.copy()
            self._stores.append(_after(changed, change, number, call))
        self._forget_certain()

    def _candidates(self, level: _Level) -> Iterator[tuple[Store, int, Call]]:
        """Yield who may have made the next revision, with the store that it then was done to.

        A request without an answer comes with its number, any other with 0. Of equal requests
        without an answer, one stands for all: the others can take effect wherever it could.
        """
        if level.writer is not None:
            for store in self._stores:
                yield store, 0, level.writer
            return
        known_at = self._known_at()
        revokes = [
            (0, call)
            for call in level.others
            if isinstance(call.operation.input.details, LeaseRevoke)
        ]
        calls = [
            (number, call)
            for number, call in (*revokes, *self._unanswered.items())
            if call.operation.call <= known_at
        ]
        for store in self._stores:
            tried = set()
            for number, call in calls:
                self._budget.spend()
                if number not in store.late and (not number, call.operation.input) not in tried:
                    tried.add((not number, call.operation.input))
                    yield store, number, call

    def _spend(self, store: Store, more: int = 0) -> None:
        """Count the work of going through a store. Raises BudgetSpent."""
        self._budget.spend(1 + (len(store.keys) + more) // _KEYS_PER_MOVE)

    def _known_at(self) -> int:
        """Return since when it was known that there is the revision that is replayed now."""
        while self._news[0][1] < self.revision:
            self._news.popleft()
        return self._news[0][0]

    def _change(self, store: Store, call: Call) -> Keys:
        """Return what an operation changes if it takes effect now.

        Raises Wrong if it must be answered otherwise.
        """
        match call.operation.input.details:
            case Txn() as txn:
                try:
                    return store.play(txn, call.operation.output.txn)
                except Wrong as wrong:
                    raise self._wrong_answer(call, str(wrong)) from None
            case LeaseRevoke(lease=lease):
                return store.held_by(lease)
        return {}

    def _wrong_answer(self, call: Call, reason: str) -> Wrong:
        return Wrong(
            f"Wrong answer: {_who(call)} a result for revision {self.revision}, but {reason}"
        )

    def _forget_certain(self) -> None:
        """Forget the requests of which it is certain now that they took effect."""
        if len(self._stores) == 1:
            (store,) = self._stores
            for number in store.late:
                del self._unanswered[number]
            store.late = frozenset()

    def _observe(self, call: Call) -> None:
        """Keep the stores that explain an answer without a change."""
        left = []
        reason = ""
        for store in self._stores:
            self._spend(store)
            try:
                self._assert_answer(store, call.operation)
            except Wrong as wrong:
                reason = str(wrong)
            else:
                left.append(store)
        if not left:
            raise self._wrong_answer(call, reason)
        self._stores = left
        self._is_new = self._is_new or _shows_first_change(call.operation.output)
        self._forget_certain()

    def _assert_answer(self, store: Store, operation: Operation) -> None:
        """Raise Wrong if an operation without a change was to be answered otherwise."""
        answer = operation.output
        match operation.input.details:
            case Range() as asked:
                assert answer.range is not None, "checked by the reader"
                revision = self.revision
                if asked.revision > 0:
                    revision = asked.revision
                    self._assert_readable(revision, operation.call)
                    self._spend(store, self.revision - revision)
                assert_found(
                    store.at(revision), asked, answer.range, has_versions=store.has_versions
                )
                self.has_read = True
            case LeaseGrant(lease=lease):
                store.leases.add(lease)
            case LeaseRevoke(lease=lease):
                if lease not in store.leases:
                    raise Wrong(f"there was no lease {lease}")
                if kept := store.held_by(lease):
                    raise Wrong(f"{shown(next(iter(kept)))} was still there")
                store.leases.remove(lease)
            case Txn() as txn:
                if store.play(txn, answer.txn):
                    raise Wrong("it should have created a revision")
                self.has_read = True

    def _assert_readable(self, revision: int, called_at: int) -> None:
        """Raise Wrong if a revision did not exist yet, or had been compacted before the read."""
        if revision > self.revision:
            raise Wrong(f"there was no revision {revision} yet")
        if revision < self._compactions.before(max(called_at, self._made_after)):
            raise Wrong(f"revision {revision} had been compacted")


def _after(store: Store, change: Keys, number: int, call: Call) -> Store:
    """Return the store after a change that a request made; see `_candidates`."""
    store.become(change)
    if number:
        store.late |= {number}
        if isinstance(revoke := call.operation.input.details, LeaseRevoke):
            store.leases.discard(revoke.lease)
    return store


def _has_written(operation: Operation) -> bool:
    """Whether an answer says that a transaction made its revision."""
    txn, told = operation.input.txn, operation.output.txn
    if txn is None or told is None:
        return False
    steps = txn.on_failure if told.failure else txn.on_success
    return any(
        step.type == "put-operation" or result.deleted > 0
        for step, result in zip(steps or (), told.results or (), strict=False)
    )


def _has_read(operation: Operation) -> bool:
    """Whether a transaction that wrote also looked at the store."""
    txn = operation.input.txn
    assert txn is not None, "only those write"
    return bool(txn.conditions) or any(
        step.type == "range-operation" for step in txn.on_success or ()
    )


def _shows_first_change(answer: Answer) -> bool:
    """Whether an answer has a key as revision 2 left it."""
    results = [answer.range] if answer.range else answer.txn and answer.txn.results
    return any(one.mod_revision == 2 for found in results or () for one in found.kvs or ())


def _who(call: Call) -> str:
    """Say who was answered, and when."""
    operation = call.operation
    return f"client {call.client}'s {operation.input.type} reported{at(operation.ret)}"

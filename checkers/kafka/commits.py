"""Committed offsets in a kafka history: a consumer that begins there must not miss a message.

    commit_offsets {key: offset}            all up to these offsets has been processed
    list_committed_offsets [key, ...]       completed as {key: offset}

A listing may be old. A store may list the committed offsets or the offsets that follow them, but
it has to keep to one of these meanings, or a consumer could not know where to begin.

A commit counts from its invocation on, unless it failed. One that failed with a conflict on one
of several keys may have been done for the others, so it counts too.
"""

from bisect import bisect_left, insort
from collections.abc import Sequence
from typing import Final

from labrys.checkers.by_key import Tally
from labrys.checkers.history import Operation
from labrys.checkers.kafka.consumers import BEGINNING
from labrys.checkers.kafka.logs import Logs
from labrys.checkers.kafka.steps import COMMIT, LIST, Record
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import ended
from labrys.checkers.run.errors import error_code
from labrys.checkers.support.pace import paced
from labrys.checkers.wording import answered, key_name

SKIPPED: Final = "skipped"
_CONFLICTS: Final = frozenset({"mismatch", "not-found", "key-already-exists", "txn-conflict"})
"""Errors that a node may pass on from its storage, when it has committed some of the keys."""


def offsets_of(operation: Operation) -> dict[str, int]:
    """Return what was committed, or listed. Raises `HistoryError` for other values."""
    if operation.f == LIST and not operation.is_ok:
        return {}
    offsets = operation.invoke.value if operation.f == COMMIT else operation.value
    if not isinstance(offsets, dict) or any(type(one) is not int for one in offsets.values()):
        raise wanted(operation, "{key: offset}", offsets)
    return offsets


def look_at_listings(operations: Sequence[Operation], logs: Logs, tally: Tally) -> None:
    """Find listed offsets that are further than anybody has committed."""
    commits = [one for one in operations if one.f == COMMIT and _may_be_done(one)][::-1]
    listings = [one for one in operations if one.f == LIST and one.is_ok]
    committed: dict[str, list[int]] = {}
    """By key, in ascending order."""
    exact: Operation | None = None
    """A listing which shows that the store lists the committed offsets themselves."""
    following: list[tuple[Operation, str]] = []
    for listing in paced(sorted(listings, key=lambda one: one.ret or 0), tally.budget):
        while commits and commits[-1].call < (listing.ret or 0):
            for key, offset in offsets_of(commits.pop()).items():
                insort(committed.setdefault(key, [BEGINNING]), offset)
        for key, offset in offsets_of(listing).items():
            offsets = committed.get(key, [BEGINNING])
            first = logs.after(key, offsets[-1])
            if first is not None and (first.offset or 0) < offset:
                _tell_of_skip(listing, offset, first, logs, tally)
            elif BEGINNING < offsets[-1] < offset:
                following.append((listing, key))
            elif exact is None and _is_exact(key, offset, offsets, logs):
                exact = listing
    if exact is not None:
        for listing, key in following:
            _tell_of_following(listing, key, exact, tally)


def _may_be_done(commit: Operation) -> bool:
    """Whether a commit may have had an effect, for at least one of its keys."""
    if commit.completion is None or not commit.is_fail:
        return True
    return len(offsets_of(commit)) > 1 and error_code(commit.completion) in _CONFLICTS


def _is_exact(key: str, offset: int, committed: Sequence[int], logs: Logs) -> bool:
    """Whether a listed offset was committed, and is not the one that follows another commit."""
    place = bisect_left(committed, offset)
    if not 0 < place < len(committed) or committed[place] != offset:
        return False
    following = logs.after(key, committed[place - 1])
    return following is not None and (following.offset or 0) < offset


def _tell_of_skip(listing: Operation, offset: int, first: Record, logs: Logs, tally: Tally) -> None:
    said = answered(listing, f"the committed offset {offset}")
    tally.tell(
        SKIPPED,
        f"Skipped: {said}, which is past {first.name}; no client had committed that far.",
        [first.by.call, listing.call],
        [*logs.facts(first), ended(listing, f"listed offset {offset} as committed")],
        moment=listing.ret,
    )


def _tell_of_following(listing: Operation, key: str, exact: Operation, tally: Tally) -> None:
    offset = f"offset {offsets_of(listing)[key]} of key {key_name(key)}"
    tally.tell(
        SKIPPED,
        f"Skipped: {answered(listing, f'the committed {offset}')}; no client had committed that "
        f"far, and op {exact.call} shows that the store reports the last processed offset rather "
        "than the next one.",
        [exact.call, listing.call],
        [ended(exact, "listed a committed offset itself"), ended(listing, f"listed {offset}")],
        moment=listing.ret,
    )

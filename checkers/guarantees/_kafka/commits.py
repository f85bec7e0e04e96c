"""Committed offsets in a kafka history: a consumer that begins there must not miss a message.

    commit_offsets {key: offset}            all up to these offsets has been processed
    list_committed_offsets [key, ...]       completed as {key: offset}

A listing may be old. A commit counts from its invocation on, whatever its outcome: one that failed
for some of its keys may have been done for the others.
"""

from collections.abc import Sequence
from typing import Final

from labrys.checkers._support.pace import paced
from labrys.checkers.by_key import Tally
from labrys.checkers.guarantees._kafka.consumers import BEGINNING
from labrys.checkers.guarantees._kafka.logs import Logs
from labrys.checkers.guarantees._kafka.steps import COMMIT, LIST
from labrys.checkers.history import Operation
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import ended
from labrys.checkers.wording import answered

SKIPPED: Final = "skipped"


def offsets_of(operation: Operation) -> dict[str, int]:
    """Return what was committed, or listed. Raises `HistoryError` for other values."""
    if operation.f == LIST and not operation.is_ok:
        return {}
    offsets = operation.invoke.value if operation.f == COMMIT else operation.value
    if not isinstance(offsets, dict) or any(type(one) is not int for one in offsets.values()):
        raise wanted(operation, "{key: offset}", offsets)
    return offsets


def look_at_listings(operations: Sequence[Operation], logs: Logs, tally: Tally) -> None:
    """Find listed offsets that are past a message which nobody has committed."""
    commits = [one for one in operations if one.f == COMMIT][::-1]
    listings = [one for one in operations if one.f == LIST and one.is_ok]
    committed: dict[str, int] = {}
    for listing in paced(sorted(listings, key=lambda one: one.ret or 0), tally.budget):
        while commits and commits[-1].call < (listing.ret or 0):
            for key, offset in offsets_of(commits.pop()).items():
                committed[key] = max(offset, committed.get(key, BEGINNING))
        for key, offset in offsets_of(listing).items():
            first = logs.after(key, committed.get(key, BEGINNING))
            if first is not None and (first.offset or 0) < offset:
                said = answered(listing, f"the committed offset {offset}")
                tally.tell(
                    SKIPPED,
                    f"Skipped: {said}, which is past {first.name}; no client had committed that "
                    "far.",
                    [first.by.call, listing.call],
                    [*logs.facts(first), ended(listing, f"listed offset {offset} as committed")],
                    moment=listing.ret,
                )

"""Events in the order of their times, of which several can have the same.

What ends at the moment at which another begins is taken to overlap with it. That has a limit: a
client that ends one operation and begins the next in the same moment did the first one first. If
two clients do that at once, no order of the events lets all overlap that may have done so. Then
`are_tied` says so, and a violation only counts if it is one in the `loosened` events, too.
"""

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import TypeAlias

import msgspec

from labrys.checkers.formats.streaming.store import IN_MEMORY, Entry, Ranked, clients_of
from labrys.checkers.op import Op, OpType

Entries: TypeAlias = list[tuple[Op, int]]
"""Ops, each with its line."""


def by_time(entries: Entries) -> Entries:
    """Sort by time, and what happened at the same moment so that as much as possible overlaps."""
    return IN_MEMORY.sort(ranked_by_time(entries))


def ranked_by_time(entries: Iterable[Entry]) -> Iterator[Ranked]:
    """Rank entries for `by_time`."""
    latest: dict[int | str, tuple[int, int]] = {}
    now = -1
    for entry in entries:
        op = entry[0]
        now = op.time if op.time >= 0 else now  # remarks may have no time
        before, step = latest.get(op.process, (-1, 0))
        step = step + 1 if before == now else int(op.type is not OpType.INVOKE)
        latest[op.process] = rank = now, step
        yield rank, entry


def are_tied(entries: Iterable[Entry]) -> bool:
    """Whether an operation stands before another one that began in the moment in which it ended."""
    for _, moment in groupby(clients_of(entries), key=lambda op: op.time):
        ended: set[int | str] = set()
        for op in moment:
            if op.type is not OpType.INVOKE:
                ended.add(op.process)
            elif not ended <= {op.process}:
                return True
    return False


def loosened(entries: Iterable[Entry]) -> Entries:
    """Let all overlap that may have done so, each operation as one of a client of its own.

    Nothing is left where that would take a lock from its holder: then nobody can tell.
    """
    if any(op.f == "release" for op in clients_of(entries)):
        return []
    fresh = 0
    numbers: dict[int | str, int] = {}
    found: Entries = []
    for op, line in entries:
        if op.is_client:
            if op.type is OpType.INVOKE:
                numbers[op.process] = fresh = fresh + 1
            op = msgspec.structs.replace(op, process=numbers[op.process], index=-1)
            found.append((op, line))
    return sorted(found, key=lambda entry: (entry[0].time, entry[0].type is not OpType.INVOKE))

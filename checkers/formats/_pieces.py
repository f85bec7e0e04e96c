"""Reads a file of another recorder piece by piece, with the readers of whole files."""

from collections.abc import Iterable, Iterator

from labrys.checkers.formats._store import Entry, Store
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.json_events import read_lines
from labrys.checkers.live.register import Unfit


def entries_of(events: EventFile, store: Store) -> Iterable[Entry]:
    if events.form != "jsonl":
        raise Unfit(f"its format is {events.form}")
    return store.keep(_entries(events))


def _entries(events: EventFile) -> Iterator[Entry]:
    before = 0
    for piece in events.pieces():
        read = read_lines(piece)
        yield from zip(read.ops, (before + line for line in read.lines), strict=True)
        before += piece.count(b"\n")

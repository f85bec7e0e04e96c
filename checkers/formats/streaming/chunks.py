"""Reads a file of another recorder piece by piece, with the readers of whole files.

Those conclude some things from all records together, such as the unit of time. So the pieces must
all lead to the same guesses, or the file is left to be read as a whole.
"""

import codecs
import math
from collections.abc import Iterable, Iterator
from itertools import chain, count
from operator import itemgetter
from typing import Final, NamedTuple

from labrys.checkers.formats.edn_lines import read_pieces
from labrys.checkers.formats.event import Events, assert_ok_without_error
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.intervals import by_times, entries_of, in_order
from labrys.checkers.formats.read import (
    EMPTY_READ,
    FIXED,
    assert_named,
    may_be_absent,
    read_pairs,
    read_text,
)
from labrys.checkers.formats.records.records import MIXED_KEYS
from labrys.checkers.formats.records.table import DELIMITERS, header_of
from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.formats.streaming.store import Entry, Ranked, Store
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op

_PIECES_AT_ONCE: Final = 8
_BATCH: Final = 1_000
_SORTED_AT_ONCE: Final = 10_000
_WHOLE: Final = "whole operations"


class Read(NamedTuple):
    """The events of a file, and what else `Events` says of them."""

    entries: Iterable[Entry]
    about: Events


def read_in_pieces(file: EventFile, store: Store) -> Read:
    """Put the events of a file into a store. Raises Unfit, and what the readers raise."""
    seen: list[Events] = []
    kept = store.keep(entry for events in _agreeing(file, seen) for entry in _entries(events))
    about = seen[0] if seen else Events([], ())
    about = about._replace(torn=about.torn or file.readings["torn"])
    if _WHOLE not in about.guesses:
        return Read(kept, about)
    ordered, by_time = in_order(kept, store)
    return Read(ordered, about._replace(by_time=by_time))


def read_once(file: EventFile) -> Iterator[list[Op]]:
    """Yield the events of a file whose lines are in order, or nearly so if they are whole
    operations. Raises Unfit, and what the readers raise."""
    seen: list[Events] = []
    pieces = _agreeing(file, seen)
    first = next(pieces, Events([], ()))
    assert_named(file.name, first, file.layout)
    highest, spare = -1, None

    def checked() -> Iterator[Events]:
        nonlocal highest
        for events in chain([first], pieces):
            if events.is_foreign and may_be_absent(events.ops, file.layout):
                raise Unfit(EMPTY_READ)
            if events.by_time:
                raise Unfit("its order depends on later lines")
            if _WHOLE in events.guesses:
                processes = {op.process for op in events.ops}
                highest = max([highest, *(one for one in processes if isinstance(one, int))])
                if "release" in {op.f for op in events.ops} or highest >= (spare or math.inf):
                    raise Unfit("its order depends on later lines")
            yield events

    def spares() -> Iterator[int]:
        nonlocal spare
        yield from count(spare := highest + 1)

    if _WHOLE in first.guesses:
        entries = by_times(chain.from_iterable(map(_entries, checked())), _nearly_sorted, spares())
        yield from in_batches(map(itemgetter(0), entries), _BATCH)
    else:
        yield from (events.ops for events in checked())
    file.readings = {"torn": (bool(seen) and seen[0].torn) or file.readings["torn"]}


def _nearly_sorted(ranked: Iterable[Ranked]) -> Iterator[Entry]:
    """Sort entries that are near their places. Raises Unfit if one comes too late."""
    held: list[Ranked] = []
    done = None
    for batch in in_batches(ranked, _SORTED_AT_ONCE):
        held += batch
        held.sort(key=itemgetter(0))
        if done is not None and held[0][0] < done:
            raise Unfit("its lines are far from the order of their times")
        if ready := held[:-_SORTED_AT_ONCE]:
            done, held = ready[-1][0], held[-_SORTED_AT_ONCE:]
            yield from map(itemgetter(1), ready)
    yield from map(itemgetter(1), held)


def _entries(events: Events) -> Iterator[Entry]:
    return zip(events.ops, events.lines, strict=True)


def _agreeing(file: EventFile, seen: list[Events]) -> Iterator[Events]:
    """Yield the events of each piece. `seen` gets what is known of all of them so far."""
    if file.joined:
        raise Unfit("its files are joined")
    is_edn = file.form not in ("jsonl", *DELIMITERS)
    if file.form in FIXED or (is_edn and file.layout):
        raise Unfit(f"its format is {file.form}")
    for events in _of_edn(file) if is_edn else _of_records(file):
        about = events._replace(ops=[], lines=())
        seen[:] = [_together(seen[0], about) if seen else about]
        if MIXED_KEYS in about.guesses:  # 1 in one piece would be taken for "1" in another
            raise Unfit(f"it has {MIXED_KEYS}")
        yield events


def _together(before: Events, now: Events) -> Events:
    if before.torn:
        raise Unfit("the file does not have one record per line")
    if differing := before.guesses ^ now.guesses:
        raise Unfit(f"only a part of it has: {min(differing)[:60]}")
    return now._replace(
        fields=before.fields | now.fields,
        is_foreign=before.is_foreign or now.is_foreign,
    )


def _of_edn(file: EventFile) -> Iterator[Events]:
    for events in read_pieces(_texts(file)):
        assert_ok_without_error(events, are_remarks=True)
        yield events


def _of_records(file: EventFile) -> Iterator[Events]:
    """Yield what each piece of JSON or of a table has; whole operations as they are written."""
    header, lines_before, are_whole = None, 0, True
    for lines in _texts(file):
        text = lines if header is None else header + lines
        found = read_pairs(text, file.form, file.layout) if are_whole else None
        if found is None:
            events, are_whole = read_text(text, file.form, file.layout), False
        else:
            pairs = list(entries_of(found[0]))
            events = found[1]._replace(ops=[op for op, _ in pairs], lines=[n for _, n in pairs])
        yield events._replace(lines=[lines_before + line for line in events.lines])
        header = _header(lines, file) if header is None else header
        lines_before += text.count(b"\n") - header.count(b"\n")


def _header(lines: bytes, file: EventFile) -> bytes:
    """Return the lines that each piece has to begin with."""
    if file.form not in DELIMITERS:
        return b""
    header = header_of(lines.decode(), DELIMITERS[file.form], file.layout)
    if header is None:
        raise Unfit("the file does not begin with a header row")
    return b"".join(lines.splitlines(keepends=True)[: header.line])


def _texts(file: EventFile) -> Iterator[bytes]:
    """Yield whole lines, always many: the last few would say too little for the guesses."""
    last = None
    for pieces in in_batches(file.pieces(), _PIECES_AT_ONCE):
        text = b"".join(pieces)
        if last is None:
            last = text.removeprefix(codecs.BOM_UTF8)
        elif len(pieces) < _PIECES_AT_ONCE:
            last += text
        else:
            yield last
            last = text
    if last:
        yield last

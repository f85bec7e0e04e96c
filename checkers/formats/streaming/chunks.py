"""Reads a file of another recorder piece by piece, with the readers of whole files.

Those conclude some things from all records together, such as the unit of time. So the pieces must
all lead to the same guesses, or the file is left to be read as a whole.
"""

import codecs
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from labrys.checkers.formats.edn_lines import read_pieces
from labrys.checkers.formats.event import Events, assert_ok_without_error
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.intervals import entries_of, in_order
from labrys.checkers.formats.read import FIXED, read_pairs, read_text
from labrys.checkers.formats.records.records import MIXED_KEYS
from labrys.checkers.formats.records.table import DELIMITERS, header_of
from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.formats.streaming.store import Entry, Store
from labrys.checkers.long.register import Unfit

_PIECES_AT_ONCE: Final = 8
_WHOLE: Final = "whole operations"


class Read(NamedTuple):
    """The events of a file, and what else `Events` says of them."""

    entries: Iterable[Entry]
    about: Events


def read_in_pieces(file: EventFile, store: Store) -> Read:
    """Put the events of a file into a store. Raises Unfit, and what the readers raise."""
    if file.joined:
        raise Unfit("its files are joined")
    is_edn = file.form not in ("jsonl", *DELIMITERS)
    if file.form in FIXED or (is_edn and file.layout):
        raise Unfit(f"its format is {file.form}")
    seen: list[Events] = []

    def entries() -> Iterator[Entry]:
        for events in of_edn(file) if is_edn else _of_records(file):
            about = events._replace(ops=[], lines=())
            seen[:] = [_together(seen[0], about) if seen else about]
            yield from zip(events.ops, events.lines, strict=True)

    kept = store.keep(entries())
    about = seen[0] if seen else Events([], ())
    about = about._replace(torn=about.torn or file.readings["torn"])
    if MIXED_KEYS in about.guesses:  # 1 in one piece would be taken for "1" in another
        raise Unfit(f"it has {MIXED_KEYS}")
    if _WHOLE not in about.guesses:
        return Read(kept, about)
    ordered, by_time = in_order(kept, store)
    return Read(ordered, about._replace(by_time=by_time))


def _together(before: Events, now: Events) -> Events:
    if before.torn:
        raise Unfit("the file does not have one record per line")
    if differing := before.guesses ^ now.guesses:
        raise Unfit(f"only a part of it has: {min(differing)[:60]}")
    return now._replace(
        fields=before.fields | now.fields,
        is_foreign=before.is_foreign or now.is_foreign,
    )


def of_edn(file: EventFile) -> Iterator[Events]:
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

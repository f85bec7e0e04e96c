"""The normal form of a history that is not held in memory: a file as labrys records them.

There, clients have numbers and do not continue after an `info`, keys have a field of their own, the
lines are the order, and an invocation has the value that happened. What judges events while it
reads them can rely on that, and need not know the habits of recorders. A file that is like this is
its own normal form. Any other is rewritten by the rules that `read_any` applies in memory.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from itertools import islice
from typing import IO, Any, Final, NamedTuple

import msgspec

from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.keyed import entries_by_value, is_keyed
from labrys.checkers.formats.order import (
    Order,
    about_ties,
    numbers_for_names,
    reordered,
    with_number,
)
from labrys.checkers.formats.read import EMPTY_READ, PAIRS, assert_named, may_be_absent
from labrys.checkers.formats.streaming.spool import (
    OnDisk,
    append,
    in_batches,
    path_of,
    scratch_file,
)
from labrys.checkers.formats.streaming.store import Entry, Store
from labrys.checkers.formats.streaming.validation import assert_normal, paired
from labrys.checkers.formats.text_file import LineError
from labrys.checkers.history import ORDER, UNTIMED, Pairing
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict

_BATCH: Final = 1_000


class Normal(NamedTuple):
    """A history in its normal form."""

    events: EventFile
    readings: Mapping[str, Any]
    clients: Mapping[int, int] = {}
    """By process that continues for another one: the first number of the client."""
    doubts: Mapping[Verdict, str] = {}
    """The verdicts that another way to read the file has to confirm, each with the reason."""


@contextmanager
def normalised(events: EventFile) -> Iterator[Normal]:
    """Let this block read a file in its normal form.

    Raises Unfit if it can only be read as a whole, which also tells where it is wrong.
    """
    if _is_normal(events):
        yield Normal(events, events.readings)
        return
    with scratch_file() as file:
        with scratch_file() as scratch:
            try:
                normal = _rewritten(events, OnDisk(scratch), file)
            except LineError as error:
                raise Unfit(f"line {error.line}: {error}") from None
            except (ValueError, RecursionError) as error:
                raise Unfit(str(error)) from None
        yield normal


def _is_normal(events: EventFile) -> bool:
    pairing = Pairing()
    try:
        if events.keyed or (events.keyed is None and is_keyed(events.plain()) is not False):
            return False
        for batch in events.plain_batches():
            paired(pairing, batch)
            assert_normal(pairing)
    except Unfit:
        return False
    return True


def _rewritten(events: EventFile, store: Store, file: IO[bytes]) -> Normal:
    from labrys.checkers.formats.streaming.chunks import read_in_pieces  # it loads all readers

    entries, about = read_in_pieces(events, store)
    assert_named(events.name, about._replace(ops=[*islice(_ops(entries), 1)]), events.layout)
    readings: dict[str, Any] = {"torn": about.torn}
    doubts: dict[Verdict, str] = {}
    keyed = is_keyed(_ops(entries)) if events.keyed is None else events.keyed
    if keyed:
        entries, readings["keyed"] = entries_by_value(entries, store), True
    elif keyed is None:
        doubts[Verdict.INVALID] = PAIRS
    if about.is_foreign and may_be_absent(_ops(entries), events.layout):
        doubts[Verdict.INVALID] = EMPTY_READ
    if numbers := numbers_for_names(_ops(entries)):
        entries = store.keep((with_number(op, numbers), line) for op, line in entries)
        readings["clients"] = numbers
    try:
        order, pairing = Order(entries), _pairing_of(entries, monotonic=True)
    except Unfit:
        order = reordered(entries, store)
        pairing = _pairing_of(order.entries, monotonic=False)
    if order.name == UNTIMED:
        raise Unfit("it has no invocations")
    if order.name:
        readings[ORDER] = order.name
    for doubt in (*order.doubts, *(about_ties(entries) if about.by_time else ())):
        doubts[Verdict.INVALID] = doubt.reason
        if not doubt.only_invalid:
            doubts[Verdict.VALID] = doubt.reason
    if pairing.overruled:
        doubts[Verdict.INVALID] = (
            "some operations ended ok with a value that differs from their invocation"
        )
    encode = msgspec.json.Encoder().encode_lines
    for batch in in_batches(_as_happened(order.entries, pairing.happened), _BATCH):
        append(file, encode(batch))
    return Normal(EventFile(path_of(file), keyed=False), readings, order.clients, doubts)


def _pairing_of(entries: Iterable[Entry], *, monotonic: bool) -> Pairing:
    pairing = Pairing(monotonic=monotonic)
    for batch in in_batches(_ops(entries), _BATCH):
        paired(pairing, batch)
    return pairing


def _as_happened(entries: Iterable[Entry], happened: Mapping[int, Any]) -> Iterator[Op]:
    for position, op in enumerate(_ops(entries)):
        index = position if op.index < 0 else op.index
        value, error = happened.get(index, op.value), None if op.type is OpType.OK else op.error
        yield msgspec.structs.replace(op, index=index, value=value, error=error)


def _ops(entries: Iterable[Entry]) -> Iterator[Op]:
    return (op for op, _ in entries)

"""The normal form of a history that is not held in memory: a file as labrys records them.

There, clients have numbers and do not continue after an `info`, keys have a field of their own, the
lines are the order, and an invocation has the value that happened. What judges events while it
reads them can rely on that, and need not know the habits of recorders. A file that is like this is
its own normal form. Any other is rewritten by the rules that `read_any` applies in memory.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import IO, Any, Final, NamedTuple

import msgspec

from labrys.checkers.formats._conduct import Conduct
from labrys.checkers.formats._pieces import entries_of
from labrys.checkers.formats._spool import OnDisk, append, in_batches, scratch_file
from labrys.checkers.formats._store import Entry, Store
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.keyed import _by_value, is_keyed
from labrys.checkers.formats.order import _numbers_for_names, _Order, _reordered, _with_number
from labrys.checkers.formats.text_file import LineError
from labrys.checkers.history import ORDER, UNTIMED
from labrys.checkers.live.register import Unfit
from labrys.checkers.op import Op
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
        yield normal


def _is_normal(events: EventFile) -> bool:
    conduct = Conduct()
    try:
        if events.keyed is None and is_keyed(events._plain()) is not False:
            return False
        for batch in events._plain_batches():
            conduct.see(batch)
            if conduct.happened:
                return False
    except Unfit:
        return False
    return True


def _rewritten(events: EventFile, store: Store, file: IO[bytes]) -> Normal:
    entries = entries_of(events, store)
    readings = dict(events.readings)
    doubts: dict[Verdict, str] = {}
    keyed = is_keyed(_ops(entries)) if events.keyed is None else events.keyed
    if keyed:
        entries, readings["keyed"] = _by_value(entries, store), True
    elif keyed is None:
        doubts[Verdict.INVALID] = "every value is a pair, which may be [key, value]"
    if numbers := _numbers_for_names(_ops(entries)):
        entries = store.keep((_with_number(op, numbers), line) for op, line in entries)
        readings["clients"] = numbers
    try:
        order, conduct = _Order(entries), _conduct_of(entries, monotonic=True)
    except Unfit:
        order = _reordered(entries, store)
        conduct = _conduct_of(order.entries, monotonic=False)
    if order.name == UNTIMED:
        raise Unfit("it has no invocations")
    if order.name:
        readings[ORDER] = order.name
    for doubt in order.doubts:
        doubts[Verdict.INVALID] = doubt.reason
        if not doubt.only_invalid:
            doubts[Verdict.VALID] = doubt.reason
    if conduct.is_overruled:
        doubts[Verdict.INVALID] = "some operations ended ok with another value than they began with"
    encode = msgspec.json.Encoder().encode_lines
    for batch in in_batches(_as_happened(order.entries, conduct.happened), _BATCH):
        append(file, encode(batch))
    path = f"/proc/self/fd/{file.fileno()}"
    return Normal(EventFile(path, keyed=False), readings, order.clients, doubts)


def _conduct_of(entries: Iterable[Entry], *, monotonic: bool) -> Conduct:
    conduct = Conduct(monotonic=monotonic)
    conduct.see(_ops(entries))
    return conduct


def _as_happened(entries: Iterable[Entry], happened: Mapping[int, Any]) -> Iterator[Op]:
    for position, op in enumerate(_ops(entries)):
        index = position if op.index < 0 else op.index
        yield msgspec.structs.replace(op, index=index, value=happened.get(index, op.value))


def _ops(entries: Iterable[Entry]) -> Iterator[Op]:
    return (op for op, _ in entries)

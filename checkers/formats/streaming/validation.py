"""Takes events in batches just as they were written, as long as that is all there is to them."""

from collections import deque
from collections.abc import Iterator
from copy import copy
from itertools import chain

from labrys.checkers.formats.event import KeyNames
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.keyed import is_keyed, plainly_split
from labrys.checkers.formats.order import numbers_for_names
from labrys.checkers.formats.read import AUTO, detect
from labrys.checkers.history import HistoryError, Operation, Pairing, as_completed
from labrys.checkers.long.pairing import numbered
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op


def operations_in(file: EventFile, pairing: Pairing) -> Iterator[list[Operation]]:
    """Yield what a pairing makes of a file, many operations at a time. Raises Unfit."""
    for batch in _with_keys(file):
        yield paired(pairing, batch)
        assert_normal(pairing)


def events_in(file: EventFile) -> Iterator[Op]:
    """Return the numbered events of a file. Raises Unfit at once, having read it to its end."""
    if file.form == AUTO:
        file.form = detect(file.path)
    deque(operations_in(file, Pairing()), maxlen=0)
    return numbered(chain.from_iterable(_with_keys(file)))


def _with_keys(file: EventFile) -> Iterator[list[Op]]:
    """Yield the events with their keys, in one pass."""
    batches = _of_any_format(file)
    first = next(batches, [])
    if file.keyed or (file.keyed is None and is_keyed(first)):
        names = KeyNames()
        for batch in chain([first], batches):
            if (split := plainly_split(batch, names)) is None:
                raise Unfit("some of its values have no key")
            yield split
        file.readings["keyed"] = True
    elif file.keyed is None and is_keyed(chain.from_iterable(_of_any_format(file))) is not False:
        raise Unfit("its keys may be in its values")
    else:
        yield from chain([first], batches)


def _of_any_format(file: EventFile) -> Iterator[list[Op]]:
    as_is = copy(file)
    as_is.keyed = False
    try:
        batches = as_is.plain_batches()
        yield next(batches, [])
    except Unfit:
        from labrys.checkers.formats.streaming.chunks import read_once  # it loads all readers

        batches = read_once(as_is)
    try:
        yield from batches
    except (ValueError, RecursionError) as error:
        raise Unfit(str(error)) from None
    file.readings = as_is.readings


def paired(pairing: Pairing, ops: list[Op]) -> list[Operation]:
    """Pair the next events. Raises Unfit if they are no history as they stand."""
    remarks = len(pairing.remarks)
    try:
        begun = pairing.add(ops)
    except HistoryError as error:
        raise Unfit(str(error)) from None
    if numbers_for_names(pairing.remarks[remarks:]):
        raise Unfit("its clients have names")
    return begun


def assert_normal(pairing: Pairing) -> None:
    """Raise Unfit if the events so far are a history, but not one in normal form."""
    if pairing.happened:
        raise Unfit("an operation completed with a value that differs from its invocation")
    if pairing.has_ok_with_error:
        raise Unfit("an operation has the type ok but also an error")


def as_happened(begun: Op, end: Op) -> Op:
    """Return an invocation with the value that its completion gives it. Raises Unfit."""
    try:
        return as_completed(begun, end)
    except HistoryError as error:
        raise Unfit(str(error)) from None

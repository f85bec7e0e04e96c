"""Events as people write them, made ops of ours.

Records with other fields than ours are read by `_records`, which is loaded only for them.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.formats.records.layout import (
    IGNORE,
    USUAL,
    Layout,
    UnclearLine,
    field_is,
    word_of,
)
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.text import json_text

SECOND_NS: Final = 1_000_000_000
_STEPS: Final = (["r"], ["read"], ["w"], ["write"], ["append"])
_FIELDS: Final = frozenset(Op.__struct_fields__)


class Events(NamedTuple):
    """What was read of a text."""

    ops: list[Op]
    lines: Sequence[int]
    """The line of each op."""
    torn: bool = False
    """Whether the text ends in half an event, which was left out."""
    by_time: bool = False
    """Whether the order was made from the times, of which several can be the same."""
    guesses: frozenset[str] = frozenset()
    """What was concluded from all events together, such as the unit of time. The pieces of a file
    say the same as the whole only if each leads to the same guesses."""
    fields: frozenset[str] = frozenset()
    """The names of the records' fields, if they were read with a layout."""
    is_foreign: bool = False
    """Whether some records were no events with a type and an `f` like ours."""


class KeyNames:
    """What the objects of a history are called, by their keys."""

    def __init__(self) -> None:
        self.known: dict[int | str, str] = {}
        """The names of the plain keys so far."""
        self._keys: dict[str, str] = {}

    def name(self, key: Any) -> str:
        """Return the name of an object. Raises `ValueError` if another key has it: 1 beside "1"."""
        name, text = key_text(key), json_text(key)
        if (other := self._keys.setdefault(name, text)) != text:
            raise ValueError(f"the keys {text} and {other} would be treated as the same key")
        if type(key) in (int, str):
            self.known[key] = name
        return name


def events_of(
    events: Sequence[tuple[Any, int]], *, torn: bool = False, layout: Layout = USUAL
) -> Events:
    """Return the events of a file's records, each given by its fields and its line.

    The records are events, or whole operations if the first is one. Raises `LineError`.
    """
    from labrys.checkers.formats.intervals import are_whole, operations_in
    from labrys.checkers.formats.records.event_records import events_in
    from labrys.checkers.formats.records.records import Records

    records = Records(events, layout)
    return (operations_in if are_whole(records) else events_in)(records)._replace(torn=torn)


def op_of(fields: Mapping[str, Any], *, in_seconds: bool = False) -> Op:
    """Return the op that an event with these fields is. Raises `ValueError` saying what is wrong.

    A time may be a number of nanoseconds or, where some have a fraction, `in_seconds`; or a date
    and time. Other names for our fields are for `events_of`, which sees all events.
    """
    known = {name: value for name, value in fields.items() if name in _FIELDS and value is not None}
    if "key" in known:
        known["key"] = key_text(known["key"])
    if "time" in known and (in_seconds or type(known["time"]) is not int):
        from labrys.checkers.formats.records.times import nanoseconds

        time = known["time"]
        known["time"] = nanoseconds(time, 1 if isinstance(time, str) else SECOND_NS)
    for name in ("process", "index"):  # tables have 0.0 in a column with gaps
        if type(known.get(name)) is float and known[name].is_integer():
            known[name] = int(known[name])
    _assert_text(known)
    try:
        op = msgspec.convert(known, Op)
    except msgspec.ValidationError as error:
        hint = f"; the types are {', '.join(OpType)}" if "enum" in str(error) else ""
        raise ValueError(f"not a history event: {error}{hint}") from None
    if not _FIELDS.issuperset(fields):
        from labrys.checkers.formats.records.event_records import assert_nothing_more

        assert_nothing_more(dict(fields))
    return op


def key_text(key: Any) -> str:
    """Return how an object is called: its name, or the JSON text of what is no string."""
    return key if isinstance(key, str) else json_text(key)


def is_transaction(value: Any) -> bool:
    """Whether a value is a list of reads, writes and appends, such as [["r", k, v]]."""
    is_list = isinstance(value, list) and bool(value)
    return is_list and all(isinstance(one, list) and one[:1] in _STEPS for one in value)


def assert_ok_without_error(events: Events, *, are_remarks: bool = False) -> None:
    """Raise `LineError` for an event that is ok and has an error.

    In Jepsen errors `are_remarks`: a test may know that a call did its work though it failed, and
    counts a lock as released whatever happens. Only a timeout cannot be known to be ok.
    """
    for place in [place for place, op in enumerate(events.ops) if op.error is not None]:
        op = events.ops[place]
        if op.type is not OpType.OK or op.process == NEMESIS or (are_remarks and op.f == "release"):
            continue
        from labrys.checkers.formats.records.outcome import is_harmless_error

        if not is_harmless_error(word_of(op.error), is_remark=are_remarks):
            raise UnclearLine(
                f"'type' is ok, but 'error' is {word_of(op.error)[:60]}: if the operation "
                f"succeeded despite the error, use {field_is(IGNORE, 'error').flags()}",
                events.lines[place],
                Layout(outcomes=(("ok", "return"),)),
            )


def _assert_text(fields: Mapping[str, Any]) -> None:
    """Raise `ValueError` for half a character, which JSON can name but no text can hold."""
    try:
        json_text(fields).encode()
    except UnicodeEncodeError as error:
        half = error.object[error.start : error.end]
        raise ValueError(f"unpaired Unicode surrogate in a string: {half!r}") from None

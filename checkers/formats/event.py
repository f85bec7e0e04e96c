"""Events as people write them, made ops of ours.

A field that looks like one of ours but is spelled otherwise is refused by its name: dropped in
silence it would leave every value null, or every key the same, and change the verdict.
"""

import functools
import math
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.formats.text_file import LineError
from labrys.checkers.op import Op, OpType
from labrys.checkers.text import json_text

SECOND_NS: Final = 1_000_000_000
_FIELDS: Final = frozenset(Op.__struct_fields__)
_OTHER_NAMES: Final = {
    "key": ("k", "keys", "register"),
    "value": ("v", "val", "result", "output", "returned", "arg", "args", "argument"),
    "time": ("t", "ts", "timens", "timestamp"),
    "process": ("client", "clientid", "pid", "proc", "thread", "worker"),
    "type": ("kind", "status"),
    "f": ("fn", "func", "function", "op", "operation"),
}
"""What others call our fields. An error or a node says nothing about a verdict."""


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


class KeyNames:
    """What the objects of a history are called, by their keys."""

    def __init__(self) -> None:
        self._keys: dict[str, str] = {}

    def name(self, key: Any) -> str:
        """Return the name of an object. Raises `ValueError` if another key has it: 1 beside "1"."""
        name, text = key_text(key), json_text(key)
        if (other := self._keys.setdefault(name, text)) != text:
            raise ValueError(f"the keys {text} and {other} would be taken for one")
        return name


def events_of(events: Sequence[tuple[Any, int]], *, torn: bool = False) -> Events:
    """Return the events of a file, each given by its fields and its line. Raises `LineError`.

    Transactions are often written without what is the same for all of them, or says nothing: where
    no event names its process there was one, or one for each of those that were never invoked.
    """
    fields = [event if isinstance(event, dict) else {} for event, _ in events]
    lacks_process = all(one.get("process") is None for one in fields)
    has_invocations = any(one.get("type") == OpType.INVOKE for one in fields)
    lacks_function = all(one.get("f") is None for one in fields)
    in_seconds = any(type(one.get("time")) is float for one in fields)
    names = KeyNames()
    ops = []
    for place, (event, line) in enumerate(events):
        try:
            if not isinstance(event, dict):
                raise ValueError(
                    f"not a history event: an event must be a map, not {json_text(event)[:80]}"
                )
            if lacks_process or lacks_function:
                _assert_meant(event)
            if lacks_process:
                event = {**event, "process": 0 if has_invocations else place}
            if lacks_function and isinstance(event.get("value"), list):
                event = {**event, "f": "txn"}
            ops.append(op_of(event, in_seconds=in_seconds))
            if ops[-1].key is not None:
                names.name(event["key"])
        except ValueError as error:
            raise LineError(str(error), line) from None
    guessed = {"no process": lacks_process, "no f": lacks_function, "seconds": in_seconds}
    guesses = frozenset(name for name, holds in guessed.items() if holds)
    return Events(ops, [line for _, line in events], torn, guesses=guesses)


def op_of(fields: Mapping[str, Any], *, in_seconds: bool = False) -> Op:
    """Return the op that an event with these fields is. Raises `ValueError` saying what is wrong.

    A time may be a number of nanoseconds or, where some have a fraction, `in_seconds`; or a date
    and time.
    """
    known = {name: value for name, value in fields.items() if name in _FIELDS and value is not None}
    if len(known) < len(fields):
        _assert_meant(fields)
    if "key" in known:
        known["key"] = key_text(known["key"])
    if "time" in known and (in_seconds or type(known["time"]) is not int):
        known["time"] = _nanoseconds(known["time"])
    for name in ("process", "index"):  # tables have 0.0 in a column with gaps
        if type(known.get(name)) is float and known[name].is_integer():
            known[name] = int(known[name])
    _assert_text(known)
    try:
        return msgspec.convert(known, Op)
    except msgspec.ValidationError as error:
        hint = f"; the types are {', '.join(OpType)}" if "enum" in str(error) else ""
        raise ValueError(f"not a history event: {error}{hint}") from None


def key_text(key: Any) -> str:
    """Return how an object is called: its name, or the JSON text of what is no string."""
    return key if isinstance(key, str) else json_text(key)


def _assert_text(fields: Mapping[str, Any]) -> None:
    """Raise `ValueError` for half a character, which JSON can name but no text can hold."""
    try:
        json_text(fields).encode()
    except UnicodeEncodeError as error:
        half = error.object[error.start : error.end]
        raise ValueError(f"half a character in a text: {half!r}") from None


def _assert_meant(fields: Mapping[str, Any]) -> None:
    """Raise `ValueError` for a field that seems to be one of ours that is missing."""
    for name in fields:
        ours = _resembled(name)
        if ours is not None and fields.get(ours) is None:
            raise ValueError(
                f"unknown field {name!r}: if it is the {ours}, call it {ours!r}; "
                "if not, leave it out"
            )


@functools.cache
def _resembled(name: str) -> str | None:
    """Return which of our fields a name that is none of them looks like."""
    if name in _FIELDS:
        return None
    plain = "".join(filter(str.isalnum, name)).lower()
    for ours, others in _OTHER_NAMES.items():
        if plain == ours or plain in others or _is_mistyped(plain, ours):
            return ours
    return None


def _is_mistyped(name: str, word: str) -> bool:
    """Whether one letter too many, too few, wrong, or two exchanged make `name` of `word`."""
    if len(word) < 3 or name[:1] != word[:1] or abs(len(name) - len(word)) > 1:
        return False
    if sorted(name) == sorted(word):
        return True
    start = next((n for n, (a, b) in enumerate(zip(name, word, strict=False)) if a != b), len(name))
    rests = (name[start + 1 :], word[start + 1 :]), (name[start:], word[start + 1 :])
    return any(a == b for a, b in (*rests, (name[start + 1 :], word[start:])))


def _nanoseconds(time: Any) -> Any:
    """Return a time in seconds, or a date and time, in nanoseconds; else what it was."""
    if type(time) is int:
        return time * SECOND_NS
    if type(time) is float and math.isfinite(time * SECOND_NS):
        return round(time * SECOND_NS)
    if isinstance(time, str) and time.isdecimal():
        return int(time)
    if isinstance(time, str):
        try:
            moment = datetime.fromisoformat(time)
        except ValueError:
            raise ValueError(f"not a time: {time[:40]!r}") from None
        zoned = moment if moment.tzinfo else moment.replace(tzinfo=UTC)
        return round(zoned.timestamp() * SECOND_NS)
    return time

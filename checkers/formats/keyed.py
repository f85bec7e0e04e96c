"""Histories of many objects whose values are [key, value], as in `jepsen.independent`."""

from collections.abc import Iterable, Iterator
from typing import Any, Final

import msgspec

from labrys.checkers.formats.event import Events, KeyNames
from labrys.checkers.formats.streaming.store import IN_MEMORY, Entry, Store
from labrys.checkers.formats.text_file import LineError
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.text import json_text

ASKING: Final = frozenset(
    {"read", "get", "dequeue", "pop", "drain", "generate", "acquire", "release", "delete"}
)
"""Functions that are invoked without a value of their own."""
_KEYS: Final = (int, str)
_NOTHING: Final = (None, [None, None])
"""What is asked for under a key: a value, or a version and a value."""


def is_keyed(ops: Iterable[Op]) -> bool | None:
    """Whether all values are [key, value]; None: they may as well be pairs that are values.

    It can be seen where somebody asked for [key, null], or for [key, [expected, new]], even if an
    answer has no key.
    """
    is_sure = are_pairs = lacks_key = False
    for op in ops:
        if op.key is not None and op.type is OpType.INVOKE:
            return False
        if op.value is None or not _is_of_client(op):
            continue
        pair = _pair(op)
        if pair is None and op.type is not OpType.INVOKE:
            lacks_key = True
            continue
        if pair is None or op.key is not None or type(pair[0]) not in _KEYS:
            return False
        if op.f == "cas" and not (isinstance(pair[1], list) and len(pair[1]) == 2):
            return False
        is_sure |= op.f in ("txn", "cas")
        is_sure |= op.type is OpType.INVOKE and op.f in ASKING and pair[1] in _NOTHING
        are_pairs = True
    if is_sure:
        return True
    return None if are_pairs and not lacks_key else False


def by_value(events: Events) -> Events:
    """Take the keys out of the values. Raises `LineError` where there is none."""
    if (ops := plainly_split(events.ops, KeyNames())) is not None:
        return events._replace(ops=ops)
    entries = entries_by_value(zip(events.ops, events.lines, strict=True), IN_MEMORY)
    return events._replace(ops=[op for op, _ in entries])


def plainly_split(ops: Iterable[Op], names: KeyNames) -> list[Op] | None:
    """Return the same much sooner if every event has the key of its operation, and else None."""
    split, replace, known, invoke = [], msgspec.structs.replace, names.known, OpType.INVOKE
    begun: dict[int, Any] = {}
    try:
        for op in ops:
            if type(op.process) is int:
                key, value = pair = op.value
                if type(pair) is not list or op.key is not None or type(key) not in _KEYS:
                    return None
                if op.type is invoke:
                    begun[op.process] = key
                elif begun.get(op.process, key) != key:
                    return None
                op = replace(op, key=known.get(key) or names.name(key), value=value)
            elif _is_of_client(op):
                return None
            split.append(op)
    except (TypeError, ValueError):
        return None
    return split


def entries_by_value(entries: Iterable[Entry], store: Store) -> Iterable[Entry]:
    late: dict[int, str] = {}
    split = store.keep(_with_keys(entries, late))
    if not late:
        return split
    return store.keep(
        (msgspec.structs.replace(op, key=late[place]) if place in late else op, line)
        for place, (op, line) in enumerate(split)
    )


def _with_keys(entries: Iterable[Entry], late: dict[int, str]) -> Iterator[Entry]:
    """Yield events with the keys in their values.

    If an invocation names no key, its completion may: that is put into `late`, by its place.
    """
    names = KeyNames()
    begun: dict[int | str, tuple[int, Op, str | None]] = {}
    for place, (given, line) in enumerate(entries):
        op = given
        if _is_of_client(op) or op.process in begun:
            op = _split(op, place, names, line)
            if op.type is OpType.INVOKE:
                begun[op.process] = place, given, op.key
            elif op.key is not None and op.process in begun:
                invoked, invoke, key = begun.pop(op.process)
                if key is None:
                    late[invoked] = op.key
                elif key != op.key and _is_answer(op):
                    raise _lacks_key(given, place, line, json_text(invoke.value[0]))
        yield op, line


def _is_of_client(op: Op) -> bool:
    """Whether an event is a client's, of whom some may still have names."""
    return op.is_client or (op.process != NEMESIS and op.type is not OpType.INFO)


def _split(op: Op, place: int, names: KeyNames, line: int) -> Op:
    pair = _pair(op)
    if pair is None:
        if op.type in (OpType.FAIL, OpType.INFO) or (op.value is None and not _is_answer(op)):
            return op  # it need not repeat what was asked, or say it before it is known
        if op.type is OpType.OK and not _is_answer(op) and not isinstance(op.value, list):
            return op  # it says what the database answered to a change: true, "OK", a revision
        raise _lacks_key(op, place, line)
    try:
        return msgspec.structs.replace(op, key=names.name(pair[0]), value=pair[1])
    except ValueError as error:
        raise LineError(f"{_where(op, place)}: {error}", line) from None


def _is_answer(op: Op) -> bool:
    """Whether the value of an op is what somebody asked for."""
    return op.type is OpType.OK and op.f in ASKING


def _lacks_key(op: Op, place: int, line: int, key: str = "key") -> LineError:
    """Return the error for a value without its key, and say what to do about it."""
    return LineError(
        f"{_where(op, place)}: with keyed values, {op.f} needs [{key}, value], not "
        f"{json_text(op.value)[:80]}; if the values have no keys, use --no-keyed",
        line,
    )


def _where(op: Op, place: int) -> str:
    return f"op {op.index if op.index >= 0 else place}"


def _pair(op: Op) -> tuple[Any, Any] | None:
    """Return key and value of an op, or None if it has no such pair."""
    value = op.value
    if not isinstance(value, list):
        return None
    if len(value) == 3 and op.f == "cas":
        return value[0], value[1:]
    return (value[0], value[1]) if len(value) == 2 else None

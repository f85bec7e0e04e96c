"""Decides by the service's answers whether an object exists.

An object is absent if the service answers each read of it as it does for keys that were never
created. Such keys are read before and after it, so that details that always vary, such as a
timestamp or a replica's name, can be ignored.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import Any, Final

from labrys.checkers.history import RETURNED
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import KEY, Promise, means_absent
from labrys.control.run.final.unrecorded import (
    Call,
    Perform,
    ask,
    without_key,
)
from labrys.workloads import generator
from labrys.workloads.promises.client import OBSERVING

_UNUSED_KEYS: Final = tuple(f"absent{7**power}" for power in range(0, 8, 2))
_LOOKS: Final = 2
"""An object exists only if its answers differ this often in a row."""

_Details = dict[tuple[Any, ...], Any]
"""The words and numbers in the answers to one read, by their position."""


class Presence(Enum):
    """What the answers say about an object."""

    ABSENT = auto()
    EXISTS = auto()
    UNKNOWN = auto()


def presence_of(
    reads: Mapping[str, Sequence[Op]], promise: Promise, perform: Perform, refused: Sequence[str]
) -> dict[str, Presence]:
    """Return whether each object exists. `reads` has the same calls for each key.

    The keys in `refused` are absent because their creation certainly failed. Unlike other unused
    keys, they are known to a client that remembers what it has sent.
    """
    models = next(iter(reads.values()), ())
    unused = [*_UNUSED_KEYS, *refused[: len(_UNUSED_KEYS)]]
    found: dict[str, Presence] = {}

    def observe(calls: Sequence[Sequence[Op]]) -> list[list[_Details]]:
        asked = [[*map(_observing, each)] for each in calls]
        flat = (op for each in asked for op in each)
        answers = ask(promise, lambda ops: perform(generator.on_threads([0], ops)), flat)
        ends = {call: one.value[RETURNED] for call, one in answers.items() if one.is_ok}
        return [
            [dict(_details(ends.get(Call.of(op), []), str(op.value.get(KEY, op.key)))) for op in of]
            for of in asked
        ]

    def of_unused(keys: Sequence[str]) -> list[list[Op]]:
        return [[_for_key(op, key) for op in models] for key in keys]

    for _ in range(_LOOKS):
        keys = [key for key in reads if found.get(key, Presence.EXISTS) is Presence.EXISTS]
        if keys:
            usual = observe(of_unused(unused[::2]))
            own = observe([reads[key] for key in keys])
            usual += observe(of_unused(unused[1::2]))
            found |= {key: _presence(its, usual) for key, its in zip(keys, own, strict=True)}
    return found


def _observing(read: Op) -> Op:
    return generator.template(read.f, {**read.value, OBSERVING: True}, key=read.key)


def _for_key(read: Op, key: str) -> Op:
    arguments = read.value
    if isinstance(arguments, dict):
        arguments = {name: each for name, each in arguments.items() if name != KEY}
    return generator.template(read.f, arguments, key=key)


def _presence(own: Sequence[_Details], unused: Sequence[Sequence[_Details]]) -> Presence:
    found = {
        _by_one_read(its, [*filter(None, rest)]) for its, *rest in zip(own, *unused, strict=True)
    }
    if Presence.EXISTS in found:
        return Presence.EXISTS
    return Presence.ABSENT if Presence.ABSENT in found else Presence.UNKNOWN


def _by_one_read(own: _Details, unused: Sequence[_Details]) -> Presence:
    if not (own and unused):
        refusals = (str(code) for place, code in own.items() if place[1:2] == ("refused",))
        return Presence.ABSENT if any(map(means_absent, refusals)) else Presence.UNKNOWN
    for place in {*own, *unused[0]}:
        usual = {repr(each.get(place, ())) for each in unused}
        if len(usual) == 1 and repr(own.get(place, ())) not in usual:
            return Presence.EXISTS
    return Presence.ABSENT


def _details(value: Any, key: str, place: tuple[Any, ...] = ()) -> Iterator[tuple[Any, Any]]:
    if isinstance(value, dict) and value:
        for name, each in value.items():
            yield from _details(each, key, (*place, without_key(name, key)))
    elif isinstance(value, list) and value:
        for number, each in enumerate(value):
            yield from _details(each, key, (*place, number))
    elif isinstance(value, str) and (words := re.findall(r"[\w.-]+", without_key(value, key))):
        yield from (((*place, number), word) for number, word in enumerate(words))
    elif place:
        yield place, value

"""An excerpt of a long register that still shows its violation, for an explanation.

A linearizable register stays so without a value: without all that write it and all that find it. So
a violation among the operations of some values is one of the whole. The values are those of the
events around the violation, and around the write of what it found.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.long.pairing import Pair
from labrys.checkers.op import Op, OpType
from labrys.checkers.text import as_key

_AROUND: Final = 200
"""So many events before and after one count as around it."""
_EVENTS_MAX: Final = 100_000


class Excerpt(NamedTuple):
    """Some events of a register."""

    events: list[Op]
    changed: set[int]
    """The invocations of those cas that stand as writes, since what they found is left out."""


def excerpt(
    events: Callable[[], Iterable[tuple[Op, Pair]]],
    last: Op,
    named: Collection[int],
    functions: Mapping[str, str],
) -> Excerpt:
    """Return what matters to the violation at the event `last`, which `named` invocations show.

    `events` reads those of the register anew. Nothing is returned if too many matter.
    """
    values = _values_around(events(), last, named, functions)
    found = Excerpt([], set())
    for op, pair in events():
        invoke, f = pair.invoke, functions[pair.invoke.f]
        if f == "read":
            if op.type is OpType.OK and as_key(op.value) in values:
                found.events.extend((invoke, op))
        elif f == "cas" and as_key(invoke.value[0]) not in values:
            if as_key(invoke.value[1]) in values:
                found.events.append(msgspec.structs.replace(op, f="write", value=invoke.value[1]))
                found.changed.add(invoke.index)
        elif _values_of(invoke, f)[-1] in values:
            found.events.append(op)
        if len(found.events) > _EVENTS_MAX:
            return Excerpt([], set())
    found.events.sort(key=lambda op: op.index)
    return found


def _values_around(
    events: Iterable[tuple[Op, Pair]],
    last: Op,
    named: Collection[int],
    functions: Mapping[str, str],
) -> set[Any]:
    wanted = _values_of(last, functions[last.f])
    values: set[Any] = set()
    before: deque[tuple[Any, ...]] = deque(maxlen=_AROUND)
    after = 0
    for op, pair in events:
        f = functions[pair.invoke.f]
        some = _values_of(op if f == "read" else pair.invoke, f)
        before.append(some)
        if (
            pair.invoke.index in named
            or op.index == last.index
            or (f != "read" and some[-1] in wanted)
        ):
            after = _AROUND
        if after:
            after -= 1
            values.update(*before)
            before.clear()
    return values


def _values_of(op: Op, f: str) -> tuple[Any, ...]:
    """Return what an event finds or leaves; of a cas both."""
    if f == "cas" and isinstance(op.value, list):
        return tuple(map(as_key, op.value))
    return (as_key(None if f == "delete" else op.value),)

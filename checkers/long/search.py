"""Finds a few events in the history of a long run, and skips the pieces that cannot have them."""

import re
from bisect import bisect_left
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Final

import msgspec

from labrys.checkers.op import NEMESIS, Op, OpType

Batches = Callable[..., Iterable[Sequence[Op]]]
"""See `Events._batches`."""
_WORDS_MAX: Final = 10
"""To search for more words takes longer than to decode the text."""
_AHEAD_EVENTS: Final = 20_000
"""An invocation is first looked for among this many events before its completion."""
_PLAIN: Final = re.compile(r"[\w .:-]+", re.ASCII)
_decode: Final = msgspec.json.Decoder(Op).decode


def may_have(lines: bytes, word: str | None) -> bool:
    """Whether JSON text may have this string. Only plain words have a single spelling."""
    return word is None or not _PLAIN.fullmatch(word) or f'"{word}"'.encode() in lines


def ends_of(lines: bytes) -> tuple[Op, Op] | None:
    """Return the first and the last event of a piece, if both have an index and a time."""
    try:
        first = _decode(lines[: lines.find(b"\n")])
        last = _decode(lines[lines.rfind(b"\n", 0, -1) + 1 :])
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return None
    return (
        (first, last) if 0 <= first.index <= last.index and 0 <= first.time <= last.time else None
    )


def of_keys(
    batches: Batches, keys: Collection[str | None], *, with_nemesis: bool = False
) -> Iterator[Op]:
    """Yield the events of these keys, and the marks of the phases or all nemesis events."""
    running: set[int | str] = set()

    def is_wanted(lines: bytes) -> bool:
        if running or len(keys) > _WORDS_MAX:
            return True
        return any(may_have(lines, word) for word in (NEMESIS if with_nemesis else "phase", *keys))

    invoke = OpType.INVOKE
    for batch in batches(is_wanted):
        for op in batch:
            if op.process in running:
                running.remove(op.process)
                yield op
            elif type(op.process) is not int:
                yield op
            elif op.type is invoke and op.key in keys:
                running.add(op.process)
                yield op


def outline(batches: Batches) -> list[Op]:
    """Return the events of the nemesis, each after the event before it, and the last event."""
    found: list[Op] = []

    def add(op: Op) -> None:
        if found and op.is_client and found[-1].is_client:
            found.pop()
        found.append(op)

    def is_wanted(lines: bytes) -> bool:
        if may_have(lines, NEMESIS) or (ends := ends_of(lines)) is None:
            return True
        add(ends[1])
        return False

    for batch in batches(is_wanted):
        for op in batch:
            add(op)
    return found


def with_partners(batches: Batches, indices: Collection[int], *, skips: bool = True) -> list[Op]:
    """Return the events with these indices, each with its invocation or completion, in order."""
    wanted, rising = {*indices}, sorted(indices)
    running: dict[int | str, Op] = {}
    awaited: set[int | str] = set()
    found: dict[int, Op] = {}

    def is_wanted(lines: bytes) -> bool:
        if awaited or not skips or (ends := ends_of(lines)) is None:
            return True
        place = bisect_left(rising, ends[0].index)
        if place < len(rising) and rising[place] <= ends[1].index + _AHEAD_EVENTS:
            return True
        running.clear()
        return False

    invoke = OpType.INVOKE
    start = rising[0] - _AHEAD_EVENTS if rising and skips else 0
    for batch in batches(is_wanted, start=start) if wanted else ():
        for op in batch:
            if op.type is invoke:
                running[op.process] = op
                if op.index in wanted:
                    found[op.index] = op
                    awaited.add(op.process)
                continue
            begun = running.pop(op.process, None)
            if op.index in wanted or op.process in awaited:
                awaited.discard(op.process)
                found[op.index] = op
                if begun is not None:
                    found[begun.index] = begun
                elif skips and op.is_client:
                    return with_partners(batches, indices, skips=False)
        if batch and batch[-1].index >= rising[-1] and not awaited:
            break
    return [found[index] for index in sorted(found)]

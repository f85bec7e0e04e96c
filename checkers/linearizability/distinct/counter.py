"""Counters that grow by one: keep the count as low as the returns allow."""

import heapq
from bisect import bisect_right
from collections.abc import Sequence
from operator import itemgetter
from typing import Any, Final, TypeAlias

from labrys.checkers.history import FAIL, FOREVER, OK, Operation
from labrys.checkers.linearizability.distinct.outcome import (
    Linearizable,
    NotApplicable,
    Outcome,
    Violation,
    invoked_at,
)
from labrys.checkers.wording import answered, of_key

_ADDS: Final = ("add", "inc", "increment")
_Kept: TypeAlias = tuple[bool, Any, int, int]
"""Whether it is a read, its value, its call, and its return."""


def check(operations: Sequence[Operation], initial: int = 0) -> Outcome:
    """Judge increments by one and reads of a counter, in order of invocation.

    The count rises only when it must: at the return of an increment that was not counted yet, or of
    a read that saw more. Then the open increments that return first are counted first, crashed ones
    last. A read is settled as soon as the count passes what it saw. This is an exchange argument:
    counting later, or another one, never helps. O(n log n).
    """
    events: list[tuple[int, int, bool]] = []
    kept: list[_Kept] = []
    for operation in operations:
        invoke, end = operation.invoke, operation.completion
        if end is not None and end.type is not OK:
            if end.type is FAIL:
                continue
            end = None
        if is_read := invoke.f == "read":
            if end is None:
                continue
            value = end.value
        elif (value := invoke.value) not in (None, 1) or invoke.f not in _ADDS:
            return NotApplicable("the counter changes by more than one at a time")
        number = len(kept)
        kept.append((is_read, value, invoke.index, FOREVER if end is None else end.index))
        events.append((invoke.index, number, True))
        if end is not None:
            events.append((end.index, number, False))
    events.sort(key=itemgetter(0))
    count = initial
    crashed = 0
    open_adds: list[tuple[int, int]] = []
    counted: set[int] = set()
    waiting: dict[int, list[int]] = {}
    settled: set[int] = set()
    for _, number, is_call in events:
        is_read, value, call, ret = kept[number]
        if is_call:
            if not is_read:
                if ret == FOREVER:
                    crashed += 1
                else:
                    heapq.heappush(open_adds, (ret, number))
            elif value == count:
                settled.add(number)
            else:
                waiting.setdefault(value, []).append(number)
            continue
        if is_read:
            if number in settled:
                continue
            if value < count:
                ops, sources = _too_low(kept, initial, number)
                return Violation(
                    f"Too low: {_answer(operations, call, value)}, but the count was at least "
                    f"{count} when the read began.",
                    tuple(ops),
                    sources=tuple(sources),
                    kind="out-of-bounds",
                )
            goal = value
        elif number in counted:
            continue
        else:
            goal = count + 1
        while count < goal:
            while open_adds and open_adds[0][1] in counted:
                heapq.heappop(open_adds)
            if open_adds:
                counted.add(heapq.heappop(open_adds)[1])
            elif crashed:
                crashed -= 1
            else:
                return Violation(
                    f"Too high: {_answer(operations, call, value)}, but the count was at most "
                    f"{count} by then.",
                    (call,),
                    kind="out-of-bounds",
                )
            count += 1
            settled.update(waiting.pop(count, ()))
    return Linearizable()


def _too_low(kept: Sequence[_Kept], initial: int, number: int) -> tuple[list[int], list[int]]:
    """Return the fewest operations that prove a read too low, and those that explain the others.

    An earlier read says how far the count had come, and every increment between the two adds one.
    It has to be explained by increments of its own. Without such a read all count from the start.
    """
    _, answer, began, _ = kept[number]
    adds = [call for is_read, _, call, ret in kept if not is_read and ret < began]
    seen = [(count, ret, [call]) for is_read, count, call, ret in kept if is_read and ret < began]
    proofs = []
    for count, since, read in [(initial, -1, []), *seen]:
        missing = max(0, answer + 1 - count)
        if missing <= len(adds) - bisect_right(adds, since):
            proofs.append((missing + len(read), -since, missing, count, read))
    *_, missing, count, read = min(proofs)
    begun = [call for is_read, _, call, _ in kept if not is_read]
    sources = begun[: count - initial]
    return [*read, *adds[len(adds) - missing :], began], sources


def _answer(operations: Sequence[Operation], call: int, value: int) -> str:
    read = invoked_at(operations, call)
    return answered(read, f"{value}{of_key(read)}")

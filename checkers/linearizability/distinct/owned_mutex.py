"""Mutexes with an owner: times at which somebody held it cannot overlap, and so have an order."""

from collections.abc import Sequence

from labrys.checkers.history import FOREVER, Operation
from labrys.checkers.linearizability.distinct.outcome import (
    Linearizable,
    NotApplicable,
    Outcome,
    Violation,
    invoked_at,
)
from labrys.checkers.wording import began_at, by, of_key


def check(operations: Sequence[Operation]) -> Outcome:
    """Judge acquires and releases of a mutex that is free at first, in order of invocation.

    Between the return of its acquire and the call of its release a process certainly holds the
    mutex. Where two such times are disjoint, only one order of the two is possible; it remains to
    see that every operation returns after the last call before it. O(n log n).
    """
    holds: list[tuple[int, Operation, Operation | None]] = []
    holding: dict[int | str, int] = {}
    for operation in operations:
        if operation.is_fail:
            continue
        if operation.ret is None:
            return NotApplicable("an operation crashed: the holder of the mutex is unknown")
        process = operation.process
        if operation.f == "acquire":
            if process in holding:
                held = holds[holding[process]][1]
                return Violation(
                    _second_holder(operation, held), (held.call, operation.call), kind="two-holders"
                )
            holding[process] = len(holds)
            holds.append((operation.ret, operation, None))
        elif process not in holding:
            return Violation(
                f"Not the holder: process {process} released the lock{of_key(operation)}, "
                f"acknowledged {by(operation)}, without holding it.",
                (operation.call,),
                kind="not-the-holder",
            )
        else:
            place = holding.pop(process)
            holds[place] = (*holds[place][:2], operation)
    holds.sort(key=lambda hold: hold[0])
    latest = -1
    for place, (since, acquire, release) in enumerate(holds):
        if place:
            _, other, before = holds[place - 1]
            if (FOREVER if before is None else before.call) > since:
                return Violation(
                    _second_holder(acquire, other),
                    tuple(sorted((other.call, acquire.call))),
                    kind="two-holders",
                )
        for one in (acquire, release):
            if one is None:
                continue
            ret = one.ret
            assert ret is not None, "crashed ones were refused above"
            if ret <= latest:
                later = invoked_at(operations, latest)
                return Violation(
                    f"Against real time: {one.f} of process {one.process} was acknowledged "
                    f"{by(one)}, before {later.f} of process {later.process} "
                    f"began{began_at(later)}, but the lock requires the opposite order.",
                    tuple(sorted((one.call, latest))),
                    kind="against-real-time",
                )
            latest = max(latest, one.call)
    return Linearizable()


def _second_holder(acquire: Operation, held: Operation) -> str:
    return (
        f"Two holders: process {acquire.process} acquired the lock{of_key(acquire)}, acknowledged "
        f"{by(acquire)}, while process {held.process} held it, acknowledged {by(held)}."
    )

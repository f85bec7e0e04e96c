"""Lists and sets that only grow and are read as a whole: the reads say in what order.

Both go by one primitive. When the operations stand in groups that must follow each other, there is
an order iff every operation returns after the last call in any group before its own.
O(n log n) and the size of what was read.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Any

import msgspec

from labrys.checkers import kinds
from labrys.checkers.history import FAIL, FOREVER, OK, Operation
from labrys.checkers.linearizability.distinct.outcome import (
    Linearizable,
    NotApplicable,
    Outcome,
    Violation,
    invoked_at,
)
from labrys.checkers.text import as_key, counted, told
from labrys.checkers.wording import (
    answered,
    before_it_began,
    began_at,
    by,
    client,
    failed_before,
    failed_writes,
    of_key,
    on_node,
    shortened,
    unwritten,
    unwritten_kind,
)

_encode = msgspec.json.Encoder(order="sorted").encode


class _Growth:
    """What was put in, by element, and the reads: (size, call, return, what was read)."""

    def __init__(self) -> None:
        self.calls: dict[Any, int] = {}
        self.returns: dict[Any, int] = {}
        self.reads: list[tuple[int, int, int, list[Any]]] = []
        self.repeated: Any = None
        self._operations: Sequence[Operation] = ()

    def collect(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        for operation in operations:
            invoke, end = operation.invoke, operation.completion
            if end is not None and end.type is not OK:
                if end.type is FAIL:
                    continue
                end = None
            if invoke.f != "read":
                element = invoke.value if type(invoke.value) is int else as_key(invoke.value)
                if element in self.calls:
                    self.repeated = element
                self.calls[element] = invoke.index
                self.returns[element] = FOREVER if end is None else end.index
            elif end is not None:
                whole = end.value or []
                self.reads.append((len(whole), invoke.index, end.index, whole))
        self.reads.sort()  # no two have the same call

    def unread(self, read: set[Any], latest: int, last: int) -> Violation | None:
        """Return the violation of an element that was in before something that op `last` saw."""
        for element, ret in self.returns.items():
            if ret <= latest and element not in read:
                lost = f"Lost: {self.put_in(element)}, is missing from all reads"
                call = self.calls[element]
                last_begun = max(begun for _, begun, _, _ in self.reads)
                if last_begun > ret:
                    message = f"{lost}; {self.answer(last_begun)}."
                    return Violation(
                        message, tuple(sorted((call, last_begun))), moment=ret, kind=kinds.LOST
                    )
                newer = self._put_by(latest)
                message = f"{lost}; {self.answer(last, _name(newer))}, which was added later."
                return Violation(
                    message, tuple(sorted((call, latest, last))), moment=ret, kind=kinds.LOST
                )
        return None

    def stale(self, call: int, element: Any, found: int) -> Violation | None:
        """Return the violation of a read without an element that was in before, and was `found`.

        None if `call` is no read.
        """
        if self._put_by(call) is not None:
            return None
        return Violation(
            f"Stale read: {self.answer(call)} without {self.put_in(element)}, before the read "
            f"began; {self.answer(found, _name(element))}.",
            tuple(sorted((self.calls[element], call, found))),
            moment=invoked_at(self._operations, call).ret,
            kind=kinds.STALE,
        )

    def too_early(self, call: int, later: int) -> Violation:
        """Return the violation of a read that ended before `later` began, which had to come first.

        That put in something that was read, or it is a read of less.
        """
        ops = tuple(sorted((call, later)))
        read = invoked_at(self._operations, call)
        element = self._put_by(later)
        if element is not None:
            put = invoked_at(self._operations, later)
            return Violation(
                before_it_began(
                    f"Read too early: {self.answer(call, _name(element))}", put, f"{put.f} it"
                ),
                ops,
                moment=read.ret,
                kind=kinds.TOO_EARLY,
            )
        stale = invoked_at(self._operations, later)
        known = set(map(as_key, stale.value or []))
        element = next(each for each in map(as_key, read.value) if each not in known)
        newer = _name(element)
        message = (
            f"Stale read: {self.answer(later)}. The newer {newer} had been read before "
            f"({self.answer(call, newer)})."
        )
        return self.with_write(Violation(message, ops, kind=kinds.STALE), element)

    def _put_by(self, call: int) -> Any:
        """Return the element that an operation put in; None if it is a read."""
        return next((element for element, at in self.calls.items() if at == call), None)

    def with_sources(self, outcome: Outcome) -> Outcome:
        """Add to a violation who put in what its reads returned."""
        if not isinstance(outcome, Violation):
            return outcome
        found = {as_key(e) for _, call, _, read in self.reads if call in outcome.ops for e in read}
        sources = (call for element, call in self.calls.items() if element in found)
        return outcome._replace(sources=tuple(sources))

    def put_in(self, element: Any) -> str:
        """Return an element with who acknowledged it."""
        put = invoked_at(self._operations, self.calls[element])
        return f"{_name(element)}{of_key(put)}, acknowledged {by(put)}"

    def answer(self, call: int, what: str = "") -> str:
        """Return what a read returned: by default how many elements."""
        read = invoked_at(self._operations, call)
        return answered(read, what or counted(len(read.value or []), "element"))

    def unwritten(self, done: str, call: int, element: Any) -> Violation:
        """Return the violation of a read of an element from nowhere, or whose write failed."""
        found = self.answer(call, _name(element))
        read = invoked_at(self._operations, call)
        failed = failed_before(failed_writes(self._operations), element, read)
        ops = (failed.call, call) if failed else (call,)
        return Violation(unwritten(done, found, failed), ops, kind=unwritten_kind(failed))

    def duplicate(self, element: Any) -> Violation:
        """Return the violation of the first read that has an element more than once."""
        counts = (
            (ret, call, [*map(as_key, read)].count(element))
            for _, call, ret, read in sorted(self.reads, key=lambda read: read[2])
        )
        ret, call, count = next(each for each in counts if each[2] > 1)
        times = "twice" if count == 2 else f"{count} times"
        message = f"Duplicate: {self.answer(call, f'{_name(element)} {times}')}."
        return self.with_write(Violation(message, (call,), ret, kind=kinds.DUPLICATED), element)

    def with_write(self, violation: Violation, element: Any) -> Violation:
        """Add the only write of an element to a violation that consists of reads."""
        if (call := self.calls.get(element)) is None:
            return violation
        put = invoked_at(self._operations, call)
        how = f"was acknowledged {by(put)}"
        if not put.is_ok:
            how = f"began{on_node(put)}{began_at(put)}, and its outcome is unknown"
        return violation._replace(
            message=f"{violation.message} The only {put.f} of {_name(element)}{of_key(put)} {how}.",
            ops=tuple(sorted({call, *violation.ops})),
            moment=max(ret for _, read, ret, _ in self.reads if read in violation.ops),
        )

    def disagreement(self, how: str, one: int, other: int) -> Violation:
        """Return the violation of two reads of which neither continues the other.

        It names an element that one of them repeats, or else one that the later read lacks.
        """
        message, ops = f"Reads disagree about the order: {how}.", tuple(sorted((one, other)))
        reads = (invoked_at(self._operations, call) for call in ops)
        earlier, later = (Counter(map(as_key, read.value or [])) for read in reads)
        repeated = [element for element, count in (earlier | later).items() if count > 1]
        if not (odd := repeated or [*earlier - later]):
            return Violation(message, ops, kind="reads-disagree")
        message += f" {'One read repeats' if repeated else 'The later read lacks'} {_name(odd[0])}."
        return self.with_write(Violation(message, ops, kind="reads-disagree"), odd[0])

    def begun(self, call: int) -> str:
        """Return who began an operation, and when."""
        operation = invoked_at(self._operations, call)
        return f"the {operation.f} of {client(operation)}{began_at(operation)}"


def check_list(operations: Sequence[Operation], initial: Sequence[Any] = ()) -> Outcome:
    """Judge appends to a list and whole reads of it, in order of invocation."""
    growth = _Growth()
    growth.collect(operations)
    return growth.with_sources(_list(growth, initial))


def _list(growth: _Growth, initial: Sequence[Any]) -> Outcome:
    if growth.repeated is not None:
        return NotApplicable(f"{told(growth.repeated)} is appended twice")
    start = [as_key(element) for element in initial]
    if any(element in growth.calls for element in start) or len(set(start)) < len(start):
        return NotApplicable("an appended element is already in the initial list")
    if not growth.reads:
        return Linearizable()
    longest = growth.reads[-1]
    whole = _encode(longest[3])
    for size, call, _, elements in growth.reads:
        # Compared as text: 1, true and 1.0 are three elements.
        text = _encode(elements)
        if size and (text[:-1] != whole[: len(text) - 1] or whole[len(text) - 1] not in b",]"):
            how = f"{growth.answer(call)} and {growth.answer(longest[1])}, but neither list is a "
            return growth.disagreement(f"{how}prefix of the other", call, longest[1])
    elements = [as_key(element) for element in longest[3]]
    if elements[: len(start)] != start and len(elements) >= len(start):
        return Violation(
            f"Lost: {growth.answer(longest[1])}, but the list does not begin with its initial "
            "elements.",
            (longest[1],),
            kind=kinds.LOST,
        )
    latest, size = -1, len(start)
    if growth.reads[0][0] < size:
        return Violation(
            f"Lost: {growth.answer(growth.reads[0][1])}, fewer than the list had initially.",
            (growth.reads[0][1],),
            kind=kinds.LOST,
        )
    known = set(start)
    position = 0
    for length in range(size, len(elements) + 1):
        if length > size:
            element = elements[length - 1]
            called = growth.calls.get(element)
            if called is None:
                return growth.unwritten("appended", longest[1], element)
            if element in known:
                return growth.duplicate(element)
            known.add(element)
            if growth.returns[element] <= latest:
                return growth.stale(latest, element, longest[1]) or Violation(
                    f"Against real time: {growth.put_in(element)}, was present before "
                    f"{growth.begun(latest)} began, but {growth.answer(longest[1])} in the "
                    "opposite order.",
                    tuple(sorted({called, latest, longest[1]})),
                    kind="against-real-time",
                )
            latest = max(latest, called)
        begins = latest
        while position < len(growth.reads) and growth.reads[position][0] == length:
            _, call, ret, _ = growth.reads[position]
            if ret <= begins:
                return growth.too_early(call, begins)
            latest = max(latest, call)
            position += 1
    return growth.unread(known, latest, longest[1]) or Linearizable()


def check_set(operations: Sequence[Operation], initial: Sequence[Any] = ()) -> Outcome:
    """Judge adds to a set and whole reads of it, in order of invocation."""
    growth = _Growth()
    growth.collect(operations)
    return growth.with_sources(_set(growth, initial))


def _set(growth: _Growth, initial: Sequence[Any]) -> Outcome:
    if growth.repeated is not None:
        return NotApplicable(f"{told(growth.repeated)} is added twice")
    before = {as_key(element) for element in initial}
    if before & growth.calls.keys():
        return NotApplicable("an added element is already in the initial set")
    latest, before_call = -1, -1
    calls, returns = growth.calls, growth.returns
    begins = latest
    is_first = True
    are_integers = _are_integers([read for *_, read in growth.reads])
    for size, call, ret, read in growth.reads:
        now = set(read) if are_integers else {as_key(e) for e in read}
        if len(now) < size:
            return growth.duplicate(Counter(map(as_key, read)).most_common(1)[0][0])
        if now != before or is_first:
            if not before <= now:
                missing = shortened(told(min(before - now, key=str)))
                if before_call < 0:
                    return Violation(
                        f"Lost: {growth.answer(call)} without {missing}, which was in the initial "
                        "set.",
                        (call,),
                        kind=kinds.LOST,
                    )
                how = (
                    f"{growth.answer(before_call, missing)}, but {growth.answer(call)} without it, "
                    "and with another element that the first read lacks"
                )
                return growth.disagreement(how, before_call, call)
            begins = latest
            for element in now - before:
                called = calls.get(element)
                if called is None:
                    return growth.unwritten("added", call, element)
                if returns[element] <= begins:
                    return growth.stale(begins, element, call) or Violation(
                        f"Against real time: {growth.put_in(element)}, was present before "
                        f"{growth.begun(begins)} began, but the reads show the opposite order.",
                        tuple(sorted({called, begins, call, before_call} - {-1})),
                        kind="against-real-time",
                    )
                latest = max(latest, called)
            begins = latest
            before, before_call, is_first = now, call, False
        if ret <= begins:
            return growth.too_early(call, begins)
        latest = max(latest, call)
    last = max(before_call, 0)
    return growth.unread(before, latest, last) or Linearizable()


def _are_integers(reads: list[list[Any]]) -> bool:
    try:
        msgspec.convert(reads, list[list[int]])
    except msgspec.ValidationError:
        return False
    return True


def _name(element: Any) -> str:
    return shortened(told(element))

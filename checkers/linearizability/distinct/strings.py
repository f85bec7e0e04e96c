"""Strings that are written, appended to and read, all with distinct pieces: no search.

A read says which pieces made its string, in which order. An append that was read is then a cas from
the piece before it to its own, and one that nobody read is a write of what nobody reads. So the
zones of a register decide (see register.py). O(n log n) and the size of what was read.

An order that is found is right however the strings were cut into pieces. A violation stands only if
they can be cut in just one way, which is so if no piece begins with another.
"""

from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any, Final

from labrys.checkers import kinds, wording
from labrys.checkers.history import FAIL, FOREVER, OK, Operation
from labrys.checkers.linearizability.distinct.outcome import NotApplicable, Outcome, Violation
from labrys.checkers.linearizability.distinct.register import Clusters, in_zones
from labrys.checkers.wording import answered, by, ended, of_key, shown

_START: Final = 0
"""The number of the initial value."""


def check(
    operations: Sequence[Operation], initial: Any, functions: Mapping[str, str], *, nil_any: bool
) -> Outcome:
    """Judge reads, writes and appends of one string, in order of invocation.

    See `register.check` for the other arguments.
    """
    if not isinstance(initial, str | None):
        return NotApplicable("the initial value is not a string")
    strings = _Strings(initial)
    if (refusal := strings.collect(operations, functions, nil_any=nil_any)) is not None:
        return refusal
    violation = strings.cut_all()
    outcome = violation or in_zones(operations, strings.clusters, strings.consumer)
    if not isinstance(outcome, Violation):
        return outcome
    if any(later.startswith(piece) for piece, later in pairwise(strings.pieces)):
        return NotApplicable("one piece begins with another")
    ops = [one for one in operations if one.call in outcome.ops]
    return strings.with_sources(violation or strings.against_time(ops))


class _Strings:
    """The pieces of one string, numbered as `Clusters` does, and its reads."""

    def __init__(self, initial: str | None) -> None:
        self.clusters = Clusters.of(initial or "")
        self.consumer: dict[int, int] = {}
        self.pieces: list[str] = []
        """In alphabetical order."""
        self._initial = initial
        self._longest = 0
        self._updates: dict[int, Operation] = {}
        self._beginnings = {_START}
        """The pieces that were not appended."""
        self._reads: list[Operation] = []
        self._first_read: dict[int, Operation] = {}
        """By appended piece: a read that has it."""
        self._operations: Sequence[Operation] = ()

    def collect(
        self, operations: Sequence[Operation], functions: Mapping[str, str], *, nil_any: bool
    ) -> NotApplicable | None:
        """Take the operations, unless they need a search."""
        self._operations, clusters = operations, self.clusters
        for operation in operations:
            invoke, end = operation.invoke, operation.completion
            f, is_ok = functions.get(invoke.f), end is not None and end.type is OK
            if f == "read":
                if end is not None and is_ok and not (nil_any and end.value is None):
                    self._reads.append(operation)
            elif f not in ("write", "append") or type(invoke.value) is not str or not invoke.value:
                return NotApplicable(f"op {invoke.index} does not write or append a piece")
            elif end is None or end.type is not FAIL:
                if invoke.value in clusters.slots:
                    return NotApplicable(f"{shown(invoke.value)} is written twice")
                slot = clusters.new(invoke.value)
                self._updates[slot] = operation
                clusters.call[slot] = invoke.index
                if end is not None and is_ok:
                    clusters.ret[slot] = end.index
                if f == "write":
                    self._beginnings.add(slot)
        self.pieces = sorted(filter(None, clusters.slots))
        self._longest = max(map(len, self.pieces), default=0)
        return None

    def cut_all(self) -> Violation | None:
        """Put each read into the cluster of its last piece; return what is wrong with one."""
        _, _, _, _, last_read, first_read = self.clusters
        before, slot = self._initial, _START
        for read in self._reads:
            end = read.completion
            assert end is not None, "it ended ok"
            if end.value != before:
                goes_on = before and type(end.value) is str and end.value.startswith(before)
                found = self._cut(read, len(before) if before and goes_on else 0, slot)
                if isinstance(found, Violation):
                    return found
                before, slot = end.value, found
            last_read[slot] = read.invoke.index
            if end.index < first_read[slot]:
                first_read[slot] = end.index
        return None

    def _cut(self, read: Operation, position: int, slot: int) -> int | Violation:
        """Return the last piece of a read, whose part before `position` ends with `slot`."""
        text, expects = read.value, self.clusters.expects
        if not position:
            slot = _START if text == self._initial or (text and not self._initial) else -1
        if text == self._initial:
            return slot
        if type(text) is not str or not text:
            return self._unwritten(read, text)
        for piece, after in self._pieces_of(text, position):
            if not position and after in self._beginnings:
                slot = after
            elif after < 0 or slot < 0 or after in self._beginnings:
                return self._unwritten(read, piece if after < 0 else text)
            elif expects[after] == slot:
                slot = after
            elif expects[after] >= 0 or slot in self.consumer:
                return self._disagreement(
                    read, after if expects[after] >= 0 else self.consumer[slot]
                )
            else:
                expects[after], self.consumer[slot], self._first_read[after] = slot, after, read
                slot = after
            position += len(piece)
        return slot

    def _pieces_of(self, text: str, position: int = 0) -> Iterator[tuple[str, int]]:
        """Yield the pieces of a text, with their numbers. A rest that is none has -1."""
        pieces, slots = self.pieces, self.clusters.slots
        while position < len(text):
            place = bisect_right(pieces, text[position : position + self._longest])
            if not place or not text.startswith(piece := pieces[place - 1], position):
                yield text[position:], -1
                return
            yield piece, slots[piece]
            position += len(piece)

    # From here on there is a violation to be told: what costs time is allowed.

    def _slots_of(self, operation: Operation) -> list[int]:
        """Return the piece of an update, or those of a read."""
        text = operation.value if operation in self._reads else operation.invoke.value
        return [slot for _, slot in self._pieces_of(text if isinstance(text, str) else "")]

    def _name(self, slot: int) -> str:
        return shown(self._updates[slot].invoke.value)

    def _unwritten(self, read: Operation, part: Any) -> Violation:
        failed = wording.failed_writes(self._operations)
        piece = next(
            (one for one in failed if isinstance(one, str) and str(part).startswith(one)), ""
        )
        culprit = wording.failed_before(failed, piece, read) if piece else None
        found = _answer(read)
        if culprit is not None or part != read.value:
            found += f", with {shown(piece if culprit else part)}"
        return Violation(
            wording.unwritten("written", found, culprit),
            (culprit.call, read.call) if culprit else (read.call,),
            kind=wording.unwritten_kind(culprit),
        )

    def _disagreement(self, read: Operation, slot: int) -> Violation:
        """Say that a read does not have an appended piece where it has been found before."""
        update, name = self._updates[slot], self._name(slot)
        if self._slots_of(read).count(slot) > 1:
            message = f"Duplicate: {_answer(read)}, with {name} twice, which was appended once."
            return Violation(message, (update.call, read.call), kind=kinds.DUPLICATED)
        other = self._first_read[slot]
        return Violation(
            f"Reads disagree about the order: {_answer(other)}, and {_answer(read)}, but {name} "
            "was appended only once, in one place.",
            tuple(sorted((update.call, other.call, read.call))),
            kind="reads-disagree",
        )

    def against_time(self, ops: Sequence[Operation]) -> Violation:
        """Say why the pieces of these operations cannot have the order that the reads show."""
        reads = [one for one in ops if one in self._reads]
        shows = {
            self._first_read[slot].call
            for one in ops
            for slot in self._slots_of(one)
            if one not in reads and slot in self._first_read
        }
        calls = tuple(sorted({*(one.call for one in ops), *shows}))
        for read in reversed(reads):
            for other in reversed(ops):
                if told := self._stale(read, other) or self._too_early(read, other):
                    return Violation(told[0], calls, read.ret, kind=told[1])
        pieces = {slot for one in ops for slot in self._slots_of(one)[-1:]} - {_START}
        return Violation(
            f"Against real time: no order of {' and '.join(map(self._name, sorted(pieces)))}"
            f"{of_key(ops[0])} agrees with both the times of the operations and the reads.",
            calls,
            kind="against-real-time",
        )

    def _stale(self, read: Operation, other: Operation) -> tuple[str, str] | None:
        """Say that a read lacks what another operation shows to be newer than all it has."""
        has, (slot,) = self._slots_of(read), self._slots_of(other)[-1:] or [_START]
        if slot == _START or slot in has or (other.ret or FOREVER) > read.call:
            return None
        _, _, ret, expects, _, first_read = self.clusters
        root = slot
        while expects[root] >= 0:
            root = expects[root]
        chain = has if has and has[0] in self._beginnings else [_START, *has]
        if root != chain[0] and other.call < min(min(ret[s], first_read[s]) for s in chain):
            return None
        name = self._name(slot)
        if other in self._reads:
            proof = f"The newer {name} had been read before ({answered(other, name)})."
        elif slot not in self._beginnings and slot not in self._first_read:
            lost = (
                f"Lost: {name}{of_key(other)}, acknowledged {by(other)}, is missing from all reads"
            )
            return f"{lost}; {_answer(read)}.", kinds.LOST
        else:
            proof = f"The {other.f} of {name} was acknowledged {by(other)}, before the read began."
        return f"Stale read: {_answer(read)}. {proof}", kinds.STALE

    def _too_early(self, read: Operation, other: Operation) -> tuple[str, str] | None:
        if other in self._reads or other.call < ended(read).index:
            return None
        (slot,) = self._slots_of(other)
        if slot not in self._slots_of(read):
            return None
        found = f"Read too early: {_answer(read)}, with {self._name(slot)}"
        return wording.before_it_began(found, other, f"{other.f} it"), kinds.TOO_EARLY

    def with_sources(self, violation: Violation) -> Violation:
        """Add to a violation who wrote what its reads returned."""
        reads = (one for one in self._reads if one.call in violation.ops)
        slots = {slot for read in reads for slot in self._slots_of(read) if slot > _START}
        return violation._replace(sources=tuple(self._updates[slot].call for slot in sorted(slots)))


def _answer(read: Operation) -> str:
    return answered(read, f"{shown(read.value)}{of_key(read)}")

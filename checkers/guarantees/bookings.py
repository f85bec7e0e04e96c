"""The bookings checker: no two bookings overlap, none is forgotten, and a free room is not refused.

Each transaction looks for bookings that overlap with its own, and books only if there are none. So
two that do overlap have each missed the row of the other, which did not exist when it looked: a
phantom, or G2 in the terms of Adya. Serializable transactions cannot do that, snapshots can.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, ClassVar, Final, NamedTuple

from labrys.checkers import kinds
from labrys.checkers.by_key import LOST_AT, UNJUDGED, ByKey, Tally, seen_since_changed
from labrys.checkers.history import Operation
from labrys.checkers.models.effect import assert_had_effect
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import began, ended
from labrys.checkers.run.errors import error_code
from labrys.checkers.support.pace import paced
from labrys.checkers.text import as_key, told
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.checkers.wording import (
    answered,
    before_it_began,
    by,
    failed_before,
    failed_writes,
    unwritten,
    unwritten_kind,
)

_KINDS: Final = ("phantom", "lost", "unexpected", "duplicated", "refused", "disagreed")
_RULE: Final = " (integers, and start < stop)"


class _Booking(NamedTuple):
    """A booking that certainly exists."""

    start: int
    stop: int
    book: Operation
    by: Operation
    """The first operation that shows it: the booking itself, or a read."""

    @property
    def name(self) -> str:
        """Its times, and who confirmed it."""
        verb = "confirmed" if self.by is self.book else "returned"
        return f"{self.start} to {self.stop}, {verb} {by(self.by)}"


class Bookings(ByKey):
    """Checks that no two bookings overlap, and that each read returns all bookings.

    `book [start, stop, id]` ends ok if it was free until then; ids are distinct. If it fails with
    the error `mismatch`, another booking must overlap. `read` returns all bookings as a list.
    """

    name = "bookings"
    functions: ClassVar[Mapping[str, str]] = {"book": "book", "read": "read"}
    _gaps: ClassVar[Mapping[str, str]] = {"bookings": "bookings were never checked by a read"}
    _essential = "bookings"
    _collections = frozenset({"read"})

    def assert_sound(self, operation: Operation) -> None:
        if operation.f == "book":
            assert_had_effect(operation)
            if not _is_booking(operation.invoke.value):
                raise wanted(operation, f"[start, stop, id]{_RULE}", operation.invoke.value)
        if operation.f == "read" and operation.is_ok:
            value = operation.value
            if not isinstance(value, list) or not all(map(_is_booking, value)):
                raise wanted(operation, f"[[start, stop, id], ...] as its result{_RULE}", value)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        return seen_since_changed(operations)

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        books: dict[Any, Operation] = {}
        for one in operations:
            if one.f == "book" and books.setdefault(as_key(one.invoke.value), one) is not one:
                return CheckResult(
                    Verdict.UNKNOWN,
                    f"{told(as_key(one.invoke.value))} is requested twice: it is unknown which of "
                    "them was read",
                    hint="make the workload give each booking an id of its own",
                    cause=Cause.UNSUITABLE,
                )
        certain = {
            key: _booking(one, one) for key, one in paced(books.items(), tally.budget) if one.is_ok
        }
        reads = sorted((o for o in operations if o.f == "read" and o.is_ok), key=_ret)
        failed = failed_writes(books.values())
        for read in paced(reads, tally.budget):
            for value in paced(read.value, tally.budget):
                key = as_key(value)
                book = books.get(key)
                if book is not None and not book.is_fail and book.call > _ret(read):
                    _tell_of_early(read, told(key), book, tally)
                elif book is None or book.is_fail:
                    refused = failed_before(failed, key, read)
                    message = unwritten("requested", answered(read, told(key)), refused)
                    facts = [ended(read, f"returned the booking {told(key)}")]
                    tally.tell(
                        "unexpected",
                        message,
                        [read.call],
                        facts,
                        moment=read.ret,
                        precisely=unwritten_kind(refused),
                    )
                elif key not in certain or _ret(read) < _ret(certain[key].by):
                    certain[key] = _booking(book, read)
            _look_for_copies(read, books, tally)
        _look_for_overlaps(paced(sorted(certain.values(), key=_times), tally.budget), tally)
        _look_for_losses(certain, operations, tally)
        if not tally.counts:  # otherwise these would repeat what was found
            _look_at_refusals(books, reads, tally)
            _look_at_order(certain, reads, tally)
        latest = max((read.call for read in reads), default=-1)
        unread = sum(one.by is one.book and _ret(one.book) > latest for one in certain.values())
        counts = [f"{count} {kind}" for kind, count in tally.counts.items()]
        return tally.result(
            ", ".join([*counts, f"{len(certain)} bookings, {len(reads)} reads"]),
            data={
                "bookings": len(certain),
                **{kind: tally.counts[kind] for kind in _KINDS},
                LOST_AT: tally.moments.get("lost", []),
                UNJUDGED: {"bookings": [unread, len(certain)]},
            },
        )


def _tell_of_early(read: Operation, name: str, book: Operation, tally: Tally) -> None:
    """Say that a read returned what was requested only later."""
    message = before_it_began(f"Read too early: {answered(read, name)}", book, "book it")
    facts = [
        ended(read, f"returned the booking {name}"),
        began(book, f"began to book {name} only now"),
    ]
    ops = [read.call, book.call]
    tally.tell("unexpected", message, ops, facts, moment=read.ret, precisely=kinds.TOO_EARLY)


def _look_for_copies(read: Operation, books: Mapping[Any, Operation], tally: Tally) -> None:
    """Find bookings that stand in a read more than once."""
    for key, count in Counter(map(as_key, paced(read.value, tally.budget))).items():
        if count > 1:
            message = f"Duplicated: {answered(read, f'{told(key)} {count} times')}."
            facts = [ended(read, f"returned the booking {told(key)} {count} times")]
            ops = [read.call]
            if (book := books.get(key)) is not None:
                message += f" It was booked once, by op {book.call}."
                facts.insert(0, began(book, f"began to book {told(key)}"))
                ops.insert(0, book.call)
            tally.tell("duplicated", message, ops, facts, moment=read.ret)


def _look_for_overlaps(bookings: Sequence[_Booking], tally: Tally) -> None:
    """Find bookings that overlap with an earlier one; they are in order of time."""
    longest: _Booking | None = None
    for booking in bookings:
        if longest is not None and booking.start < longest.stop:
            pair = sorted((longest, booking), key=lambda one: one.book.call)
            tally.tell(
                "phantom",
                f"Phantom: {pair[0].name}, overlaps with {pair[1].name}, though each transaction "
                "first checked that the room was free.",
                [one.book.call for one in pair],
                [
                    *(
                        began(one.book, f"looked for others at {one.start} to {one.stop}")
                        for one in pair
                    ),
                    *(
                        ended(one.by, f"showed the booking {one.start} to {one.stop}")
                        for one in pair
                    ),
                ],
                moment=max(_ret(one.by) for one in pair),
            )
        if longest is None or booking.stop > longest.stop:
            longest = booking


def _look_for_losses(
    bookings: Mapping[Any, _Booking], operations: Sequence[Operation], tally: Tally
) -> None:
    """Find for each booking the first read without it that began when it was there."""
    shown = [(o, _keys(o)) for o in operations if o.f == "read" and o.is_ok]
    calls = [read.call for read, _ in shown]
    for key, booking in bookings.items():
        first = place = bisect_right(calls, _ret(booking.by))
        while place < len(shown) and key in shown[place][1]:
            place += 1
        if place < len(shown):
            _tell_of_loss(booking, shown[place][0], tally)
        tally.budget.spend(1 + place - first)


def _tell_of_loss(booking: _Booking, read: Operation, tally: Tally) -> None:
    tally.tell(
        "lost",
        f"Lost: {booking.name}, is missing when {answered(read, 'all bookings')}.",
        [booking.book.call, booking.by.call, read.call],
        [
            ended(booking.by, f"showed the booking {booking.start} to {booking.stop}"),
            began(read, "began to read"),
            ended(read, "returned all bookings without it"),
        ],
        moment=booking.by.ret,
    )


def _look_at_refusals(
    books: Mapping[Any, Operation], reads: Sequence[Operation], tally: Tally
) -> None:
    """Find refusals for which no overlapping booking can have existed.

    A booking that is still in progress or has an unknown outcome can be the reason for a refusal,
    but then every later read has to return it.
    """
    possible = sorted((book for book in books.values() if not book.is_fail), key=_start)
    longest = max((_stop(book) - _start(book) for book in possible), default=0)
    shown = [(read, _keys(read)) for read in sorted(reads, key=lambda read: read.call)]
    for refused in paced(filter(_is_refused, books.values()), tally.budget):
        start, stop = _start(refused), _stop(refused)
        first, end = (bisect_left(possible, at, key=_start) for at in (start - longest, stop))
        # The next read is enough: a booking that it returns and that disappears later is lost.
        place = bisect_right(shown, _ret(refused), key=lambda pair: pair[0].call)
        later = shown[place : place + 1]
        if not any(
            _stop(book) > start
            and book.call < _ret(refused)
            and all(as_key(book.invoke.value) in keys for _, keys in later)
            for book in paced(possible[first:end], tally.budget)
        ):
            tally.tell(
                "refused",
                f"Refused though free: {start} to {stop} was reported as taken {by(refused)}, "
                "but no booking overlaps with it.",
                [refused.call, *(read.call for read, _ in later)],
                [
                    ended(refused, f"refused to book {start} to {stop}"),
                    *(
                        ended(read, "returned no earlier booking that overlaps")
                        for read, _ in later
                    ),
                ],
                moment=refused.ret,
            )


def _look_at_order(
    bookings: Mapping[Any, _Booking], reads: Sequence[Operation], tally: Tally
) -> None:
    """Find reads that fit no single order of the bookings, although they overlap with them."""
    by_size = sorted(reads, key=lambda read: len(read.value))
    for smaller, larger in pairwise(paced(by_size, tally.budget)):
        if only := _keys(smaller) - _keys(larger):
            one, other = told(min(only)), told(min(_keys(larger) - _keys(smaller)))
            tally.tell(
                "disagreed",
                f"Disagreed: {answered(smaller, f'{one} without {other}')}, but "
                f"{answered(larger, f'{other} without {one}')}.",
                [smaller.call, larger.call],
                [ended(smaller, f"returned {one}"), ended(larger, f"returned {other}")],
                moment=max(_ret(smaller), _ret(larger)),
            )
            return
    oldest = sorted(bookings, key=lambda key: _ret(bookings[key].by))
    for read in paced(reads, tally.budget):
        keys = _keys(read)
        newest = max((bookings[key].book.call for key in keys), default=-1)
        missing = next((bookings[key] for key in oldest if key not in keys), None)
        if missing is not None and _ret(missing.by) < newest:
            _tell_of_loss(missing, read, tally)


def _is_refused(book: Operation) -> bool:
    """Whether a booking failed because the room was taken. Other errors claim nothing."""
    return book.is_fail and error_code(book.completion or book.invoke) == "mismatch"


def _keys(read: Operation) -> set[Any]:
    return set(map(as_key, read.value))


def _start(book: Operation) -> int:
    return int(book.invoke.value[0])


def _stop(book: Operation) -> int:
    return int(book.invoke.value[1])


def _booking(book: Operation, shown_by: Operation) -> _Booking:
    start, stop, _ = book.invoke.value
    return _Booking(start, stop, book, shown_by)


def _is_booking(value: object) -> bool:
    return (
        isinstance(value, list)
        and len(value) == 3
        and all(type(part) is int for part in value)
        and value[0] < value[1]
    )


def _times(booking: _Booking) -> tuple[int, int]:
    return booking.start, booking.stop


def _ret(operation: Operation) -> int:
    assert operation.ret is not None, "only those that ended are looked at"
    return operation.ret

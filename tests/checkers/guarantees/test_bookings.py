"""The bookings checker: planted violations, near misses, and an obvious oracle."""

import random
from collections import Counter
from typing import Any

import pytest
from msgspec.structs import replace
from tests.checkers.counted_histories import random_bookings
from tests.checkers.written import judged, overlapping, ran

from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN


def book(start: int, stop: int, number: int, outcome: str = "ok") -> tuple[Any, ...]:
    value = [start, stop, number]
    return "book", value, value, outcome


def read(*bookings: list[int]) -> tuple[Any, ...]:
    return "read", None, list(bookings)


A, B = book(0, 5, 1), book(5, 9, 2)


@pytest.mark.parametrize(
    ("steps", "kind"),
    [
        ([A, book(4, 6, 2), read([0, 5, 1], [4, 6, 2])], "phantom"),
        (
            [book(0, 9, 1), book(2, 3, 2), book(8, 9, 3), read([0, 9, 1], [2, 3, 2], [8, 9, 3])],
            "phantom",
        ),
        ([A, B, read([0, 5, 1], [5, 9, 2])], None),
        ([A, book(4, 6, 2, "fail"), read([0, 5, 1])], None),
        ([A, book(4, 6, 2, "info"), read([0, 5, 1])], None),
        ([A, book(4, 6, 2, "info"), read([0, 5, 1], [4, 6, 2])], "phantom"),
        ([A, B, read([5, 9, 2])], "lost"),
        ([A, book(5, 9, 2, "info"), read([0, 5, 1], [5, 9, 2]), read([0, 5, 1])], "lost"),
        ([A, read([0, 5, 1], [5, 9, 2])], "unexpected"),
        ([A, read([0, 5, 1], [0, 5, 1])], "duplicated"),
        ([A, book(5, 9, 2, "fail"), read([0, 5, 1], [5, 9, 2])], "unexpected"),
    ],
)
def test_each_violation_has_a_name(steps: Any, kind: str | None) -> None:
    result = judged(ran(*steps), "bookings")
    assert result.verdict is (VALID if kind is None else INVALID), result
    assert {kind, *(finding.data["anomaly"] for finding in result.findings)} == {kind}, result
    assert all(finding.data["proof"] for finding in result.findings)


def test_booking_that_was_read_before_it_was_confirmed_stays() -> None:
    asked, confirmed = overlapping(A)
    ops = [asked, *ran(read([0, 5, 1]), read()), confirmed]
    result = judged(ops, "bookings")
    assert result.verdict is INVALID
    assert result.findings[0].data["anomaly"] == "lost"


def failing_with(error: Any, ops: list[Op]) -> list[Op]:
    return [replace(op, error=error) if op.type is OpType.FAIL else op for op in ops]


NO = book(4, 6, 9, "fail")


@pytest.mark.parametrize(
    ("ops", "verdict"),
    [
        (ran(A, NO, read([0, 5, 1])), VALID),
        (ran(book(0, 4, 1), NO, read([0, 4, 1])), INVALID),
        (ran(book(6, 8, 1), NO, read([6, 8, 1])), INVALID),
        (ran(NO, A, read([0, 5, 1])), INVALID),
        ([*overlapping(NO, A), *ran(read([0, 5, 1]))], VALID),
        (ran(book(0, 5, 1, "info"), NO, read([0, 5, 1])), VALID),
        (ran(book(0, 5, 1, "info"), NO, read()), INVALID),
        (ran(book(0, 5, 1, "info"), read(), NO, read([0, 5, 1])), VALID),
    ],
)
def test_refusal_needs_a_booking_in_the_way(ops: list[Op], verdict: Verdict) -> None:
    result = judged(failing_with(["mismatch", "the room is not free"], ops), "bookings")
    assert result.verdict is verdict
    assert all(finding.kind == "refused" for finding in result.findings)
    for claims_nothing in (None, "conflict", ["40001", "could not serialize access"]):
        assert judged(failing_with(claims_nothing, ops), "bookings").verdict is VALID


def test_reads_fit_one_order_of_the_bookings_that_they_overlap() -> None:
    a, b = [0, 5, 1], [5, 9, 2]
    ops = [*overlapping(A, B, read(b), read(a, b)), *ran(read(a, b))]
    assert judged(ops, "bookings").verdict is VALID
    assert judged(overlapping(A, B, read(b), read(a)), "bookings").verdict is INVALID
    for seen, verdict in ((a, VALID), (b, INVALID)):
        asked, answered = overlapping(read(), read(seen))[1::2]
        ops = [asked, *overlapping(A), *overlapping(B), answered, *ran(read(a, b))]
        assert judged(ops, "bookings").verdict is verdict


def test_bookings_with_the_same_id_cannot_be_told_apart() -> None:
    result = judged(ran(A, A, read([0, 5, 1])), "bookings")
    assert result.verdict is UNKNOWN
    assert result.summary == "[0,5,1] is requested twice: it is unknown which of them was read"


def test_phantom_is_told_with_both_bookings() -> None:
    ops = [*overlapping(A, book(4, 6, 2)), *ran(read([0, 5, 1], [4, 6, 2]))]
    (finding,) = judged(ops, "bookings").findings
    assert finding.message == (
        "Phantom: 0 to 5, confirmed to process 100 in op 0, overlaps with 4 to 6, confirmed to "
        "process 107 in op 1, though each transaction first checked that the room was free.\n"
        "see ops 0, 1"
    )


def test_booking_that_was_read_before_it_was_requested_is_told_with_both() -> None:
    (finding,) = judged(ran(read([0, 5, 1]), A), "bookings").findings
    assert finding.message == (
        "Read too early: process 0 read [0,5,1] at 0.001 s, before process 7 began to book it at "
        "0.002 s.\nsee ops 0, 2"
    )


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (("book", [5, 5, 1], None), "op 0: book needs [start, stop, id] (integers, and start < "),
        (("book", ["09:00", "10:00", "a"], None), "op 0: book needs [start, stop, id] (integers, "),
        (("book", "x", None), "op 0: book needs [start, stop, id]"),
        (("read", None, [[1, 2]]), "op 0: read needs [[start, stop, id], ...] as its result"),
    ],
)
def test_what_is_no_booking_is_named(step: Any, message: str) -> None:
    result = judged(ran(step), "bookings")
    assert result.verdict is Verdict.ERROR
    assert message in result.summary


def is_possible(history: History) -> bool:
    """Whether the bookings that certainly exist fit together, and each read has all of them."""
    books = {tuple(one.invoke.value): one for one in history if one.f == "book"}
    reads = [one for one in history if one.f == "read"]
    shown = [(tuple(value), one.ret or 0) for one in reads for value in one.value]
    shown += [(value, one.ret or 0) for value, one in books.items() if one.is_ok]
    if any(v not in books or books[v].is_fail or books[v].call > ret for v, ret in shown):
        return False
    certain = {value for value, _ in shown}
    times = [moment for start, stop, _ in certain for moment in range(start, stop)]
    if len(times) > len(set(times)):
        return False
    sets = [{*map(tuple, one.value)} for one in reads]
    return all(one <= other or other <= one for one in sets for other in sets) and not any(
        v not in seen and ret < max([one.call, *(books[other].call for other in seen)])
        for v, ret in shown
        for one, seen in zip(reads, sets, strict=True)
    )


def test_verdicts_are_those_of_comparing_everything() -> None:
    seen: Counter[bool] = Counter()
    for seed in range(2_000):
        ops = random_bookings(random.Random(seed))
        result = judged(ops, "bookings")
        expected = is_possible(History(ops))
        assert (result.verdict is not INVALID) is expected, (seed, result, ops)
        seen[expected] += 1
    assert min(seen.values()) > 200, seen

"""Checkers that go by key end at their time limit, and what they found by then stands."""

import signal
import sys
from collections.abc import Callable, Sequence
from itertools import count
from typing import Any

import pytest
from tests.checkers.written import overlapping, ran

from labrys.checkers.by_key import ByKey
from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence, Limits, run_checker
from labrys.checkers.counting.unique_ids import UniqueIds
from labrys.checkers.history import History, Operation
from labrys.checkers.verdict import CheckResult, Verdict

MANY = range(1, 301)
TABLE = ("execute", "CREATE TABLE t (n)", None)
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n) SELECT count(*) FROM n"
MOVE = ("transfer", {"from": "a", "to": "b", "amount": 1}, None)
WRITTEN = [step for n in MANY for step in (("write", n, n), ("read", None, n))]
COUNTED = [step for n in MANY for step in (("add", 1, 1), ("read", None, n))]
PAIRS = [[n, n] for n in MANY]
CASES: dict[str, tuple[list[Any], Any]] = {
    "set-full": (
        [*(("add", n, n) for n in MANY), ("read", None, list(MANY))],
        ("read", None, [0]),
    ),
    "total-queue": (
        [*(("enqueue", n, n) for n in MANY), ("drain", None, list(MANY))],
        ("dequeue", None, 0),
    ),
    "unique-ids": ([("generate", None, n) for n in range(600)], ("generate", None, 0)),
    "counter-bounds": (COUNTED, ("read", None, 7)),
    "counter eventual": (COUNTED, ("read", None, 7)),
    "register eventual": (WRITTEN, ("read", None, 0)),
    "sessions": (WRITTEN, ("read", None, 0)),
    "bank": ([MOVE, *[("read", None, {"a": 1, "b": 1})] * 200], ("read", None, {"a": -1, "b": 3})),
    "long-fork": (
        [
            ("txn", [["w", 1, 1]], [["w", 1, 1]]),
            *[("txn", None, [["r", 1, 1], ["r", 2, None]])] * 200,
        ],
        ("txn", None, [["r", 3, 1]]),
    ),
    "log": ([*(("send", n, n) for n in MANY), ("read", 0, PAIRS)], ("read", 0, [[0, 0]])),
    "watch": ([*(("write", n, n) for n in MANY), ("watch", 0, PAIRS)], ("watch", 0, [[1, 0]])),
    "bookings": (
        [
            *(("book", [n, n + 1, n], None) for n in MANY),
            ("read", None, [[n, n + 1, n] for n in MANY]),
        ],
        ("read", None, [[0, 1, 0]]),
    ),
}
"""By model and level: a valid history, and an operation that is wrong before it."""


def within(polls: float, name: str, history: History) -> tuple[CheckResult, int]:
    """Judge by a clock that advances a second whenever it is read; also say how often that was."""
    model, _, level = name.partition(" ")
    clock = count().__next__
    evidence = Evidence(limits=Limits(seconds=polls, clock=clock))
    return run_checker(checker_for(model, level=level or None), history, evidence), clock() - 1


@pytest.mark.parametrize("name", CASES)
def test_check_that_is_stopped_is_unknown_and_names_the_limit(name: str) -> None:
    history = History(ran(*CASES[name][0]))
    whole, polls = within(10**6, name, history)
    assert whole.verdict is Verdict.VALID
    for limit in (1, polls // 2, polls):
        result, used = within(limit, name, history)
        assert (result.verdict, used) == (Verdict.UNKNOWN, limit)
        assert result.summary == f"reached {limit} s of checking"
        assert "--check-timeout" in (result.hint or "")


@pytest.mark.parametrize("name", CASES)
def test_violation_that_was_found_before_the_limit_stands(name: str) -> None:
    right, wrong = CASES[name]
    history = History(ran(wrong, *right))
    whole, polls = within(10**6, name, history)
    result, _ = within(polls, name, history)
    assert result.verdict is Verdict.INVALID
    assert result.findings[0].message == whole.findings[0].message


def test_what_the_level_allows_is_no_violation_at_the_limit() -> None:
    steps = [("enqueue", 0, 0), *[("dequeue", None, 0)] * 2, *CASES["total-queue"][0] * 2]
    history = History(ran(*steps, *(("enqueue", -n, -n) for n in MANY)))
    _, polls = within(10**6, "total-queue", history)
    assert within(polls, "total-queue", history)[0].verdict is Verdict.UNKNOWN
    assert within(polls, "total-queue exactly-once", history)[0].verdict is Verdict.INVALID


def test_limit_is_for_all_portions_and_an_invalid_key_stands() -> None:
    def portions(first: int) -> Any:
        yield History(ran(("generate", None, 1), ("generate", None, first), key="a"))
        for key in count():
            yield History(ran(("generate", None, 1), ("generate", None, 2), key=str(key)))

    evidence = Evidence(limits=Limits(seconds=3, clock=count().__next__, started_at=0))
    assert UniqueIds().check_portions(portions(2), evidence).verdict is Verdict.UNKNOWN
    evidence = Evidence(limits=Limits(seconds=3, clock=count().__next__, started_at=0))
    result = UniqueIds().check_portions(portions(1), evidence)
    assert result.verdict is Verdict.INVALID
    assert result.summary.endswith("the rest was not judged: reached 3 s of checking")


@pytest.mark.parametrize("base", [ByKey, UniqueIds])
def test_judge_of_a_subclass_is_used_and_stopped(base: Any) -> None:
    class Endless(base):
        name, functions = "endless", UniqueIds.functions

        def judge(self, operations: Sequence[Operation]) -> CheckResult:
            while all(operation.is_ok for operation in operations):
                pass
            raise AssertionError

    evidence = Evidence(limits=Limits(seconds=50, clock=count().__next__))
    result = Endless().check(History(ran(*CASES["unique-ids"][0])), evidence)
    assert result.verdict is Verdict.UNKNOWN


def shapes(size: int) -> dict[str, list[Any]]:
    """Return histories in which many operations each meet many others."""
    sends, last = [("send", n, n) for n in range(size)], size - 1
    return {
        "log": ran(*sends, *[("read", 0, [[last, last]])] * size),
        "counter-bounds": overlapping(*[("read", None, 0), ("add", 1, 1)] * size),
        "bookings": ran(
            *[("read", None, [])] * size, *(("book", [n, n + 1, n], None) for n in range(size))
        ),
    }


@pytest.mark.parametrize("name", shapes(1))
def test_work_does_not_grow_with_the_square_of_the_operations(name: str) -> None:
    def lines(size: int) -> int:
        history, ticks = History(shapes(size)[name]), count()

        def trace(*_: Any) -> Callable[..., Any]:
            next(ticks)
            return trace

        before = sys.gettrace()
        sys.settrace(trace)
        try:
            checker_for(name).check(history, Evidence())
        finally:
            sys.settrace(before)
        return next(ticks)

    checker_for(name)
    assert lines(200) < 2.3 * lines(100)


def test_sql_stops_within_a_statement() -> None:
    result, used = within(20, "sql", History(ran(TABLE, ("query", ENDLESS, [[1]]))))
    assert (result.verdict, result.summary, used) == (
        Verdict.UNKNOWN,
        "reached 20 s of checking",
        20,
    )


def test_sql_stops_explaining_and_stays_invalid() -> None:
    inserts = [("execute", f"INSERT INTO t VALUES ({n})", None) for n in range(50)]
    history = History(ran(TABLE, *inserts, ("query", "SELECT count(*) FROM t", [[49]])))
    result, used = within(100, "sql", history)
    assert (result.verdict, used) == (Verdict.INVALID, 100)


def test_sql_lets_a_signal_through_that_comes_within_a_statement() -> None:
    class Stop(BaseException):
        pass

    def stop(*_: object) -> None:
        raise Stop

    history = History(ran(TABLE, ("query", ENDLESS, [[1]])))
    checker = checker_for("sql")

    def interrupted() -> None:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0.005)
        run_checker(checker, history, Evidence())

    before = signal.signal(signal.SIGVTALRM, stop)
    try:
        for _ in range(5):
            with pytest.raises(Stop):
                interrupted()
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, before)

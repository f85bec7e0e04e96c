"""The bookings workload: what a database is asked, and what is found if it misses phantoms."""

from typing import Any

import pytest
from tests.workloads.stores import WatchedStore, whole_run

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads.builtin.bookings import BOOKINGS, BookingsClient, BookingsOptions
from labrys.workloads.client import DefiniteError, IndefiniteError, RefusedError


def op(f: str, value: Any = None, key: str = "k") -> Op:
    return Op(type=OpType.INVOKE, process=0, f=f, key=key, value=value)


def test_only_what_is_free_is_booked() -> None:
    client = BookingsClient(WatchedStore())
    assert client.invoke(op("book", [5, 9, 1])).value == [5, 9, 1]
    client.invoke(op("book", [0, 5, 2]))
    client.invoke(op("book", [4, 8, 1], key="o'k"))
    for start, stop in ((4, 6), (8, 12), (0, 12), (6, 7)):
        with pytest.raises(RefusedError):
            client.invoke(op("book", [start, stop, 3]))
    assert client.invoke(op("read")).value == [[0, 5, 2], [5, 9, 1]]
    assert client.invoke(op("read", key="o'k")).value == [[4, 8, 1]]
    with pytest.raises(ValueError, match="unknown operation 'cancel'"):
        client.invoke(op("cancel"))


def test_what_fails_before_the_booking_has_no_effect() -> None:
    broken = WatchedStore()
    broken.error = IndefiniteError("timeout")
    with pytest.raises(DefiniteError, match="before the booking"):
        BookingsClient(broken).invoke(op("book", [5, 9, 1]))


def test_database_that_misses_phantoms_is_found() -> None:
    class Snapshots(WatchedStore):
        """Every tenth statement sees no other booking."""

        def sql(self, statement: str) -> list[list[Any]]:
            if self.calls.count("sql") % 10 == 9:
                statement = statement.replace("start <", "0 >")
            return super().sql(statement)

    history = History(whole_run(BOOKINGS, store=Snapshots()))
    result = BOOKINGS.checker(BookingsOptions()).check(history, Evidence())
    assert result.verdict is Verdict.INVALID
    assert {finding.data["anomaly"] for finding in result.findings} == {"phantom"}

"""The compare workload: its statements find databases that are slightly wrong."""

from decimal import Decimal
from typing import Any

import pytest
from tests.workloads.stores import WatchedStore, whole_run

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads.builtin.compare import COMPARE
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.workload import parse_options


class NullsDiffer(WatchedStore):
    """Takes NULL for a value that differs from all others."""

    def sql(self, statement: str) -> list[list[Any]]:
        return super().sql(statement.replace("<>", "IS NOT"))


class LosesTable(WatchedStore):
    """Loses a table once, and then refuses its statements."""

    def sql(self, statement: str) -> list[list[Any]]:
        if self.calls.count("sql") == 300:
            super().sql("DROP TABLE k0")
        if "k0" in statement and "CREATE" not in statement:
            there = super().sql("SELECT name FROM sqlite_master WHERE name = 'k0'")
            if not there:
                raise DefiniteError("42P01", "no such table")
        return super().sql(statement)


@pytest.mark.parametrize("store", [NullsDiffer, LosesTable])
def test_difference_from_sqlite_is_found(store: type[WatchedStore]) -> None:
    history = History(whole_run(COMPARE, store=store(), lost=0, seconds=3))
    result = COMPARE.checker(COMPARE.options()).check(history, Evidence())
    assert result.verdict is Verdict.INVALID
    assert "Different answer in" in result.findings[0].message


def test_every_answer_is_compared_although_many_outcomes_are_unknown() -> None:
    history = History(whole_run(COMPARE, lost=0.2, seconds=2))
    result = COMPARE.checker(COMPARE.options()).check(history, Evidence())
    assert result.verdict is Verdict.VALID
    assert "unjudged" not in result.data


def queried(answer: Any) -> Any:
    class Fixed(WatchedStore):
        def sql(self, statement: str) -> Any:
            return answer

    return COMPARE.client(Fixed()).invoke(Op(OpType.INVOKE, 0, "query", value="SELECT")).value


def test_rows_may_come_in_the_types_of_a_driver() -> None:
    assert repr(queried(((Decimal(7), None, "a"),))) == "[[7, None, 'a']]"


@pytest.mark.parametrize("answer", [[[True]], [7], "rows", {"id": 1}])
def test_response_of_another_type_is_a_wrong_answer(answer: Any) -> None:
    with pytest.raises(IndefiniteError, match="wrong-answer: a query must return rows"):
        queried(answer)


def test_option_out_of_range_is_refused() -> None:
    with pytest.raises(ValueError, match="statements_per_table must be at least 1, not 0"):
        parse_options(COMPARE, {"statements_per_table": 0}, concurrency=10)

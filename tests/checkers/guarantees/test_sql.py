"""The checker of SQL: what SQLite answers otherwise is found, and what is uncertain is left out."""

from typing import Any

import pytest
from tests.checkers import written

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence
from labrys.checkers.guarantees import sql, sqlite
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict

CREATE = "CREATE TABLE t (id INTEGER PRIMARY KEY, number INTEGER)"
ONE, TWO = "INSERT INTO t VALUES (1, NULL)", "INSERT INTO t VALUES (2, 5)"
NOT_FIVE = "SELECT id FROM t WHERE number <> 5"
ALL = "SELECT id FROM t ORDER BY id"


def judged(*steps: tuple[str, Any] | tuple[str, Any, OpType]) -> CheckResult:
    """Judge statements one after the other; a query stands with its answer."""
    ops: list[Op] = []
    for process, (statement, answer, *outcome) in enumerate(steps):
        f = "query" if statement.startswith("SELECT") else "execute"
        kind = outcome[0] if outcome else OpType.OK
        ops.append(Op(OpType.INVOKE, process, f, index=len(ops), value=statement))
        value = answer if f == "query" else statement
        ops.append(Op(kind, process, f, index=len(ops), value=value))
    return checker_for("sql").check(History(ops), Evidence())


def test_wrong_answer_is_found_with_the_changes_that_it_needs() -> None:
    before = [(CREATE, None), (ONE, None), (TWO, None)]
    assert judged(*before, (NOT_FIVE, []), (ALL, [[1], [2]])).verdict is Verdict.VALID
    result = judged(*before, (ALL, [[2]]))
    assert result.verdict is Verdict.INVALID
    text = result.findings[0].message
    assert text.startswith(
        "Different answer: process 3 read [[2]] in op 6, but SQLite returned [[1],[2]]."
    )
    assert text.index(CREATE) < text.index(ONE) < text.index(TWO)
    missing = judged(*before, ("SELECT number FROM t WHERE id = 2", []))
    assert ONE not in missing.findings[0].message


def test_change_that_failed_is_left_out_and_one_with_unknown_outcome_may_have_happened() -> None:
    before = [(CREATE, None), (ONE, None), (ALL, [[1]])]
    assert judged(*before, (TWO, None, OpType.FAIL), (ALL, [[1]])).verdict is Verdict.VALID
    assert judged(*before, (TWO, None, OpType.FAIL), (ALL, [[1], [2]])).verdict is Verdict.INVALID
    for answer in ([[1]], [[1], [2]]):
        assert judged(*before, (TWO, None, OpType.INFO), (ALL, answer)).verdict is Verdict.VALID


def test_a_query_may_see_a_change_that_overlaps_it() -> None:
    events = [
        (OpType.INVOKE, 0, "execute", CREATE), (OpType.OK, 0, "execute", CREATE),
        (OpType.INVOKE, 0, "query", ALL), (OpType.OK, 0, "query", []),
        (OpType.INVOKE, 0, "query", ALL), (OpType.INVOKE, 1, "execute", ONE),
        (OpType.OK, 1, "execute", ONE), (OpType.OK, 0, "query", [[1]]),
    ]  # fmt: skip
    ops = [Op(kind, process, f, value=value) for kind, process, f, value in events]
    assert checker_for("sql").check(History(ops), Evidence()).verdict is Verdict.VALID


def test_nothing_but_changes_is_no_evidence() -> None:
    assert judged((CREATE, None), (ONE, None)).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    "statement",
    [
        "ATTACH 'made.db' AS made",
        "VACUUM INTO 'made.db'",
        "no SQL",
        "CREATE TABLE n AS SELECT hex(zeroblob(100000000))",
    ],
)
def test_statement_of_a_history_reaches_no_file_and_ends(
    statement: str, tmp_path: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    result = judged((CREATE, None), (statement, None), (ALL, []))
    assert result.verdict is Verdict.ERROR
    assert "SQLite refuses" in result.summary
    assert not list(tmp_path.iterdir())


def test_endless_statement_ends_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sqlite, "_STEPS_MAX", 10_000)
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n) SELECT count(*) FROM n"
    result = judged((CREATE, None), (endless, None), (ALL, []))
    assert result.verdict is Verdict.UNKNOWN
    assert "has not ended after 10,000 steps" in result.summary


def change(statement: str, outcome: str = "ok") -> tuple[Any, ...]:
    return "execute", statement, statement, outcome


def query(answer: Any) -> tuple[Any, ...]:
    return "query", ALL, answer


CLEAR = "DELETE FROM t"
MOVE = "UPDATE t SET id = id + 10"


@pytest.mark.parametrize(
    ("steps", "verdict"),
    [
        ([change(ONE, "info"), query([]), query([[1]])], Verdict.VALID),
        ([change(ONE, "info"), query([[1]]), query([])], Verdict.INVALID),
        ([change(ONE, "info"), query([[7]])], Verdict.INVALID),
        ([query([[1]]), change(ONE, "info")], Verdict.INVALID),
        ([change(ONE, "info"), change(CLEAR), query([[1]])], Verdict.VALID),
        ([change(ONE, "info"), query([[1]]), change(CLEAR), query([[1]])], Verdict.INVALID),
        ([change(ONE, "info"), change(MOVE), change(TWO), query([[2], [11]])], Verdict.VALID),
        ([change(MOVE, "info"), change(ONE, "info"), query([[11]])], Verdict.VALID),
        ([change(MOVE, "info"), change(ONE), query([[21]])], Verdict.INVALID),
        ([change(MOVE, "info"), change(MOVE, "info"), change(ONE), query([[21]])], Verdict.VALID),
        ([change(ONE, "info"), change("COMMIT"), query([[7]])], Verdict.UNKNOWN),
    ],
)
def test_change_of_unknown_outcome_takes_effect_once_at_any_later_time_or_never(
    steps: list[Any], verdict: Verdict
) -> None:
    assert written.judged(written.ran(change(CREATE), *steps), "sql").verdict is verdict


def test_change_of_unknown_outcome_may_fall_between_overlapping_queries() -> None:
    before = written.ran(change(CREATE), change(ONE, "info"))
    ops = [*before, *written.overlapping(query([[1]]), query([]))]
    assert written.judged(ops, "sql").verdict is Verdict.VALID


def test_too_many_changes_of_unknown_outcome_are_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sql, "_SEARCHED_MAX", 10)
    unknown = [change(f"INSERT INTO t VALUES ({n}, 0)", "info") for n in range(8)]
    result = written.judged(written.ran(change(CREATE), *unknown, query([[99]])), "sql")
    assert result.verdict is Verdict.UNKNOWN
    assert "8 changes have an unknown outcome" in result.summary


@pytest.mark.parametrize("beside", [query([[1]]), change(ONE.replace("INTO", "OR IGNORE INTO"))])
@pytest.mark.parametrize(("last", "verdict"), [(1, Verdict.VALID), (999, Verdict.INVALID)])
def test_check_goes_on_after_a_query_that_overlaps(
    beside: Any, last: int, verdict: Verdict
) -> None:
    before = written.ran(change(CREATE), change(ONE), query([[1]]))
    ops = [
        *before,
        *written.overlapping(query([[1]]), beside),
        *written.overlapping(query([[last]])),
    ]
    assert written.judged(ops, "sql").verdict is verdict


@pytest.mark.parametrize(("later", "verdict"), [(1, Verdict.VALID), (20, Verdict.UNKNOWN)])
def test_answers_that_were_not_compared_are_counted_over_all_tables(
    later: int, verdict: Verdict
) -> None:
    sound = [change(CREATE), query([])]
    both = written.overlapping(change(ONE), change(TWO))
    cut = written.under("b", [*written.ran(*sound), *both, *written.ran(*[query([[7]])] * later)])
    result = written.judged([*written.under("a", written.ran(*sound)), *cut], "sql")
    assert result.verdict is verdict
    assert f"{later} of {later + 2} query results were not compared" in result.summary
    assert result.data["unjudged"] == {"answers": [later, later + 2]}


@pytest.mark.parametrize(
    ("statement", "answer", "outcome"),
    [
        ("SELECT id FROM t", [[2], [1]], "right"),
        ("SELECT id FROM t", [[2], [2]], "wrong"),
        ("SELECT id FROM t", [[2], {"a": []}], "wrong"),
        ("SELECT id FROM t WHERE 'order by' <> '' -- order by", [[2], [1]], "right"),
        ("SELECT id FROM (SELECT id FROM t ORDER BY id)", [[2], [1]], "right"),
        ("SELECT id FROM t order\nby id;", [[2], [1]], "wrong"),
        ("SELECT id FROM t ORDER BY id LIMIT 1", [[2]], "wrong"),
        ("SELECT id FROM t LIMIT 1", [[2]], "open"),
        ("SELECT id FROM t LIMIT 1", [], "wrong"),
        ("SELECT id FROM t ORDER BY id > 0", [[2], [1]], "open"),
        ("SELECT id FROM t ORDER BY id > 0", [[2], [3]], "wrong"),
        ("SELECT number FROM t GROUP BY number ORDER BY count(*)", [[5], [None]], "open"),
    ],
)
def test_only_what_a_query_determines_is_demanded(
    statement: str, answer: list[Any], outcome: str
) -> None:
    result = judged((CREATE, None), (ONE, None), (TWO, None), (NOT_FIVE, []), (statement, answer))
    assert result.verdict is (Verdict.INVALID if outcome == "wrong" else Verdict.VALID)
    assert ("unjudged" in result.data) == (outcome == "open")


def test_the_limit_of_steps_is_for_one_use_of_a_statement(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sqlite, "_STEPS_MAX", 500)
    assert judged((CREATE, None), (ONE, None), *[(ALL, [[1]])] * 200).verdict is Verdict.VALID


def test_explaining_a_wrong_answer_takes_a_limited_number_of_replays(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    replayed: list[int] = []
    monkeypatch.setattr(sql, "_answer", lambda changes, *_: replayed.append(len(changes)))
    inserts = [(f"INSERT INTO t VALUES ({n}, 1)", None) for n in range(1000)]
    result = judged((CREATE, None), *inserts, ("SELECT count(*) FROM t", [[999]]))
    assert result.verdict is Verdict.INVALID
    assert sum(replayed) <= sql._REPLAYED_MAX

"""Findings and errors say in fields what they are, also those that earlier releases stored."""

from pathlib import Path

import msgspec
import pytest
from tests.results import results_from

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence
from labrys.checkers.formats.read import read_any, with_line
from labrys.checkers.history import History, HistoryError
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous
from labrys.control.report.data.cause import cause
from labrys.control.store.results import Results


def in_turn(steps: str) -> History:
    """Return operations such as `write 1, read 1`; one with a `!` failed."""
    ops = []
    for f, text in map(str.split, steps.split(",")):
        value = msgspec.json.decode(text.rstrip("!"))
        ops.append(Op(OpType.INVOKE, 0, f, value=None if f == "read" else value))
        ops.append(Op(OpType.FAIL if "!" in text else OpType.OK, 0, f, value=value))
    return History(ops)


def as_released(result: CheckResult) -> CheckResult:
    """Return a result after it was stored without the fields of today, and read again."""
    stored = msgspec.to_builtins(result)
    stored.pop("saw_too_little", None)
    for finding in stored.get("findings", ()):
        del finding["kind"]
    return results_from({"checkers": {"main": stored}}).checkers["main"]


@pytest.mark.parametrize(
    ("model", "steps", "kind"),
    [
        ("register", "write 1, write 2, read 1", "lost"),
        ("register", "write 1, write 2, read 1, read 2", "stale"),
        ("register", "write 1, read 2", "unwritten"),
        ("register", "read 1, write 1", "too-early"),
        ("set", "add 1, read []", "lost"),
        ("set", "add 1, read [], read [1]", "stale"),
        ("set", "read [1]", "unwritten"),
        ("set-full", "add 1, read []", "lost"),
        ("set-full", "read [1], add 1, read [1]", "too-early"),
        ("sessions", "write 1, read 2", "unwritten"),
    ],
)
def test_finding_has_its_kind(model: str, steps: str, kind: str) -> None:
    result = checker_for(model).check(in_turn(steps), Evidence())
    assert result.findings[0].kind == as_released(result).findings[0].kind == kind


@pytest.mark.parametrize("model", ["register", "sessions"])
def test_value_of_a_failed_write_is_not_from_nowhere(model: str) -> None:
    result = checker_for(model).check(in_turn("write 1!, read 1"), Evidence())
    assert result.findings[0].kind == "failed-write"


def test_crash_has_its_kind() -> None:
    result = LogPatterns().check(History([]), Evidence(logs={"n1": ["panic: no"]}))
    assert result.findings[0].kind == as_released(result).findings[0].kind == "crash"


def test_too_little_was_seen_in_any_words() -> None:
    assert msgspec.structs.replace(vacuous("no read"), summary="other words").is_vacuous
    released = msgspec.structs.replace(vacuous("no read"), summary="vacuous: no read")
    assert as_released(released).is_vacuous


def test_error_is_placed_in_any_words(tmp_path: Path) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text('\n{"type":"invoke","process":0,"f":"jump"}\n')
    history = read_any(path)
    with pytest.raises(HistoryError) as raised:
        checker_for("register").assert_fits(history)
    error = HistoryError("other words", op_index=raised.value.op_index)
    assert str(with_line(path, "jsonl", history, error)) == f"{path}:2: other words"


def test_value_in_a_headline_is_not_taken_for_an_op() -> None:
    data = {"rejected": [{"op": 4, "reason": "the register holds 4"}]}
    finding = Finding("Lost write: 4 for k", data=data, kind="lost")
    assert cause(Results(Verdict.INVALID), clearest=finding) == finding.message

"""The history of a marked client is checked and shown in the client's words, also as a file."""

from pathlib import Path
from typing import Any

import pytest
from tests.control.judging.flags import reading

from labrys.checkers.checker import Evidence
from labrys.checkers.history import encode_op
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.assertions import Assertions
from labrys.checkers.verdict import Verdict
from labrys.control.errors import UsageError
from labrys.control.judging.long.long_run import judge_long
from labrys.control.judging.offline.check import check_paths
from labrys.control.report.data.operations import Timeline
from labrys.control.systems.registry import find_workload

SERVICES = Path(__file__).parents[2] / "promises" / "services"
CARDS, MODEL, ORDERS = (str(SERVICES / f"{name}.py") for name in ("cards", "cards_model", "orders"))
FAILED = ("failed-assert", "cards.py:20: assert balance >= 0")
REFUSED = ("no-funds", "refused by the service")
TIMEOUT = ("timeout", "no response")
SENTENCE = "k0: spend(amount=60) returned -20 on n1 at 0.005 s, but the model refuses it"


def events(*calls: tuple[str, str, dict[str, Any], Any]) -> list[Op]:
    """Return the events of (key, method, arguments, result or error), one call after the other."""
    ops: list[Op] = []
    for process, (key, f, arguments, end) in enumerate(calls):
        kind = OpType.OK if not isinstance(end, tuple) else OpType.INFO
        kind = OpType.FAIL if end == REFUSED else kind
        ending = {"value": {"returned": end}} if kind is OpType.OK else {"error": list(end)}
        for outcome, fields in ((OpType.INVOKE, {"value": arguments}), (kind, ending)):
            at = len(ops)
            ops.append(Op(outcome, process, f, at, at * 10**6, key, node="n1", **fields))
    return ops


def written(folder: Path, ops: list[Op]) -> Path:
    path = folder / "history.jsonl"
    path.write_bytes(b"".join(encode_op(op) + b"\n" for op in ops))
    return path


def spends(key: str, last: Any) -> list[tuple[str, str, dict[str, Any], Any]]:
    spend = (key, "spend", {"amount": 60})
    return [(key, "issue", {"value": 100}, None), (*spend, 40), (*spend, last)]


def checked(folder: Path, ops: list[Op], **flags: str) -> int:
    how = reading(nil_read=None, **flags)
    return check_paths([str(written(folder, ops))], folder, how, as_json=False)


@pytest.mark.parametrize("flags", [{"workload": MODEL}, {"model": f"{MODEL}:Card"}])
def test_file_is_checked_against_a_plain_model(tmp_path, capsys, flags):
    assert checked(tmp_path, events(*spends("k0", REFUSED)), **flags) == 0
    assert checked(tmp_path, events(*spends("k0", -20)), **flags) == 1
    assert SENTENCE in capsys.readouterr().out


def test_failed_assertion_in_a_file_is_invalid(tmp_path, capsys):
    for end, code in ((None, 0), (FAILED, 1)):
        ops = events(("k0", "issue", {}, None), ("k0", "never_overdrawn", {}, end))
        assert checked(tmp_path, ops, workload=CARDS) == code
    assert "k0: never_overdrawn() failed on n1" in capsys.readouterr().out


def test_id_that_was_given_twice_in_a_file_is_invalid(tmp_path, capsys):
    for second, code in (("o2", 0), ("o1", 1)):
        ops = events(("k0", "create", {}, "o1"), ("k1", "create", {}, second))
        assert checked(tmp_path, ops, workload=ORDERS) == code
    assert "already belongs to k0" in capsys.readouterr().out


def test_flags_that_do_not_fit_say_what_to_do():
    with pytest.raises(UsageError, match=r"file as --workload FILE\.py"):
        reading(nil_read=None, model=f"{CARDS}:Cards")
    with pytest.raises(UsageError, match="Card defines its own initial state"):
        reading(nil_read=None, workload=MODEL, initial="3")


@pytest.mark.parametrize(("last", "verdict"), [(REFUSED, Verdict.VALID), (-20, Verdict.INVALID)])
def test_long_history_is_checked_in_portions(tmp_path, monkeypatch, last, verdict):
    monkeypatch.setattr("labrys.checkers.long.long_history._PORTION_BYTES", 10_000)
    others = [call for number in range(1, 30) for call in spends(f"k{number}", REFUSED)]
    history = LongHistory(written(tmp_path, events(*spends("k0", last), *others)))
    workload: Any = find_workload(MODEL, "raftkv")
    options = workload.options()
    more = [*workload.also_checked(options), Assertions(workload.promise)]
    main, *rest = judge_long(workload.checker(options), more, history, Evidence()).values()
    assert {each.verdict for each in rest} == {Verdict.VALID}
    assert (main.verdict, main.data["keys"]) == (verdict, 30)
    assert all(finding.message.startswith(SENTENCE) for finding in main.findings)


def test_reports_show_calls_as_the_user_writes_them():
    calls = [*spends("k0", REFUSED), ("k0", "spend", {"key": "o1", "amount": 5}, TIMEOUT)]
    assert [each.label for each in Timeline(events(*calls)).operations] == [
        "issue(value=100)",
        "spend(amount=60)→40",
        "spend(amount=60)→no-funds",
        "spend(amount=5)",
    ]

"""The exercise checker says what a run left out, and which writes were read after a fault."""

from typing import Any

import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.run import exercise
from labrys.checkers.verdict import CheckResult, Verdict

FUNCTIONS = ("read", "write", "cas", "delete")
Done = tuple[str, str | None, Any]


def checked(before: list[Done], after: list[Done], model: str = "cas-register") -> CheckResult:
    """Check successful operations before and after a fault."""
    ops = [
        Op(type=kind, process=0, f=f, key=key, value=value, time=time)
        for time, some in ((1, before), (3, after))
        for f, key, value in some
        for kind in (OpType.INVOKE, OpType.OK)
    ]
    fault = FaultEvent(id=1, stage=FaultStage.APPLIED, time=2, kind="kill")
    checker = exercise.Exercise(model, FUNCTIONS if "register" in model else (), {"get", "put"})
    return checker.check(History(ops), Evidence(faults=[fault]))


def test_the_line_names_what_was_left_out_and_the_share_of_writes() -> None:
    before: list[Done] = [("write", "a", 1), ("read", "a", 1), ("write", "a", 2)]
    result = checked(before, [("read", "a", 2), ("read", "a", 2), ("write", "a", 3)])
    assert result.verdict is Verdict.VALID
    assert result.summary == (
        "not exercised: a successful cas, deletes (the system does not offer them), a cas on a "
        "missing key, the value 0, texts; 50.0% of the acknowledged writes were read after a "
        "later fault"
    )


def test_only_the_kinds_of_text_that_are_missing_are_named() -> None:
    result = checked([("write", "a", ""), ("write", "b", "é"), ("write", "c", 0)], [])
    assert result.data["not_exercised"][-2:] == ["a cas on a missing key", "long texts"]


def test_a_read_of_a_set_shows_all_earlier_additions() -> None:
    before: list[Done] = [("add", "a", 1), ("add", "a", 2), ("add", "a", 3), ("add", "b", 1)]
    assert checked(before, [("read", "a", [1, 2, 3])], "set-full").data["read_after_fault"] == 0.75


def test_many_keys_are_sampled(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(exercise, "_KEYS_MAX", 50)
    survivors = exercise._Survivors(is_overwriting=True)
    for number in range(1000):
        survivors.write(f"k{number}", 1, 0, counts=True)
        survivors.write(f"k{number}", 2, 0, counts=True)
        survivors.read(f"k{number}", 2, 1)
    assert len(survivors._keys) <= 50
    assert survivors.share() == 0.5


@pytest.mark.parametrize(("words", "count"), [((), None), (["compacted"], 0), (["saved"], 2)])
def test_not_everything_was_exercised_without_a_snapshot(words, count) -> None:
    fault = FaultEvent(id=1, stage=FaultStage.APPLIED, time=2, kind="kill")
    evidence = Evidence(faults=[fault], logs={"n1": ["ready", "saved"], "n2": ["saved"]})
    result = exercise.Exercise("counter", (), (), words).check(History([]), evidence)
    assert result.data["snapshots"] == count
    assert ("everything" in result.summary) == bool(count)
    assert bool(result.data["not_exercised"]) == (count == 0)

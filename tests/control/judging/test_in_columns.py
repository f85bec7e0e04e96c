"""Registers that are judged without keeping their operations."""

import json
import random
from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests.checkers.generate import as_history, interleaved, messy, simulated
from tests.control.judging.flags import reading

from labrys.checkers.checker import Evidence
from labrys.checkers.formats import event_lines
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.history import encode_op
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.long import columns
from labrys.checkers.long.register import Unfit
from labrys.checkers.verdict import CheckResult
from labrys.control.judging.long import in_columns as _in_columns
from labrys.control.judging.long import strategies
from labrys.control.judging.offline import check_file


def event(kind: str, f: str, value: Any = None, process: Any = 0, **more: Any) -> dict[str, Any]:
    return {"type": kind, "process": process, "f": f, "value": value, **more}


PLAIN = [
    event("invoke", "write", 1),
    event("ok", "write", 1),
    event("invoke", "read"),
    event("ok", "read", 1),
]


def written(path: Path, events: list[dict[str, Any]]) -> Path:
    path.write_text("".join(json.dumps(one) + "\n" for one in events))
    return path


def checked_by(strategy: Any, path: Path, how: check_file.Reading) -> check_file.Checked:
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(strategies, "strategies", lambda checker, *_: [strategy(checker)])
        return check_file.check_file(str(path), how)


def in_columns(events: EventFile, model: str) -> CheckResult:
    return strategies.InColumns(Linearizable(model)).judge(events, Evidence())


@pytest.mark.parametrize("spread_min", [pytest.param(0, marks=pytest.mark.integration), 250_000])
def test_the_answer_is_that_for_the_whole_history(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, spread_min: int
) -> None:
    monkeypatch.setattr(_in_columns, "_SPREAD_MIN", spread_min)
    monkeypatch.setattr(event_lines, "_PIECE_BYTES", 500)
    path = tmp_path / "history.jsonl"
    how = reading(model="cas-register", file_format="jsonl", failed_cas="dropped", all_keys=True)
    verdicts = set()
    for seed in range(60 if spread_min else 5):
        rng = random.Random(f"columns {seed}")
        good = {key: simulated(rng, 20, 4, values=3, crash_rate=0.1) for key in "abc"}
        acts = {**good, "d": messy(rng)} if seed % 2 else good
        history = interleaved(rng, {key: as_history(some).ops for key, some in acts.items()})
        path.write_bytes(b"".join(encode_op(op) + b"\n" for op in history.ops))
        checked = checked_by(strategies.InColumns, path, how)
        whole = checked_by(strategies._Whole, path, how)
        verdicts.add(checked.verdict.value)
        assert msgspec.json.encode(checked) == msgspec.json.encode(whole)
    assert verdicts == {"valid", "invalid"}


@pytest.mark.parametrize(
    ("events", "reason"),
    [
        ([event("invoke", "write", 1), event("ok", "write", 2)], "differs from its invocation"),
        ([event("invoke", "read", 1), event("ok", "read", 1)], "a read already has a value"),
        ([event("invoke", "write", [1, 2]), event("ok", "write", [1, 2])], "values are lists"),
        ([event("invoke", "write", 1, process="a")], "clients have names"),
        ([event("invoke", "write", 1)] * 2, "two operations in flight"),
        (
            [event("invoke", "read"), event("info", "read"), event("invoke", "read")],
            "two operations",
        ),
        ([event("ok", "write", 1)], "completes an operation that it did not invoke"),
        (
            [event("invoke", "write", 1, key="a"), event("ok", "write", 1, key="b")],
            "did not invoke",
        ),
        ([event("invoke", "read", index=2), event("ok", "read", 1, index=1)], "not in order"),
        ([event("invoke", "read", time=2), event("ok", "read", 1, time=1)], "not in order"),
        ([event("invoke", "enqueue", 1), event("ok", "enqueue", 1)], "'enqueue' is not one of"),
        ([event("invoke", "write", "\ud83d")], "unpaired Unicode surrogates"),
        ([event("invoke", "write", 1), event("ok", "write", 1)], "nothing was observed"),
        ([event("what", "write", 1)], "lines are not all events"),
    ],
)
def test_what_can_be_read_in_two_ways_is_read_as_a_whole(
    tmp_path: Path, events: list[dict[str, Any]], reason: str
) -> None:
    path = written(tmp_path / "history.jsonl", events)
    with pytest.raises(Unfit, match=reason):
        in_columns(EventFile(path), "cas-register")


def test_distinct_values_are_left_to_the_check_without_a_search(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(columns, "_CLASSES_MIN", 5)
    events = [event(kind, "write", value) for value in range(9) for kind in ("invoke", "ok")]
    path = written(tmp_path / "history.jsonl", events + PLAIN[2:])
    with pytest.raises(Unfit, match="distinct"):
        in_columns(EventFile(path), "register")


def test_half_a_line_at_the_end_is_left_out_and_told(tmp_path: Path) -> None:
    path = written(tmp_path / "history.jsonl", PLAIN)
    events = EventFile(path)
    in_columns(events, "register")
    assert not events.readings["torn"]
    with path.open("a") as file:
        file.write('{"type":"inv')
    found = in_columns(events, "register")
    assert events.readings["torn"]
    assert found.summary == "linearizable: 2 operations on one object"

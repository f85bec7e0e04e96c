"""Registers that are judged without keeping their operations."""

import json
import random
from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests.checkers.generate import as_history, interleaved, messy, simulated
from tests.control.judging.flags import reading

from labrys.checkers.checker import Limits
from labrys.checkers.history import encode_op
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.live import columns
from labrys.checkers.live.register import Unfit
from labrys.control.judging import check_file, event_lines, in_columns
from labrys.control.judging.in_columns import judge_in_columns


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


def as_a_whole(path: Path, monkeypatch: pytest.MonkeyPatch, how: check_file.Reading) -> bytes:
    with monkeypatch.context() as patched:
        patched.setattr(check_file, "_in_columns", lambda *_: None)
        return msgspec.json.encode(check_file.check_file(str(path), how))


@pytest.mark.parametrize("spread_min", [0, 250_000])
def test_the_answer_is_that_for_the_whole_history(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, spread_min: int
) -> None:
    monkeypatch.setattr(in_columns, "_SPREAD_MIN", spread_min)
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
        checked = check_file._in_columns(str(path), how)
        assert checked is not None
        verdicts.add(checked.verdict.value)
        assert msgspec.json.encode(checked) == as_a_whole(path, monkeypatch, how)
    assert verdicts == {"valid", "invalid"}


@pytest.mark.parametrize(
    ("events", "reason"),
    [
        ([event("invoke", "write", 1), event("ok", "write", 2)], "differs from what was asked"),
        ([event("invoke", "read", 1), event("ok", "read", 1)], "a value before it is done"),
        ([event("invoke", "write", [1, 2]), event("ok", "write", [1, 2])], "values are lists"),
        ([event("invoke", "write", 1, process="a")], "clients have names"),
        ([event("invoke", "write", 1)] * 2, "two things at a time"),
        ([event("invoke", "read"), event("info", "read"), event("invoke", "read")], "two things"),
        ([event("ok", "write", 1)], "ends what it did not begin"),
        ([event("invoke", "write", 1, key="a"), event("ok", "write", 1, key="b")], "ends what"),
        ([event("invoke", "read", index=2), event("ok", "read", 1, index=1)], "not in order"),
        ([event("invoke", "read", time=2), event("ok", "read", 1, time=1)], "not in order"),
        ([event("invoke", "enqueue", 1), event("ok", "enqueue", 1)], "'enqueue' is not one of"),
        ([event("invoke", "write", "\ud83d")], "half characters"),
        ([event("invoke", "write", 1), event("ok", "write", 1)], "nothing was observed"),
        ([event("what", "write", 1)], "lines are not all events"),
    ],
)
def test_what_can_be_read_in_two_ways_is_read_as_a_whole(
    tmp_path: Path, events: list[dict[str, Any]], reason: str
) -> None:
    path = written(tmp_path / "history.jsonl", events)
    with pytest.raises(Unfit, match=reason):
        judge_in_columns(path, Linearizable("cas-register"), Limits())


def test_distinct_values_are_left_to_the_check_without_a_search(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(columns, "_CLASSES_MIN", 5)
    events = [event(kind, "write", value) for value in range(9) for kind in ("invoke", "ok")]
    path = written(tmp_path / "history.jsonl", events + PLAIN[2:])
    with pytest.raises(Unfit, match="distinct"):
        judge_in_columns(path, Linearizable("register"), Limits())


def test_half_a_line_at_the_end_is_left_out_and_told(tmp_path: Path) -> None:
    path = written(tmp_path / "history.jsonl", PLAIN)
    main = Linearizable("register")
    assert not judge_in_columns(path, main, Limits()).torn
    with path.open("a") as file:
        file.write('{"type":"inv')
    found = judge_in_columns(path, main, Limits())
    assert found.torn
    assert found.result.summary == "linearizable: 2 operations on one object"

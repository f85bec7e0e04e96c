"""Keys are judged once they are out of use, and none of that counts if one comes back."""

import json
import random

import pytest
from benchmarks.generated import Shape, write
from tests.control.judging.flags import reading

from labrys.checkers.formats import event_lines
from labrys.checkers.formats.read import read_any
from labrys.checkers.formats.streaming import chunks
from labrys.checkers.formats.streaming.validation import events_in
from labrys.checkers.history import encode_op
from labrys.checkers.long import retiring
from labrys.checkers.op import Op, OpType
from labrys.control.judging.long import strategies
from labrys.control.judging.offline.check_file import check_file


@pytest.fixture(autouse=True)
def small_steps(monkeypatch):
    monkeypatch.setattr(strategies, "_RETIRING_MIB", 0)
    monkeypatch.setattr(retiring, "_IDLE_OPERATIONS", 150)
    monkeypatch.setattr(event_lines, "_PIECE_BYTES", 2_000)


@pytest.mark.parametrize("is_wrong", [False, True])
@pytest.mark.parametrize(
    ("model", "form"),
    [("cas-register", "jsonl"), ("cas-register", "records"), ("kv", "edn"), ("kv", "csv")],
)
def test_a_history_of_retiring_keys_is_read_once(tmp_path, monkeypatch, model, form, is_wrong):
    shape = Shape(model, keys=2, per_key=100, timeouts=0.01, is_wrong=is_wrong, form=form)
    write(path := tmp_path / "history", shape, 2_000, seed=1)
    for way in (strategies._Whole, strategies._Normalised):
        monkeypatch.setattr(way, "judge", None)
    monkeypatch.setattr(strategies.InColumns, "judge", _refuse)
    (result,) = check_file(
        str(path), reading(model=model, keyed=None, nil_read="absent")
    ).checkers.values()
    assert (result.verdict, result.data["ops"]) == ("invalid" if is_wrong else "valid", 2_000)


def _refuse(*_):
    raise strategies.Unfit("not this way")


@pytest.mark.parametrize(("value", "verdict"), [(0, "valid"), (None, "invalid")])
def test_a_key_that_comes_back_is_judged_with_its_past(tmp_path, monkeypatch, value, verdict):
    monkeypatch.setattr(strategies.InColumns, "judge", _refuse)
    steps = [*(("write", f"k{n}", n) for n in range(600)), ("read", "k0", value)]
    ops = (
        Op(kind, 0, f, key=key, value=None if (f, kind) == ("read", OpType.INVOKE) else value)
        for f, key, value in steps
        for kind in (OpType.INVOKE, OpType.OK)
    )
    (path := tmp_path / "history").write_bytes(b"".join(encode_op(op) + b"\n" for op in ops))
    assert check_file(str(path), reading(model="register")).verdict == verdict


@pytest.mark.parametrize("seed", range(20))
def test_whole_operations_get_the_same_order_in_one_pass_or_are_refused(
    tmp_path, monkeypatch, seed
):
    monkeypatch.setattr(chunks, "_SORTED_AT_ONCE", 40)
    monkeypatch.setattr(event_lines, "_PIECE_BYTES", 100)
    rng, records = random.Random(seed), []
    for number in range(200):
        call = number + rng.randrange(4) - 100 * (seed % 4 == 0 and number == 150)
        client = 9 if seed % 4 == 1 and number == 150 else rng.randrange(3)
        end = rng.choice([None, *range(call + 1, call + 30)])
        records.append(
            {"client": client, "op": "write", "value": number, "call": call, "return": end}
        )
    (path := tmp_path / "history").write_text("".join(f"{json.dumps(one)}\n" for one in records))
    if seed % 4 < 2:
        with pytest.raises(strategies.Unfit):
            events_in(event_lines.EventFile(path))
    else:
        assert tuple(events_in(event_lines.EventFile(path))) == read_any(path).ops

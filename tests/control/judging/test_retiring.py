"""Keys are judged once they are out of use, and none of that counts if one comes back."""

import pytest
from benchmarks.generated import Shape, write
from tests.control.judging.flags import reading

from labrys.checkers.formats import event_lines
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
@pytest.mark.parametrize("form", ["jsonl", "edn"])
@pytest.mark.parametrize("model", ["cas-register", "kv"])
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

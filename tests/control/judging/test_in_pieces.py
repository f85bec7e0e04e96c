"""Histories that do not fit into memory, or that still grow."""

import gzip
import random
from pathlib import Path

import pytest
from tests.control.judging.flags import reading

from labrys.checkers.formats import event_lines
from labrys.checkers.long import columns
from labrys.control.judging.long import in_pieces, memory, strategies
from labrys.control.judging.offline.check import check_paths

WRITES = "".join(
    f'{{"type":"{kind}","process":0,"f":"write","key":"k","value":{value}}}\n'
    for value in range(1, 60)
    for kind in ("invoke", "ok")
)
READ = '{"type":"invoke","process":1,"f":"read","key":"k"}\n'
READ += '{"type":"ok","process":1,"f":"read","key":"k","value":%s}\n'


@pytest.fixture
def too_large(monkeypatch: pytest.MonkeyPatch) -> None:
    def assert_fits(path: Path) -> None:
        raise MemoryError("this history needs about 9 MiB of memory")

    monkeypatch.setattr(memory, "assert_fits", assert_fits)
    monkeypatch.setattr(strategies, "_HELD_MIB_MAX", 0.005)


@pytest.mark.parametrize("explained_max", [10, 1000])
@pytest.mark.parametrize("is_packed", [False, True])
@pytest.mark.parametrize(("found", "code"), [(59, 0), (3, 1)])
@pytest.mark.usefixtures("too_large")
def test_registers_that_do_not_fit_are_judged_in_pieces(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    explained_max: int,
    is_packed: bool,
    found: int,
    code: int,
) -> None:
    monkeypatch.setattr(columns, "_CLASSES_MIN", 10)
    monkeypatch.setattr(event_lines, "_PIECE_BYTES", 100)
    monkeypatch.setattr(in_pieces, "_EXPLAINED_MAX", explained_max)
    path = tmp_path / "history.jsonl"
    text = (WRITES + READ % found).encode()
    path.write_bytes(gzip.compress(text) if is_packed else text)
    assert check_paths([str(path)], tmp_path, reading(model="register"), as_json=False) == code
    out = capsys.readouterr().out
    assert "in_pieces=True" in out
    assert "linearizable: 60 operations" in out
    if code:
        assert "Lost write: " in out
        assert "process 1: read() returned 3" in out


@pytest.mark.parametrize(
    ("model", "text", "reason"),
    [
        ("list-append", WRITES, "its keys depend on each other"),
        ("fifo-queue", WRITES, "one key has most of the operations"),
        ("register", "nonsense", "line 1: not"),
    ],
)
@pytest.mark.usefixtures("too_large")
def test_what_can_only_be_judged_as_a_whole_is_undecided(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], model: str, text: str, reason: str
) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text(text)
    how = reading(model=model, file_format="jsonl")
    assert check_paths([str(path)], tmp_path, how, as_json=False) == 3
    out = capsys.readouterr().out
    assert "this history needs about 9 MiB of memory" in out
    assert f"; it cannot be judged in pieces: {reason}" in out


@pytest.mark.usefixtures("too_large")
def test_all_long_keys_are_judged_if_that_is_asked_for(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "history.jsonl"
    wrong = WRITES + READ % 3
    path.write_text(wrong + wrong.replace('"k"', '"l"'))
    how = reading(model="register", all_keys=True, nil_read="any")
    assert check_paths([str(path)], tmp_path, how, as_json=False) == 1
    assert "2 of 2 keys not linearizable" in capsys.readouterr().out


@pytest.mark.usefixtures("too_large")
def test_remarks_alone_prove_nothing(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text('{"type":"info","process":"nemesis","f":"cut"}\n')
    assert check_paths([str(path)], tmp_path, reading(model="register"), as_json=False) == 3
    assert "inconclusive: no operation at all" in capsys.readouterr().out


@pytest.mark.parametrize("damage", ["cut early", "cut late", "garbled"])
def test_a_damaged_packed_file_is_refused_with_its_name(
    damage: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Its end came as an EOFError, which passed for an interruption by the user."""
    random.seed(5)
    values = (random.getrandbits(60) for _ in range(2_000))
    packed = gzip.compress("".join(READ % value for value in values).encode())
    broken = {
        "cut early": packed[:40],
        "cut late": packed[:-2_000],
        "garbled": packed[:10] + b"\xff" * 50 + packed[60:],
    }[damage]
    path = tmp_path / "history.jsonl.gz"
    path.write_bytes(broken)
    assert check_paths([str(path)], tmp_path, reading(model="register"), as_json=False) == 2
    assert "history.jsonl.gz:1: the gzip file is damaged or cut off" in capsys.readouterr().err

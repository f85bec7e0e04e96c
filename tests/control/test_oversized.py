"""Oversized input gets one clear refusal, in little time and memory."""

import struct
import tracemalloc
import zipfile
from pathlib import Path

import pytest

from labrys.checkers.formats.read import read_any
from labrys.checkers.history import HistoryError
from labrys.control.errors import UsageError
from labrys.control.spec.project.project import project_defaults
from labrys.control.spec.project.sources import SOURCES, names_in
from labrys.control.spec.yaml_file import yaml_value
from labrys.control.store.files.digests import DIGESTS, read_digests

DIGITS = "1" * 5000
NESTED = "[" * 100_000 + "]" * 100_000


@pytest.mark.parametrize(
    "text",
    [
        "client,op,key,value,call,return\n0,write,x,1,NUMBER,2\n",
        '\n{"process":0,"type":"invoke","f":"write","value":NUMBER}\n',
        "\n{:process 0, :type :invoke, :f :write, :value NUMBER}\n",
        "\nINFO  jepsen.util - 0\t:invoke\t:write\tNUMBER\n",
        "[x:=1]\n[x==NUMBER]\n",
    ],
    ids=["csv", "json", "edn", "log", "dbcop"],
)
def test_endless_number_in_a_history_is_refused_with_its_line(tmp_path: Path, text: str) -> None:
    path = tmp_path / "history"
    path.write_text(text.replace("NUMBER", DIGITS))
    with pytest.raises(HistoryError, match=r"history:2: a number has more than \d+ digits"):
        read_any(path)
    path.write_text(text.replace("NUMBER", "1"))
    assert read_any(path).operations


def test_endless_number_in_yaml_is_refused_with_its_line() -> None:
    with pytest.raises(UsageError, match="line 2: not YAML: a number has more than"):
        yaml_value(f"nodes: 3\nseed: {DIGITS}", "test.yaml")


def test_deep_nesting_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("pyproject.toml").write_text(f"a = {NESTED}")
    Path(DIGESTS).write_text(f'{{"a":{NESTED}}}\n')
    with pytest.raises(UsageError, match=r"pyproject\.toml"):
        project_defaults()
    with pytest.raises(UsageError, match="cannot be read"):
        read_digests(tmp_path)


def test_member_that_understates_its_size_is_not_unpacked(tmp_path: Path) -> None:
    path, size_bytes = tmp_path / SOURCES, 2 << 20
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("a.py", bytes(size_bytes))
    assert names_in(tmp_path) == ["a.py"]
    path.write_bytes(path.read_bytes().replace(struct.pack("<I", size_bytes), struct.pack("<I", 9)))
    tracemalloc.start()
    try:
        assert names_in(tmp_path) == []
        assert tracemalloc.get_traced_memory()[1] < size_bytes / 4
    finally:
        tracemalloc.stop()

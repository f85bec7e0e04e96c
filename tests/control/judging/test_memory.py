"""One memory limit for a whole check: what is too large is refused, and never called a bug."""

import resource
from pathlib import Path
from types import SimpleNamespace

import pytest
from tests.control.judging.flags import reading

from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.history import History
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging.long import memory as of_process
from labrys.control.judging.offline.check import check_paths

EVENT = '{"type":"invoke","process":0,"f":"read","value":%s}\n'


def checked(path: Path, capsys: pytest.CaptureFixture[str], *, memory: int) -> str:
    code = check_paths([str(path)], path.parent, reading(memory=memory, model="set"), as_json=False)
    assert code == 3
    return capsys.readouterr().out


def test_history_that_cannot_fit_is_not_read(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text(EVENT % "null" * 100)
    with path.open("r+b") as file:
        file.truncate(1 << 40)  # takes no space: the rest is a hole
    out = checked(path, capsys, memory=4096)
    assert "UNKNOWN\n  memory  UNKNOWN  this history needs about" in out
    assert "raise --check-memory, which is 4,096 MiB" in out


def test_reading_counts_for_the_memory_limit(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    before = resource.getrlimit(resource.RLIMIT_DATA)
    path = tmp_path / "history.jsonl"
    path.write_text(EVENT % f"[{'1,' * 8_000_000}1]")
    out = checked(path, capsys, memory=50)
    assert "reached 50 MiB of memory\n    hint: raise --check-memory, which is 50 MiB" in out
    assert resource.getrlimit(resource.RLIMIT_DATA) == before


class Greedy:
    """A checker for which there is never enough memory."""

    name = "greedy"

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        raise MemoryError


def test_checker_without_enough_memory_is_undecided_and_no_bug() -> None:
    result = run_checker(Greedy(), History([]), Evidence())
    assert (result.verdict, result.summary) == (Verdict.UNKNOWN, "reached the memory limit")


def test_memory_in_use_is_read_once_in_a_while(monkeypatch: pytest.MonkeyPatch) -> None:
    moments = iter([0, 9_999_999, 10_000_000, 10_000_001])
    used = iter([100 * of_process.MIB, 200 * of_process.MIB])
    monkeypatch.setattr(of_process, "time", SimpleNamespace(monotonic_ns=moments.__next__))
    monkeypatch.setattr(of_process, "_statm", lambda field: next(used))
    of_process._resident_mib.cache_clear()
    assert [of_process.resident_mib() for _ in range(4)] == [100, 100, 200, 200]
    of_process._resident_mib.cache_clear()

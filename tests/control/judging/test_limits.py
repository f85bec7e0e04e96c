"""A check ends at its limits, whatever it is doing, and keeps the violation that it has found."""

import gc
import signal
import tempfile
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from tests.checkers.recorded import read_text
from tests.control.judging.flags import reading

from labrys.checkers.budget import Overdue
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.linearizability import checker, explain
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.run.perf import Perf
from labrys.checkers.run.stats import Stats
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.base.forking import apart
from labrys.control.judging import deadline, judge
from labrys.control.judging.long import memory
from labrys.control.judging.offline.check import check_paths


def history(*done: tuple[str, int]) -> str:
    return "".join(
        f'{{"type":"invoke","process":0,"f":"{f}","value":{"null" if f == "read" else value}}}\n'
        f'{{"type":"ok","process":0,"f":"{f}","value":{value}}}\n'
        for f, value in done
    )


STALE = history(("write", 1), ("write", 2), ("read", 1))


def endless(*_: Any, **__: Any) -> Any:
    while True:
        try:
            signal.pause()
        except Exception:  # as the model of a user may do
            continue


def checked(text: str, folder: Path, seconds: float) -> int:
    (folder / "history.jsonl").write_text(text)
    how = reading(model="register", timeout=seconds)
    return check_paths([str(folder / "history.jsonl")], folder, how, as_json=False)


def test_reading_counts_for_the_time_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    before = signal.getsignal(signal.SIGALRM), signal.getitimer(signal.ITIMER_REAL)[0] > 0
    monkeypatch.setattr(deadline, "_GRACE_S", 0.05)
    monkeypatch.setattr(EventFile, "pieces", endless)
    assert checked(STALE, tmp_path, 0.01) == 3
    assert "reached 0.01 s of checking\n    hint: raise --check-timeout" in capsys.readouterr().out
    assert (signal.getsignal(signal.SIGALRM), signal.getitimer(signal.ITIMER_REAL)[0] > 0) == before


def test_checker_of_a_run_that_never_ends_is_undecided(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(deadline, "_GRACE_S", 0.05)
    monkeypatch.setattr(Linearizable, "check", endless)
    evidence = Evidence(limits=judge.limits(0.01, 4096))
    (result,) = judge._judge([Linearizable("register")], read_text(STALE), evidence).values()
    assert (result.verdict, result.summary) == (Verdict.UNKNOWN, "reached 0.01 s of checking")


def test_violation_of_a_stored_run_outlasts_a_checker_that_never_ends(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(deadline, "_GRACE_S", 0.02)
    monkeypatch.setattr(Stats, "check", endless)
    now = iter([0.0, 0.999, 2.0])
    limits = Limits(seconds=1, clock=lambda: next(now), started_at=0)
    found = SimpleNamespace(name="found", check=lambda *_: CheckResult(Verdict.INVALID, "wrong"))
    results = judge._judge([found, Stats(), Perf()], read_text(STALE), Evidence(limits=limits))
    assert [one.verdict.value for one in results.values()] == ["invalid", "unknown", "unknown"]


@pytest.mark.parametrize(("limit", "flag"), [(Overdue, "timeout"), (MemoryError, "memory")])
@pytest.mark.parametrize("text", [STALE, history(("write", 1)) + STALE], ids=["distinct", "few"])
def test_violation_stands_without_its_explanation(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    text: str,
    limit: type[BaseException],
    flag: str,
) -> None:
    def stopped(*_: Any) -> Any:
        raise limit

    monkeypatch.setattr(explain, "explain", stopped)
    monkeypatch.setattr(checker, "_convicted", stopped)
    assert checked(text, tmp_path, 60) == 1
    assert f"(for an explanation, raise --check-{flag})" in capsys.readouterr().out


def grow() -> None:
    """Take memory in small objects."""
    chain: Any = None
    for number in range(10**9):
        chain = chain, number, bytes(400)


@pytest.mark.integration
@pytest.mark.parametrize("is_forked", [False, True])
def test_small_objects_are_stopped_before_the_kernel_refuses_one(
    monkeypatch: pytest.MonkeyPatch, is_forked: bool
) -> None:
    """Python cannot handle that error without another small object, and tries for ever."""
    monkeypatch.setattr(memory, "_RESERVE_MIB", 256)
    gc.collect()  # or the signal may meet a finalizer of what other tests have left
    with memory.limited(2), pytest.raises(memory.OutOfMemory, match="reached 2 MiB of memory"):
        apart(grow) if is_forked else grow()  # the kernel's refusal would be a plain MemoryError
    assert signal.getitimer(signal.ITIMER_PROF) == (0, 0)


def test_portions_of_a_run_that_is_read_only_wait_elsewhere(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    usual = tempfile.TemporaryFile

    def unless_read_only(**how: Any) -> Any:
        if how["dir"] == tmp_path:
            raise OSError(30, "Read-only file system")
        return usual(**how)

    monkeypatch.setattr(tempfile, "TemporaryFile", unless_read_only)
    (tmp_path / "history.jsonl").write_text(STALE)
    assert [len(one) for one in LongHistory(tmp_path / "history.jsonl").portions()] == [3]

"""Long runs, of which the history is never held in memory: judged as short ones are."""

import os
import random
import re
import signal
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests.control.judging.flags import reading
from tests.released.stored import STORED

from labrys.checkers.checker import Limits
from labrys.checkers.formats.packed import read_text
from labrys.checkers.history import HistoryError
from labrys.checkers.long import checkpoints, long_history
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.long.register import Unfit
from labrys.checkers.long.stream import Stream
from labrys.checkers.run.quantiles import SHARES, Sample, quantile
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging import judge
from labrys.control.judging.long import in_pieces, long_run, memory, strategies
from labrys.control.judging.offline.check import check_paths
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.store.files import history_files
from labrys.control.store.run_directory import RunDirectory

RUNS = sorted(path.parent for path in STORED.glob("2209df6/results/*/2*/results.json"))


def judged(run: RunDirectory, *, as_long: bool) -> dict[str, CheckResult]:
    return judge.judge_run(
        Scenario(spec_of(run)),
        LongHistory(run.history) if as_long else run.read_history(),
        faults=read_ledger(run.ledger),
        logs=run.node_logs(),
        end_states={},
        budget=Limits(),
    )


def unfit(*args: Any, **how: Any) -> Stream:
    raise Unfit("not event by event")


def as_json(value: Any) -> Any:
    return msgspec.json.decode(msgspec.json.encode(value))


@pytest.mark.parametrize("path", RUNS, ids=lambda path: path.parent.name)
def test_figures_are_those_that_an_earlier_version_computed_from_the_whole(path: Path) -> None:
    run = RunDirectory(path)
    found = as_json(judged(run, as_long=True))
    recorded = as_json(run.stored_results().checkers)
    found["perf"]["data"].pop("latency_with_timeouts_ms", None)  # which that version did not have
    for name in ("stats", "errors", "perf"):
        for finding in found[name].get("findings", ()):
            del finding["kind"]  # which that version did not have
        words = {
            word: recorded[name][word] for word in ("summary", "hint") if word in recorded[name]
        }
        assert found[name] | words == recorded[name], "only the words may change"
    assert found["availability"]["data"].items() >= recorded["availability"]["data"].items()


@pytest.mark.nightly_cases("whole")
@pytest.mark.integration
@pytest.mark.parametrize("way", ["stream", "portions", "whole"])
@pytest.mark.parametrize("path", RUNS, ids=lambda path: path.parent.name)
def test_long_run_is_judged_as_a_short_one(
    path: Path, way: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = RunDirectory(path)
    whole = judged(run, as_long=False)
    if way != "stream":
        monkeypatch.setattr(long_run, "stream_of", unfit)
        monkeypatch.setattr(in_pieces, "stream_of", unfit)
        monkeypatch.setattr(long_history, "_PORTION_BYTES", 30_000)
    if way == "whole":
        monkeypatch.setattr(long_history, "LONG_BYTES", 0)
    long = judged(run, as_long=True)
    assert list(long) == list(whole)
    for name, result in long.items():
        assert result.verdict is whole[name].verdict
        assert result.summary == whole[name].summary
        assert as_json(result.data) == as_json(whole[name].data)
        assert {one.message for one in result.findings} == {
            one.message for one in whole[name].findings
        }


def test_wrong_register_with_most_of_a_long_history_is_convicted(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(long_history, "LONG_BYTES", 0)
    monkeypatch.setattr(strategies, "apart", unfit)  # it would not fit into memory
    (path,) = (path for path in RUNS if path.parent.name == "lost-write")
    found = judged(RunDirectory(path), as_long=True)["linearizable"]
    assert found.verdict is Verdict.INVALID
    assert found.findings[0].message


def test_broken_line_of_a_long_history_is_named(tmp_path: Path) -> None:
    path = tmp_path / "history.jsonl"
    line = '{"type":"invoke","process":%d,"f":"read"}\n'
    path.write_text(line % 0 + line % 1 + '{"type":"nonsense"}\n' + line % 2)
    with pytest.raises(HistoryError, match=r"history\.jsonl:3: "):
        list(LongHistory(path))
    path.write_text(line % 0 + line % 1 + '{"type":"invo')
    assert [op.process for op in LongHistory(path)] == [0, 1]


@pytest.mark.parametrize(
    "event", ['"type":"ok","process":1,"f":"read"', '"type":"ok","process":0,"f":"cas"']
)
def test_completion_without_its_invocation_is_refused(tmp_path: Path, event: str) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text(f'{{"type":"invoke","process":0,"f":"read"}}\n{{"type":"ok",{event}}}\n')
    with pytest.raises(HistoryError, match="without having invoked it"):
        list(LongHistory(path).operations())


def test_quantiles_of_very_many_values_are_nearly_exact() -> None:
    rng = random.Random(1)
    values = [int(rng.lognormvariate(15, 2)) for _ in range(5_000)]
    exact, rounded = Sample(), Sample(exact_max=100)
    for value in values:
        exact.add(value)
        rounded.add(value)
    ordered = sorted(values)
    assert exact.quantiles() == {name: quantile(ordered, share) for name, share in SHARES.items()}
    assert rounded.count == len(values)
    assert rounded.quantiles()["max"] == max(values)
    for name, value in exact.quantiles().items():
        assert 0.998 * value <= rounded.quantiles()[name] <= value


@pytest.mark.integration
def test_violation_in_a_long_run_is_found_and_explained(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(long_history, "LONG_BYTES", 100_000)
    monkeypatch.setattr(long_history, "_PORTION_BYTES", 100_000)
    spec = resolve(
        {"env": "sim", "seed": 1, "nodes": 3, "bug": "stale-read", "time_limit": 3.0}
        | {"faults": ["partition"], "fault_interval": 1.0, "no_invariants": True}
    )
    outcome = run_test(spec, tmp_path, RunOptions())
    assert isinstance(outcome.run.stored_history(), LongHistory)
    found = outcome.results.as_dict()["checkers"]["linearizable"]
    assert found["verdict"] == "invalid"
    assert re.search("In force|fault", found["findings"][0]["message"])
    assert check_paths([str(outcome.run.path)], tmp_path, reading(), as_json=False) == 1


@pytest.mark.integration
@pytest.mark.parametrize("is_killed", [False, True])
def test_what_does_not_fit_into_memory_is_unknown(
    monkeypatch: pytest.MonkeyPatch, is_killed: bool
) -> None:
    def assert_fits(path: Path) -> None:
        if is_killed:  # as the kernel does when there is no memory left
            os.kill(os.getpid(), signal.SIGKILL)
        raise MemoryError("this history needs about 9 MiB of memory")

    monkeypatch.setattr(memory, "assert_fits", assert_fits)
    monkeypatch.setattr(checkpoints, "_EVENTS_MAX", 0)  # no part of it fits either
    (path,) = (path for path in RUNS if path.parent.name == "list-append-partition-kill")
    result = next(iter(judged(RunDirectory(path), as_long=True).values()))
    assert result.verdict is Verdict.UNKNOWN
    assert "memory" in result.summary
    assert "--check-memory" in (result.hint or "")


@pytest.mark.integration
def test_a_compressed_long_run_ends_as_a_short_one_does(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    spec = resolve(
        {"env": "sim", "seed": 1, "nodes": 3, "rate": "max", "concurrency": 4}
        | {"faults": ["kill"], "fault_interval": 0.5, "time_limit": 2.0}
    )
    run = partial(run_test, spec, tmp_path, RunOptions(say=print, draw=False))
    short = run()
    monkeypatch.setattr(long_history, "LONG_BYTES", 10_000)
    monkeypatch.setattr(history_files, "PLAIN_BYTES_MAX", 10_000)
    long = run()
    assert long.run.history.name == "history.jsonl.gz"
    assert read_text(long.run.history) == short.run.history.read_bytes()
    assert long.results.as_dict()["checkers"] == short.results.as_dict()["checkers"]

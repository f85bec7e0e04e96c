"""The numbers and words on the page, computed without a browser."""

from collections.abc import Sequence
from itertools import accumulate
from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests.control.report.report_runs import MS, make_run, simulate

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.long import long_history
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.report import schema
from labrys.control.report.data import logs, thinning
from labrys.control.report.data.build import report_data
from labrys.control.report.labels import grudge_text, op_label, plan_text, value_text
from labrys.control.report.schema import FAIL, INFO, OK, OPEN
from labrys.control.store import run_files
from labrys.control.store.recorder import Recorder
from labrys.control.store.run_files import Results, RunFiles, read_run


def op(
    kind: str,
    process: int,
    f: str,
    at_ms: int,
    value: Any = None,
    *,
    key: str = "k",
    error: Any = None,
) -> Op:
    return Op(OpType(kind), process, f, time=at_ms * MS, key=key, value=value, error=error)


def run_of(ops: Sequence[Op], tmp_path: Path, **parts: Any) -> RunFiles:
    numbered = tuple(msgspec.structs.replace(o, index=i) for i, o in enumerate(ops))
    return RunFiles(path=tmp_path, ops=numbered, **parts)


def test_operations_are_columns_with_outcome_time_and_label(tmp_path: Path) -> None:
    ops = [
        op("invoke", 0, "write", 1, 3),
        op("invoke", 1, "read", 2),
        op("ok", 0, "write", 4, 3),
        op("fail", 1, "read", 5, error="no-leader"),
        op("invoke", 0, "cas", 6, [3, 4]),
        op("invoke", 1, "read", 7),
        op("info", 0, "cas", 8, [3, 4], error=["timeout", "1 s"]),
        op("ok", 1, "read", 9, 4),
        op("invoke", 2, "write", 10, 5),
    ]
    columns = report_data(run_of(ops, tmp_path)).ops
    assert columns.label == ["w 3", "r", "cas 3→4", "r→4", "w 5"]
    assert columns.outcome == [OK, FAIL, INFO, OK, OPEN]
    assert columns.index == [0, 1, 4, 5, 8]
    assert columns.ret_index == [2, 3, 6, 7, -1]
    assert columns.call_delta == [1000, 1000, 4000, 1000, 3000]
    assert columns.took == [3000, 3000, 2000, 2000, -1]
    assert columns.error == [None, "no-leader", "timeout: 1 s", None, None]


def test_a_crashed_process_stays_in_the_lane_of_its_thread(tmp_path: Path) -> None:
    ops = [
        op("invoke", 0, "read", 1),
        op("invoke", 1, "write", 2, 1),
        op("ok", 0, "read", 3),
        op("info", 1, "write", 4, 1),
        op("invoke", 3, "read", 5),
    ]
    data = report_data(run_of(ops, tmp_path))
    assert data.concurrency == 2
    assert data.ops.thread == [0, 1, 1]


def test_a_history_without_times_is_shown_all_the_same(tmp_path: Path) -> None:
    ops = [Op(OpType.INVOKE, 0, "write", value=1), Op(OpType.OK, 0, "write", value=1)]
    data = report_data(run_of(ops, tmp_path))
    assert data.end == 0
    assert data.ops.label == ["w 1"]


def test_integers_beyond_double_precision_keep_their_digits(tmp_path: Path) -> None:
    ops = [op("invoke", 0, "write", 1, 2**60 + 1), op("ok", 0, "write", 2, 2**60 + 1)]
    assert report_data(run_of(ops, tmp_path)).ops.value == [str(2**60 + 1)]


def test_an_anomaly_has_its_prefix_with_states_and_its_rejected_op(tmp_path: Path) -> None:
    data = report_data(read_run(make_run(tmp_path / "run")))
    (anomaly,) = data.anomalies
    (way,) = anomaly.ways
    labels = [data.ops.label[step.op] for step in way.steps]
    assert labels == ["w 1201", "r→1201", "w 1202", "r→1202"]
    assert [step.state for step in way.steps] == ["1201", "1201", "1202", "1202"]
    (rejected,) = way.rejected
    assert data.ops.label[rejected.op] == "r→1201"
    assert rejected.reason == "the state is 1202; the read needs 1201"
    moments = [step.at for step in way.steps]
    assert moments == sorted(moments)
    assert anomaly.start <= moments[0]
    assert rejected.at <= anomaly.end
    assert [data.ops.label[row] for row in anomaly.core] == ["w 1202", "r→1201"]


def test_states_that_do_not_fit_the_prefix_are_not_shown(tmp_path: Path) -> None:
    ops = [
        op("invoke", 0, "write", 1, 3), op("ok", 0, "write", 2, 3),
        op("invoke", 0, "read", 3), op("ok", 0, "read", 4, 9),
    ]  # fmt: skip
    found: dict[str, Any] = {"prefix": [0], "state": 7, "states": ["1", "2", "3"]}
    found |= {"rejected": [{"op": 2, "reason": "no"}], "window": [0, 3]}
    finding = Finding("k is wrong", ops=(0, 2), key="k", data=found)
    check = CheckResult(Verdict.INVALID, "bad", findings=(finding,))
    results = Results(verdict=Verdict.INVALID, checkers={"linearizable": check})
    (anomaly,) = report_data(run_of(ops, tmp_path, results=results)).anomalies
    (way,) = anomaly.ways
    assert [step.state for step in way.steps] == [None]
    assert way.state == "7"


def test_a_finding_about_ops_that_are_not_there_is_still_told(tmp_path: Path) -> None:
    finding = Finding("gone", ops=(77,), data={"rejected": [{"op": 99, "reason": "x"}, 3]})
    check = CheckResult(Verdict.INVALID, "bad", findings=(finding,))
    results = Results(verdict=Verdict.INVALID, checkers={"linearizable": check})
    data = report_data(run_of([], tmp_path, results=results))
    assert data.anomalies == []
    assert data.checkers[0].findings[0].message == "gone"
    assert data.cause == "gone"


def test_the_cause_says_why_an_operation_fits_nowhere(tmp_path: Path) -> None:
    rejected = [{"op": 4, "reason": "it holds 1"}, {"op": 12, "reason": "it holds 7"}]
    told = "k is wrong: 12 process 1 read -> 3 fits nowhere\nlongest prefix: 2"
    finding = Finding(told, ops=(12,), data={"rejected": rejected})
    check = CheckResult(Verdict.INVALID, "bad", findings=(finding,))
    results = Results(verdict=Verdict.INVALID, checkers={"linearizable": check})
    cause = report_data(run_of([], tmp_path, results=results)).cause
    assert cause == "k is wrong: op 12 process 1 read -> 3 fits nowhere: it holds 7"


def test_phases_that_took_no_time_are_no_facts(tmp_path: Path) -> None:
    results = Results(timings={"setup_s": 1.24, "heal_s": 0.01, "check_s": 0.6})
    facts = dict(report_data(run_of([], tmp_path, results=results)).facts)
    assert facts["phases"] == "setup 1.2 s, check 0.6 s"


def test_the_worst_checker_comes_first(tmp_path: Path) -> None:
    checkers = {
        "a": CheckResult(Verdict.VALID, ""),
        "b": CheckResult(Verdict.UNKNOWN, ""),
        "c": CheckResult(Verdict.INVALID, ""),
        "d": CheckResult(Verdict.ERROR, ""),
    }
    results = Results(verdict=Verdict.INVALID, checkers=checkers)
    data = report_data(run_of([], tmp_path, results=results))
    assert [checker.name for checker in data.checkers] == ["c", "d", "b", "a"]


def test_a_fault_is_one_row_from_plan_to_undo(tmp_path: Path) -> None:
    observed = {"n3": "dead", "n1": {"packets": 3, "from": {"n2": 2, "n3": 1}}}
    events = (
        FaultEvent(4, FaultStage.PLANNED, 1 * MS, "kill", ("n3",), plan={"target": "leader"}),
        FaultEvent(4, FaultStage.APPLIED, 2 * MS, "kill", ("n3",)),
        FaultEvent(5, FaultStage.PLANNED, 3 * MS, "pause", ("n1",)),
        FaultEvent(4, FaultStage.EVIDENCE, 4 * MS, "kill", observed=observed, took_effect=True),
        FaultEvent(4, FaultStage.UNDONE, 9 * MS, "kill", ("n3",)),
    )
    kill, pause = report_data(run_of([], tmp_path, faults=events)).faults
    assert (kill.planned, kill.applied, kill.undone) == (1000, 2000, 9000)
    assert (kill.plan, kill.took_effect) == ("leader", True)
    assert kill.evidence == "n3: dead; n1: packets 3, from (n2 2, n3 1)"
    assert (pause.applied, pause.undone, pause.took_effect) == (None, None, None)


@pytest.mark.parametrize(
    ("at", "words"),
    [
        ({"node": "n1", "place": "before write log"}, "leader, with n1 before write log"),
        ({}, "leader, after the wait for the event file timed out"),
    ],
)
def test_a_fault_names_the_event_at_which_it_fell_and_not_how_it_waited(
    tmp_path: Path, at: dict[str, str], words: str
) -> None:
    plan = {"targets": "leader", "at": "file", "within_s": 0.5, "matching": r"before\ write"}
    events = (
        FaultEvent(1, FaultStage.PLANNED, 1 * MS, "kill", ("n1",), plan=plan),
        FaultEvent(1, FaultStage.APPLIED, 2 * MS, "kill", at={"event": "file", **at}),
        FaultEvent(2, FaultStage.PLANNED, 3 * MS, "of-a-user", plan={"at": "noon"}),
    )
    faults = report_data(run_of([], tmp_path, faults=events)).faults
    assert [fault.plan for fault in faults] == [words, "at noon"]


def test_more_operations_than_a_page_holds_are_sampled_and_said_so(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(thinning, "OPS_WHOLE_MAX", 1000)
    monkeypatch.setattr(thinning, "OPS_SAMPLED", 100)
    monkeypatch.setattr(thinning, "FAULTS_KEPT", 0)
    data = report_data(read_run(make_run(tmp_path / "run")))
    assert data.stride == 12
    assert len(data.ops.index) <= 130
    assert sum(data.counts.values()) == 1205
    assert [len(a.steps) for a in data.anomalies] == [4]
    assert any("operations: one in 12, plus" in notice for notice in data.notices)


def test_around_a_finding_nothing_is_left_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = read_run(make_run(tmp_path / "run"))
    whole = report_data(run)
    monkeypatch.setattr(thinning, "OPS_WHOLE_MAX", 1000)
    monkeypatch.setattr(thinning, "OPS_SAMPLED", 10)
    monkeypatch.setattr(thinning, "FAULTS_KEPT", 0)
    thinned = report_data(run)
    (anomaly,) = whole.anomalies

    def around(data: schema.ReportData) -> list[int]:
        calls = accumulate(data.ops.call_delta)
        return [
            index
            for index, call in zip(data.ops.index, calls, strict=True)
            if anomaly.start - 200_000 <= call <= anomaly.end
        ]

    assert len(around(whole)) > 8
    assert around(thinned) == around(whole)
    assert len(thinned.ops.index) < len(whole.ops.index) / 10


def test_around_the_worst_fault_nothing_is_left_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = read_run(make_run(tmp_path / "run", invalid=False))
    whole = report_data(run)
    monkeypatch.setattr(thinning, "OPS_WHOLE_MAX", 1000)
    monkeypatch.setattr(thinning, "OPS_SAMPLED", 10)
    monkeypatch.setattr(thinning, "FAULTS_KEPT", 1)
    thinned = report_data(run)
    worst = max(whole.faults, key=lambda fault: (fault.recovered or 0) - (fault.undone or 0))

    def around(data: schema.ReportData, at: int) -> list[int]:
        calls = accumulate(data.ops.call_delta)
        indices = zip(data.ops.index, calls, strict=True)
        return [index for index, call in indices if abs(call - at) <= 100_000]

    for at in (worst.applied, worst.undone, worst.recovered):
        assert at is not None
        assert around(thinned, at) == around(whole, at) != []
    assert len(thinned.ops.index) < len(whole.ops.index) / 2
    assert (thinned.faults, thinned.counts) == (whole.faults, whole.counts)
    assert (thinned.rate, thinned.seconds) == (whole.rate, whole.seconds)
    assert thinned.latencies == whole.latencies


def test_page_of_a_long_run_comes_from_its_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = make_run(tmp_path / "run")
    in_memory = report_data(read_run(path))
    monkeypatch.setattr(long_history, "LONG_BYTES", 0)
    monkeypatch.setattr(run_files, "LEDGER_BYTES_MAX", 100)
    run = read_run(path)
    assert isinstance(run.ops, long_history.LongHistory)
    assert isinstance(run.faults, run_files.LongLedger)
    assert report_data(run) == in_memory
    monkeypatch.setattr(thinning, "OPS_WHOLE_MAX", 1000)
    assert report_data(run).phases == in_memory.phases
    with (path / "history.jsonl").open("a") as file:
        file.write('{"type":"nonsense"}\n')
    broken = report_data(read_run(path))
    assert broken.ops == report_data(run).ops
    assert any("1 broken lines" in notice for notice in broken.notices)


def test_a_recovery_is_the_first_ok_that_was_invoked_after_the_undo(tmp_path: Path) -> None:
    ops = [
        op("invoke", 0, "read", 1),
        op("invoke", 1, "read", 12),
        op("ok", 0, "read", 13),
        op("fail", 1, "read", 14),
        op("invoke", 1, "read", 15),
        op("ok", 1, "read", 19),
    ]
    events = (
        FaultEvent(1, FaultStage.APPLIED, 2 * MS, "kill", ("n3",)),
        FaultEvent(1, FaultStage.UNDONE, 10 * MS, "kill", ("n3",)),
        FaultEvent(2, FaultStage.APPLIED, 16 * MS, "kill", ("n3",)),
        FaultEvent(2, FaultStage.UNDONE, 17 * MS, "kill", ("n3",)),
    )
    first, second = report_data(run_of(ops, tmp_path, faults=events)).faults
    assert first.recovered == 19_000
    assert second.recovered is None


def test_seconds_tell_share_and_quantiles_by_the_time_of_invocation(tmp_path: Path) -> None:
    ops = [
        op("invoke", 0, "read", 100),
        op("invoke", 1, "read", 900),
        op("ok", 0, "read", 104),
        op("ok", 1, "read", 2100),
        op("invoke", 0, "write", 2500, 1),
        op("info", 0, "write", 3500, 1, error="timeout"),
    ]
    seconds = report_data(run_of(ops, tmp_path)).seconds
    assert seconds.bucket == 1_000_000
    assert seconds.invoked == [2, 0, 1, 0]
    assert seconds.share == [1.0, None, 0.0, None]
    assert seconds.p50 == [4_000, None, None, None]
    assert seconds.p99 == [1_200_000, None, None, None]


def test_a_run_of_days_has_longer_seconds(tmp_path: Path) -> None:
    ops = [op("invoke", 0, "read", 1), op("ok", 0, "read", 86_400_000)]
    seconds = report_data(run_of(ops, tmp_path)).seconds
    assert len(seconds.share) <= 1_200
    assert seconds.bucket % 1_000_000 == 0


def test_an_error_of_the_rig_is_told_whole_and_its_first_line_above(tmp_path: Path) -> None:
    error = f"n3: did not answer in 30 s\n  n3 log: {'x' * 300}"
    data = report_data(run_of([], tmp_path, results=Results(Verdict.ERROR, errors=(error,))))
    assert data.cause == "The rig failed: n3: did not answer in 30 s"
    assert data.errors == [error]


def test_a_run_that_goes_on_is_told_as_running(tmp_path: Path) -> None:
    run = make_run(tmp_path / "run", operation_count=50)
    (run / "results.json").unlink()
    assert "stopped before it was checked" in report_data(read_run(run)).cause
    (run / "history.jsonl").unlink()
    recorder = Recorder(run / "history.jsonl")
    try:
        data = report_data(read_run(run))
    finally:
        recorder.close()
    assert data.goes_on
    assert data.cause.startswith("The run is still in progress")
    assert "results.json is missing: the run is still in progress" in data.notices
    assert not report_data(read_run(run)).goes_on


def test_a_finding_about_a_log_line_points_at_it(tmp_path: Path) -> None:
    folder = make_run(tmp_path / "run", operation_count=50)
    results = msgspec.json.decode((folder / "results.json").read_bytes())
    finding = {"message": "n5 log line 21", "data": {"node": "n5", "line": 21}}
    gone = {"message": "n5 log line 999", "data": {"node": "n5", "line": 999}}
    check = {"verdict": "invalid", "summary": "1 traceback", "findings": [finding, gone]}
    results["checkers"] = {"logs": check}
    (folder / "results.json").write_bytes(msgspec.json.encode(results))
    data = report_data(read_run(folder))
    there, nowhere = data.checkers[0].findings
    assert there.log_line is not None
    log, line = there.log_line
    assert data.logs[log].name == "n5"
    assert data.logs[log].text[line].startswith("Traceback")
    assert there.start == data.logs[log].at[line]
    assert (nowhere.log_line, nowhere.start) == (None, None)


def test_lines_say_how_loud_they_are(tmp_path: Path) -> None:
    stamp = "2026-03-04T05:06:07.250Z mono_ms=5 n1"
    texts = [
        f"{stamp} event=commit commit=1 applied=1 term=1",
        f"{stamp} link=n2 state=down",
        f'{stamp} event=fatal message="no disk"',
        "2026-03-04 05:06:07,250 WARNING slow",
        "Traceback (most recent call last):",
        '  File "x.py", line 1',
    ]
    assert [logs.level(text) for text in texts] == [
        *(logs.INFO, logs.WARNING, logs.ERROR, logs.WARNING, logs.ERROR, logs.RAW)
    ]


def test_rates_and_latencies_count_every_operation(tmp_path: Path) -> None:
    data = report_data(read_run(make_run(tmp_path / "run")))
    assert sum(data.rate.ok) == data.counts["ok"]
    assert sum(data.rate.fail) == data.counts["fail"]
    assert sum(row.ok for row in data.latencies) == data.counts["ok"]
    for row in data.latencies:
        quantiles = [value or 0 for value in (row.p50, row.p95, row.p99, row.max)]
        assert quantiles == sorted(quantiles)
        assert quantiles[0] > 0


def test_phases_begin_with_the_setup(tmp_path: Path) -> None:
    data = report_data(read_run(make_run(tmp_path / "run")))
    assert [phase.name for phase in data.phases] == ["setup", "main", "heal", "final"]


def test_log_lines_are_placed_on_the_clock_of_the_history(tmp_path: Path) -> None:
    folder = make_run(tmp_path / "run", operation_count=50)
    (folder / "nodes" / "n1" / "log").write_text(
        "2026-03-04T05:06:08.250Z ERROR boom\n  Traceback line\n"
        "2026-03-04 06:06:09,250+01:00 INFO zone\n"
    )
    log = report_data(read_run(folder)).logs[0]
    assert log.at == [1_000_000, 1_000_000, 2_000_000]


@pytest.mark.parametrize(
    "damage",
    ["results.json", "faults.jsonl", "history.jsonl", "test.yaml", "nodes"],
)
def test_a_missing_file_is_named_in_a_notice(tmp_path: Path, damage: str) -> None:
    folder = make_run(tmp_path / "run", operation_count=50)
    (folder / damage).rename(tmp_path / "gone")
    data = report_data(read_run(folder))
    assert any(damage in notice for notice in data.notices)


@pytest.mark.parametrize("garbage", [b"\xff\xfe{", b"[]", b"null", b'{"verdict": 7}', b""])
@pytest.mark.parametrize("name", ["results.json", "faults.jsonl", "history.jsonl", "test.yaml"])
def test_a_damaged_file_still_gives_a_report(tmp_path: Path, name: str, garbage: bytes) -> None:
    folder = make_run(tmp_path / "run", operation_count=50)
    (folder / name).write_bytes(garbage + b"\n")
    data = report_data(read_run(folder))
    assert data.title == "register-partition-kill"


def test_results_with_a_broken_part_keep_their_verdict(tmp_path: Path) -> None:
    folder = make_run(tmp_path / "run", operation_count=50)
    (folder / "results.json").write_text('{"verdict": "invalid", "checkers": 3}')
    data = report_data(read_run(folder))
    assert data.verdict is Verdict.INVALID
    assert any("results.json is damaged" in notice for notice in data.notices)


def test_a_torn_history_shows_what_was_written(tmp_path: Path) -> None:
    folder = make_run(tmp_path / "run", operation_count=50)
    path = folder / "history.jsonl"
    path.write_bytes(path.read_bytes()[:-20])
    data = report_data(read_run(folder))
    assert len(data.ops.index) == 55
    assert (
        "history.jsonl ends in an incomplete line, because the process that wrote it was stopped"
        in data.notices
    )


def test_an_empty_directory_gives_a_report_without_a_verdict(tmp_path: Path) -> None:
    data = report_data(read_run(tmp_path))
    assert data.verdict is None
    assert len(data.notices) == 5


@pytest.mark.parametrize(
    ("grudge", "text"),
    [
        ({"n1": ["n3"], "n2": ["n3"], "n3": ["n1", "n2"]}, "n1,n2 | n3"),
        ({"n2": ["n1"]}, "n2 drops n1"),
        ({"n1": ["n2"], "n2": ["n1"]}, "n1 drops n2; n2 drops n1"),
    ],
)
def test_a_clean_cut_is_told_by_its_sides(grudge: dict[str, list[str]], text: str) -> None:
    assert grudge_text(grudge, ["n1", "n2", "n3"]) == text


def test_a_plan_says_what_is_done_and_not_how() -> None:
    plan = {"shape": "halves", "nodes": ["n1"], "mechanism": "iptables", "grudge": {"n1": ["n2"]}}
    assert plan_text(plan, ["n1", "n2"]) == "halves  n1 drops n2"
    assert plan_text({"targets": "minority", "rate": 3}, []) == "minority  rate 3"
    assert plan_text({"targets": "majority", "rate": 3}, ["n1"]) == "rate 3"
    assert plan_text({"target": "one", "mode": "jump"}, []) == "one  jump"


def test_values_are_compact_and_cut() -> None:
    assert value_text({"a": [1, None]}) == '{"a":[1,null]}'
    assert value_text("x" * 1000).endswith("…")
    assert op_label("enqueue", 5, OpType.OK, 5) == "enqueue 5"


def test_the_simulated_run_is_what_the_tests_believe() -> None:
    ops, finding = simulate(300)
    assert [op.index for op in ops] == list(range(len(ops)))
    assert [op.time for op in ops] == sorted(op.time for op in ops)
    assert finding["data"]["rejected"][0]["op"] < len(ops)


def test_an_interrupted_run_says_so_and_why_nothing_was_judged(tmp_path: Path) -> None:
    cut = Results(verdict=Verdict.UNKNOWN, interrupted=True)
    data = report_data(run_of([], tmp_path, results=cut))
    assert "interrupted" in data.cause
    assert ("ended", "interrupted") in data.facts
    few = CheckResult(Verdict.UNKNOWN, "few", findings=(Finding("no write succeeded"),))
    judged = msgspec.structs.replace(cut, checkers={"stats": few})
    assert report_data(run_of([], tmp_path, results=judged)).cause == "stats: few"

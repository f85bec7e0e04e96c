"""What opens a report: the witness, the commands, and the error of a set-up."""

from pathlib import Path

import msgspec
import pytest
from tests.control.report import anomaly_runs
from tests.control.report.anomaly_runs import Recorder, write_run

from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.report.data.build import report_data
from labrys.control.report.terminal.failed_set_up import leaving_error_to_verdict, worth_showing
from labrys.control.store.results import Results
from labrys.control.store.run_files import RunFiles, read_run


def two_reads() -> Recorder:
    """One read sees a write that is still open, and a later one does not."""
    recorder = Recorder("x")
    recorder.did(0, "write", 1)
    recorder.event("invoke", 0, "write", 2)
    recorder.did(1, "read", None, 2)
    recorder.did(2, "read", None, 1)
    recorder.event("ok", 0, "write", 2)
    return recorder


@pytest.mark.parametrize(
    ("history", "model", "shown"),
    [
        (two_reads(), "register", ["w 1", "w 2", "r→2", "✗ r→1"]),
        (anomaly_runs.lost_from_a_set(), "set-full", ["add 1", "r→[1]", "✗ r→[2]"]),
        (anomaly_runs.same_id(), "unique-ids", ["generate→17", "✗ generate→17"]),
    ],
)
def test_a_witness_has_the_writes_and_blames_only_the_wrong_answer(
    tmp_path: Path, history: Recorder, model: str, shown: list[str]
) -> None:
    data = report_data(read_run(write_run(tmp_path / "run", history.ops, model)))
    witness = data.anomalies[0].witness
    assert ["✗ " * one.is_wrong + data.ops.label[one.op or 0] for one in witness] == shown
    assert all((one.fact is not None) == (model != "register") for one in witness)


def test_the_words_of_a_witness_of_reads_name_the_writes_too(tmp_path: Path) -> None:
    history = Recorder("x")
    history.event("invoke", 0, "write", 2)
    history.did(1, "read", None, 2)
    history.did(2, "read")
    history.event("ok", 0, "write", 2)
    data = report_data(read_run(write_run(tmp_path / "run", history.ops, "register")))
    _, writes = data.anomalies[0].message.split("The values that were read had been written by:\n")
    assert writes.startswith("  op 0, process 0: write(2)")


@pytest.mark.parametrize(
    ("verdict", "environment", "spec", "flags"),
    [
        (Verdict.INVALID, "sim", {"seed": 1}, ["--diagram", "--until violation"]),
        (Verdict.INVALID, "sim", {}, []),
        (Verdict.INVALID, "netns", {"seed": 1}, []),
        (Verdict.VALID, "sim", {"seed": 1}, []),
    ],
)
def test_only_an_invalid_simulated_run_with_a_spec_is_offered_replays(
    verdict: Verdict, environment: str, spec: dict[str, int], flags: list[str]
) -> None:
    results = Results(verdict, environment=environment, recheck="labrys check '/my runs/1'")
    data = report_data(RunFiles(Path("1"), spec, results))
    assert [text for _, text in data.replays] == [f"labrys replay '/my runs/1' {f}" for f in flags]


def test_the_cause_comes_with_its_other_lines_and_the_hint_of_its_checker() -> None:
    stuck = CheckResult(Verdict.INVALID, "n2", hint="wait", findings=(Finding("No recovery\nn2"),))
    checkers = {"stats": CheckResult(Verdict.UNKNOWN, "few", hint="longer"), "liveness": stuck}
    data = report_data(RunFiles(Path("1"), results=Results(Verdict.INVALID, checkers=checkers)))
    assert (data.cause, data.cause_details, data.hint) == ("No recovery", ["n2"], "wait")


def test_after_a_failed_set_up_only_what_was_found_is_shown() -> None:
    crash = CheckResult(Verdict.INVALID, "n1 crashed")
    checkers = {"logs": crash, "stats": msgspec.structs.replace(crash, verdict=Verdict.UNKNOWN)}
    assert worth_showing(checkers, ["set-up: n1 is dead"]) == {"logs": crash}
    assert worth_showing(checkers, ["heal: n1 is dead"]) == checkers


@pytest.mark.parametrize(
    ("after", "is_printed"),
    [("simulated 2 s", False), ("the Python guest cannot run this; beginning again", True)],
)
def test_the_error_of_a_set_up_is_progress_only_if_no_verdict_will_have_it(
    after: str, is_printed: bool
) -> None:
    said: list[str] = []
    say = leaving_error_to_verdict(said.append)
    say("set-up failed: n1 is dead")
    say(after)
    assert said == [*["set-up failed: n1 is dead"] * is_printed, after]

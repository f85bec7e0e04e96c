"""The logs checker searches a system's log files for crashes."""

import pytest
from tests.checkers.logs.test_crashes import SERVED

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.marks import GAP, LEFT_OUT, STARTED, UNKNOWN_CALL, End

PATH = "nodes/n1/log_files/db.log"
FAILED = "AssertionError: out of order"


def judged(lines, checker=None, output=(), faults=()):
    files = {"n1": {PATH: ["ready", *lines]}}
    evidence = Evidence(faults, logs={"n1": [STARTED, *output]}, log_files=files)
    return (checker or LogPatterns()).check(SERVED, evidence)


def disk_errors(node, **facts):
    observed = {node: {"failed": 1, **facts}}
    return [
        FaultEvent(1, FaultStage.UNDONE, 0, "disk", (node,), observed=observed, took_effect=True)
    ]


def test_a_finding_names_the_file_and_not_a_line_of_the_output():
    (finding,) = judged([FAILED]).findings
    assert finding.data == {"node": "n1", "file": PATH, "file_line": 2, "text": FAILED}
    assert f"({PATH} line 2)" in finding.message


@pytest.mark.parametrize(
    ("line", "checker", "verdict"),
    [
        ("panic: false", LogPatterns(), "valid"),
        ("ERROR the client hung up", LogPatterns(), "valid"),
        ("index is broken", LogPatterns(["broken"]), "invalid"),
        ("index is broken", LogPatterns(["broken"], harmless_exit_logs=["index"]), "valid"),
        (FAILED, LogPatterns(harmless_exit_logs=["order"]), "invalid"),
        (FAILED, LogPatterns(harmless=["order"]), "valid"),
    ],
)
def test_the_patterns_of_the_system_apply(line, checker, verdict):
    assert judged([line], checker).verdict == verdict


@pytest.mark.parametrize(
    ("line", "node", "verdict"),
    [(FAILED, "n1", "valid"), (FAILED, "n2", "invalid"), ("Segmentation fault", "n1", "invalid")],
)
def test_only_its_own_bad_disk_excuses_a_node(line, node, verdict):
    assert judged([line], faults=disk_errors(node)).verdict == verdict


@pytest.mark.parametrize(("life", "verdict"), [(1, "invalid"), (2, "valid"), (3, "invalid")])
def test_a_bad_disk_excuses_only_the_process_that_met_it(life, verdict):
    faults = disk_errors("n1", lives=[2, 2])
    lines = [f"{STARTED}: life=1", f"{STARTED}: life={life}", FAILED]
    assert judged(lines, output=[STARTED, STARTED], faults=faults).verdict == verdict


@pytest.mark.parametrize(("life", "verdict"), [(1, "valid"), (2, "invalid")])
def test_a_process_may_announce_its_own_exit_in_a_file(life, verdict):
    checker = LogPatterns(harmless_exit_logs=["good night"])
    lines = [f"{STARTED}: life={life}", "good night"]
    assert judged(lines, checker, output=[End(1, 3).line(), STARTED]).verdict == verdict


@pytest.mark.parametrize("is_in_output", [True, False])
@pytest.mark.parametrize(
    ("lines", "verdict"),
    [([f"{GAP}why"], "unknown"), ([f"{GAP}why", FAILED], "invalid"), ([f"{LEFT_OUT}why"], "valid")],
)
def test_a_log_with_a_gap_is_never_valid(lines, verdict, is_in_output):
    result = judged([], output=lines) if is_in_output else judged(lines)
    assert result.verdict == verdict
    assert "why" in result.summary


def test_a_line_that_is_also_in_the_output_counts_once():
    assert len(judged([FAILED], output=[FAILED]).findings) == 1


def test_a_crash_after_an_unsupported_system_call_is_unknown():
    assert judged([FAILED], output=[UNKNOWN_CALL]).verdict == "unknown"

"""What a suite expects of its tests: what that changes of its outcome, and how it is told."""

import itertools
import json
import xml.etree.ElementTree as ET
from pathlib import Path

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.control.suite.junit_schema import SCHEMA
from tests.control.suite.night_rig import ERROR, INVALID, Rig
from tests.control.suite.suite_command import SHORT, WRONG, Suite
from tests.control.suite.suite_files import ROOT, read, refused
from tests.control.suite.suite_summaries import EXPECTING, MIXED, result, summary

from labrys.checkers.verdict import Verdict, combine
from labrys.control.spec.spec import Spec
from labrys.control.suite.annotations import annotations
from labrys.control.suite.cells import Cell, read_suite
from labrys.control.suite.expectation import Expectation, cell_outcome, outcome, table_lines
from labrys.control.suite.index_page import index_page
from labrys.control.suite.junit import suite_junit_xml
from labrys.control.suite.markdown import CELLS_TOLD_MAX, markdown
from labrys.control.suite.night import UNTIL_FAIL, Policy
from labrys.control.suite.plan import Run
from labrys.control.suite.summary import counts_text
from labrys.control.suite.writing import SUMMARY, write_all

VERDICTS = st.lists(st.sampled_from(Verdict), min_size=1)


# The outcome of a test


@pytest.mark.parametrize(
    ("verdicts", "verdict"),
    [
        (("invalid",), "valid"),
        (("invalid", "valid", "valid"), "valid"),
        (("valid",), "unknown"),
        (("unknown", "valid"), "unknown"),
        (("error", "valid"), "error"),
        # What could not be looked at stays what it is, though something was found.
        (("invalid", "unknown"), "unknown"),
        (("invalid", "error"), "error"),
    ],
)
def test_one_invalid_run_is_what_was_expected(verdicts: tuple[str, ...], verdict: str) -> None:
    for order in itertools.permutations(verdicts):
        assert outcome(Verdict.INVALID, [Verdict(word) for word in order]).value == verdict


@given(VERDICTS, st.sampled_from([None, Verdict.VALID]))
def test_without_expect_or_with_valid_the_worst_run_decides(
    verdicts: list[Verdict], expect: Verdict | None
) -> None:
    assert outcome(expect, verdicts) is combine(verdicts)


@given(VERDICTS)
def test_test_that_is_to_be_invalid_is_only_right_if_it_was(verdicts: list[Verdict]) -> None:
    found = outcome(Verdict.INVALID, verdicts)
    assert found is not Verdict.INVALID
    assert found is not Verdict.VALID or Verdict.INVALID in verdicts


@pytest.mark.parametrize(
    ("expect", "words", "seen"),
    [
        ("invalid", "valid invalid valid", "1 of 3 invalid, 2 valid"),
        ("invalid", "valid error", "0 of 2 invalid, 1 error, 1 valid"),
        ("valid", "valid valid", "2 of 2 valid"),
        ("valid", "valid unknown invalid", "1 of 3 invalid, 1 unknown, 1 valid"),
        ("invalid", "", "not run"),
    ],
)
def test_seen_is_k_of_n(expect: str, words: str, seen: str) -> None:
    expectation = Expectation("some", "raftkv", "register", "kill", Verdict(expect))
    found = cell_outcome(expectation, [(Verdict(word), 1.0) for word in words.split()])
    assert found.seen == seen


def test_invalid_run_of_another_test_is_never_hidden() -> None:
    expected = result("finds", Verdict.INVALID, expect=Verdict.INVALID)
    for wrong in (
        result("wrong", Verdict.INVALID),
        result("wrong", Verdict.INVALID, expect=Verdict.VALID),
    ):
        made = summary(expected, wrong)
        assert (made.verdict, made.exit_code, made.findings) == (Verdict.INVALID, 1, [wrong])
    assert summary(expected).exit_code == 0


# How it is told


def test_summary_has_the_tests_with_what_was_expected_and_seen(tmp_path: Path) -> None:
    assert write_all(EXPECTING, tmp_path, pytest.fail) == []
    found = json.loads((tmp_path / SUMMARY).read_text())
    assert (found["verdict"], found["exit"]) == ("unknown", 3)
    assert counts_text(found["counts"]) == "4 valid, 1 invalid as expected, 1 skipped"
    assert found["cells"][0] == {
        "cell": "finds", "system": "raftkv", "workload": "register", "faults": "kill",
        "expect": "invalid", "verdict": "valid", "runs": 2,
        "counts": {"invalid": 1, "error": 0, "unknown": 0, "valid": 1}, "seconds": 2.25,
    }  # fmt: skip
    assert [(cell["expect"], cell["verdict"]) for cell in found["cells"]] == [
        ("invalid", "valid"), ("invalid", "unknown"), ("valid", "valid"), (None, "valid"),
        ("invalid", None),
    ]  # fmt: skip
    assert [run["verdict"] for run in found["runs"]][:2] == ["invalid", "valid"]


def test_suite_that_expects_nothing_says_nothing_of_it(tmp_path: Path) -> None:
    write_all(MIXED, tmp_path, pytest.fail)
    found = json.loads((tmp_path / SUMMARY).read_text())
    assert "cells" not in found
    assert "expected" not in found["counts"]
    assert all("expect" not in run for run in found["runs"])
    assert not [path for path in tmp_path.iterdir() if "expected" in path.read_text().lower()]


def test_table_for_a_terminal_has_a_line_for_each_test() -> None:
    assert list(table_lines(EXPECTING.outcomes)) == [
        "test           system  workload  faults     expected  seen                     median s",
        "finds          raftkv  register  kill       invalid   1 of 2 invalid, 1 valid       2.2",
        "finds-nothing  raftkv  register  partition  invalid   0 of 1 invalid, 1 valid       1.2",
        "holds          raftkv  register  kill       valid     1 of 1 valid                  1.2",
        "says-nothing   raftkv  register  kill                 1 of 1 valid                  1.2",
        "late           raftkv  register  kill       invalid   not run",
        "UNKNOWN  finds-nothing  expected invalid, found in 0 of 1 runs",
    ]


def test_markdown_has_the_table_and_a_block_for_what_was_not_found() -> None:
    text = markdown(EXPECTING)
    rows = [line for line in text.splitlines() if line.startswith("|")]
    assert "| kill | 🟢 **3 valid, 1 invalid as expected** |" in rows
    assert "| test | system | workload | faults | expected | seen | median s |" in rows
    assert "| finds | raftkv | register | kill | invalid | 1 of 2 invalid, 1 valid | 2.2 |" in rows
    assert [line for line in text.splitlines() if line.startswith("### ")] == [
        "### 🟡 `finds-nothing`: UNKNOWN"
    ]
    assert "expected invalid, found in 0 of 1 runs." in text


def test_markdown_of_very_many_tests_says_what_it_left_out() -> None:
    made = msgspec.structs.replace(
        EXPECTING, expectations=EXPECTING.expectations[:1] * (CELLS_TOLD_MAX + 7)
    )
    text = markdown(made)
    assert text.count("| finds |") == CELLS_TOLD_MAX
    assert "7 more tests: see `index.html` and `summary.json`." in text


def test_junit_passes_what_was_expected_and_says_so() -> None:
    document = suite_junit_xml(EXPECTING).decode()
    SCHEMA.validate(document)
    suite = ET.fromstring(document)
    assert {name: suite.get(name) for name in ("tests", "failures", "errors", "skipped")} == {
        "tests": "7", "failures": "0", "errors": "1", "skipped": "1",
    }  # fmt: skip
    properties = {each.get("name"): each.get("value") for each in suite.iter("property")}
    assert properties["expect.finds"] == "invalid; found: 1 of 2 invalid, 1 valid"
    cases = {case.get("name"): case for case in suite.iter("testcase")}
    assert [child.tag for child in cases["finds"]] == ["system-out"]
    output = cases["finds"].findtext("system-out") or ""
    assert "invalid as expected" in output
    assert "found      linearizable: 1 of 40 keys" in output
    (error,) = cases["finds-nothing: expected invalid"]
    assert error.get("type") == "unknown"
    assert error.get("message") == "expected invalid, found in 0 of 1 runs"


def test_annotations_are_of_what_was_not_found_alone() -> None:
    assert list(annotations(EXPECTING)) == [
        "::warning title=UNKNOWN finds-nothing::expected invalid, found in 0 of 1 runs"
    ]


def test_page_has_the_table_and_no_finding_that_was_expected() -> None:
    page = index_page(EXPECTING)
    assert "<td>1 of 2 invalid, 1 valid</td>" in page
    assert "<b>finds-nothing: expected invalid, found in 0 of 1 runs</b>" in page
    assert "<article" not in page
    assert "invalid as expected" in page


# In a file and in a night


def test_included_test_may_say_something_else_than_all_do(tmp_path: Path) -> None:
    suite = read(
        tmp_path,
        "test: {env: sim, expect: invalid}\nmatrix: {bug: [early-ack]}\n"
        "include: [{name: good, expect: valid}, {name: other}]",
    )
    assert [cell.expect for cell in suite.cells] == [
        Verdict.INVALID, Verdict.VALID, Verdict.INVALID,
    ]  # fmt: skip
    assert [cell.expect for cell in read(tmp_path, "matrix: {env: [sim]}").cells] == [None]


@pytest.mark.parametrize(
    ("text", "told"),
    [
        (
            "include:\n- {env: sim, expect: invald}",
            "2: include[0].expect: unknown verdict 'invald'; did you mean 'invalid'? "
            "known: invalid, valid",
        ),
        ("test: {expect: unknown}", "1: test.expect: unknown verdict 'unknown'; "),
        ("include:\n- {env: sim, expect: [valid]}", "2: include[0].expect: unknown verdict"),
        ("include:\n- {env: sim, expect: }", "2: include[0].expect: unknown verdict 'None'"),
        ("matrix: {expect: [valid]}", "1: matrix.expect: unknown key 'expect'"),
    ],
)
def test_wrong_expectation_is_refused(tmp_path: Path, text: str, told: str) -> None:
    assert refused(tmp_path, text).startswith(told)


def test_of_every_system_something_is_expected() -> None:
    cells = read_suite(ROOT / "suites" / "systems.yaml").cells
    assert {cell.expect for cell in cells} == {Verdict.VALID, Verdict.INVALID}


def test_what_was_expected_does_not_end_a_night_until_a_failure() -> None:
    def run(name: str, expect: Verdict | None) -> Run:
        cell = Cell(name, Spec(name=name, env="sim"), "none", 1, "a.yaml:1", expect=expect)
        return Run(cell, 1, seed=5)

    expecting = run("finds", Verdict.INVALID)
    rig = Rig(Policy(until_fail=True), [expecting, run("good", None)], finds=[INVALID])
    rig.run()
    assert (rig.started, rig.night.stopped) == (["finds", "good"], None)
    for ends, first in (([ERROR], expecting), ([INVALID], run("finds", Verdict.VALID))):
        rig = Rig(Policy(until_fail=True), [first, run("good", None)], finds=ends)
        rig.run()
        assert (rig.started, rig.night.stopped) == (["finds"], UNTIL_FAIL)


@pytest.mark.integration
def test_suite_that_finds_what_it_was_to_find_is_valid(tmp_path: Path) -> None:
    expecting = WRONG.replace("}", ", expect: invalid}")
    suite = Suite(tmp_path, f"{SHORT}seed: 7\ninclude: [{expecting}]\n")
    done = suite.run()
    assert done.returncode == 0, done.stdout + done.stderr
    assert "INVALID  wrong  seed" in done.stdout
    assert "  invalid as expected\n" in done.stdout
    assert "wrong  raftkv  register early-ack  none    invalid   1 of 1 invalid" in done.stdout
    assert done.stdout.endswith("labrys: suite short  seed 7  VALID  exit 0\n")
    (run,) = suite.summary()["runs"]
    assert (run["verdict"], run["expect"]) == ("invalid", "invalid")
    assert suite.kept() == ["wrong"]


@pytest.mark.integration
def test_suite_that_finds_nothing_where_it_was_to_has_seen_too_little(tmp_path: Path) -> None:
    suite = Suite(tmp_path, f"{SHORT}seed: 7\ninclude: [{{name: good, expect: invalid}}]\n")
    done = suite.run("--json")
    assert done.returncode == 3, done.stdout + done.stderr
    assert "UNKNOWN  good  expected invalid, found in 0 of 1 runs\n" in done.stderr
    *_, last = [json.loads(line) for line in done.stdout.splitlines()]
    (cell,) = last["cells"]
    assert (last["verdict"], cell["runs"], cell["counts"]["invalid"]) == ("unknown", 1, 0)

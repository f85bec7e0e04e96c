"""Which tests of a suite ended otherwise than the last time."""

from pathlib import Path

from tests.control.suite.suite_summaries import result, summary

from labrys.checkers.verdict import Verdict
from labrys.control.suite.changes import changes, with_changes
from labrys.control.suite.markdown import markdown
from labrys.control.suite.trends.nights import Past
from labrys.control.suite.writing import write_summary

VALID, INVALID = Verdict.VALID, Verdict.INVALID


def test_each_test_is_compared_with_its_own_last_run() -> None:
    now = [Past("a", INVALID), Past("b", VALID), Past("c", INVALID), Past("new", INVALID)]
    last_night = [Past("a", VALID), Past("b", VALID), Past("c", VALID, interrupted=True)]
    found = changes(now, [("2", last_night), ("1", [Past("a", INVALID), Past("c", VALID)])])
    assert [(change.cell, change.before, change.since) for change in found] == [
        ("a", VALID, "2"),
        ("c", VALID, "1"),
    ]


def test_all_runs_of_a_test_decide_and_expected_failures_are_no_change() -> None:
    before = [Past("a", VALID), Past("a", INVALID), Past("bug", INVALID, expect=INVALID)]
    now = [
        Past("a", INVALID),
        Past("bug", VALID, expect=INVALID),
        Past("bug", INVALID, expect=INVALID),
    ]
    assert changes(now, [("1", before)]) == []


def test_earlier_suites_are_found_beside_this_one(tmp_path: Path) -> None:
    stamps = "20260101T000000Z-1", "20260102T000000Z-1", "20260103T000000Z-1", "20260104T000000Z-1"
    old, damaged, own, later = (tmp_path / "runs/suites/nightly" / stamp for stamp in stamps)
    for folder in (old, damaged, own, later):
        folder.mkdir(parents=True)
    write_summary(summary(result("a")), old)
    (damaged / "summary.json").write_text("{")
    write_summary(summary(result("a", INVALID)), later)
    tonight = with_changes(summary(result("a", INVALID)), own)
    assert [change.told for change in tonight.changes] == [f"a: valid in {stamps[0]}, now INVALID"]
    assert tonight.changes[0].compare is None, "the runs were deleted"
    assert f"a: valid in {stamps[0]}, now INVALID" in markdown(tonight).replace("\\", "")
    (tmp_path / "runs/a/20260101T000000Z-8817").mkdir(parents=True)
    (compared,) = with_changes(summary(result("a", INVALID)), own).changes
    assert compared.compare is not None
    assert compared.compare.startswith("labrys compare ")
    assert compared.compare.endswith("runs/a/20260101T000000Z-8817")

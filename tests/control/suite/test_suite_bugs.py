"""The summary has one section for each bug."""

import json
import time
from pathlib import Path
from typing import Any

import pytest
from tests.control.suite.suite_summaries import result, summary

from labrys.checkers.verdict import Verdict
from labrys.control.base.interruption import Interruption
from labrys.control.experiments.attempt import Ended
from labrys.control.suite.annotations import annotations
from labrys.control.suite.bugs import bugs_of
from labrys.control.suite.changes import with_changes
from labrys.control.suite.gitlab import tell_gitlab
from labrys.control.suite.index_page import index_page
from labrys.control.suite.markdown import markdown
from labrys.control.suite.record import _causes_of
from labrys.control.suite.stories import _Answer, shrinker, with_stories
from labrys.control.suite.summary import Result, Summary, grid
from labrys.control.suite.writing import write_summary

STALE, LOST, MISSING = "linearizable:stale", "linearizable:lost", "linearizable:missing"
CRASH, LOW = "logs:keyerror:db.py:12", "linearizable:out-of-bounds"
SKEW, DIRTY = "transactions:G2-item", "transactions:G1a"
LATE = "transactions:G-single-realtime"


def invalid(cell: str, *names: str, **changes: Any) -> Result:
    causes = {name: f"about {name} in {cell}" for name in names}
    fields = {"system": "mydb", "causes": causes, "replay": f"labrys replay runs/{cell}/1"}
    return result(cell, Verdict.INVALID, **{**fields, **changes})


@pytest.mark.parametrize(
    ("runs", "bugs"),
    [
        # One bug in the words of several workloads.
        ([STALE, "set-full:stale", LOW, f"{LATE} transactions:G2-item-process"], ["0123"]),
        ([LOST, f"transactions:incompatible-order {DIRTY} {LATE}", MISSING], ["012"]),
        ([LOW, LATE], ["01"]),
        ([f"{SKEW} transactions:G-single {LATE}", SKEW], ["01"]),
        ([f"{CRASH} liveness:not-recovered", CRASH], ["01"]),
        ([f"{LOST} properties:property:durable"] * 2, ["01"]),
        # Two bugs, also where a run has both.
        ([STALE, LOST, f"{STALE} {LOST}"], ["02", "12"]),
        ([STALE, f"{STALE} {LOST}"], ["01", "1"]),
        ([f"{STALE} {CRASH}"], ["0", "0"]),
        ([CRASH, "logs:keyerror:db.py:70"], ["0", "1"]),
        ([SKEW, DIRTY], ["0", "1"]),
        ([STALE, "linearizable:impossible-cas"], ["0", "1"]),
        # A symptom with several explanations goes by the faults.
        ([f"{STALE}/partition", f"{LOST}/power", f"{MISSING}/power"], ["12", "0"]),
        ([f"{STALE}/partition:leader", f"{LOW}/{{kill: {{a: 1, b: 2}}, partition: {{}}}}"], ["01"]),
        ([f"{STALE}/none", f"{LOW}/power"], ["01"]),
        ([f"{STALE}/partition", f"{LOW}/partition", f"{LOW}/none"], ["12", "0"]),
    ],
)
def test_runs_with_one_cause_are_one_bug(runs: list[str], bugs: list[str]) -> None:
    made = [
        invalid(str(number), *names.split(), faults=faults or "kill")
        for number, (names, _, faults) in enumerate(run.partition("/") for run in runs)
    ]
    assert ["".join(run.id for run in bug.runs) for bug in bugs_of(summary(*made))] == bugs


def test_each_system_has_its_own_bugs_and_a_deliberate_bug_is_one() -> None:
    runs = [
        invalid("a", STALE, bug="x"),
        invalid("b", "invariants:safety", bug="x"),
        invalid("c", STALE, bug="y"),
        invalid("d", STALE),
        invalid("e", STALE, system="etcd"),
        invalid("expected", LOST, expect=Verdict.INVALID),
    ]
    assert [bug.system for bug in bugs_of(summary(*runs))] == ["mydb x", "mydb y", "mydb", "etcd"]
    assert grid(runs).columns[:2] == ["etcd, register, sim", "mydb, register x, sim"]


def test_a_section_begins_with_the_cause_and_has_one_command() -> None:
    errors = [Ended(Verdict.UNKNOWN, f"n{number} answered nothing") for number in (1, 2)]
    made = summary(
        *(result("vague", each.verdict, why=each.why, causes=_causes_of(each)) for each in errors),
        invalid("counter", LOW),
        invalid("real", STALE, env="netns"),
        invalid("simulated", STALE),
        result("good", system="mydb"),
    )
    lines = [line for line in markdown(made).splitlines() if line]
    assert lines[2:9] == [
        f"### 🔴 INVALID mydb: about {STALE} in simulated",
        "- In 3 of 4 runs: counter, real, simulated",
        f"- Named {STALE}",
        f"- Also seen as {LOW}",
        "```sh",
        "labrys replay runs/simulated/1",
        "```",
    ]
    assert [line for line in lines[3:] if "###" in line] == ["### 🟡 UNKNOWN n1 answered nothing"]
    assert [line.split("::")[1] for line in annotations(made)] == [
        "error title=INVALID simulated and 2 more",
        "warning title=UNKNOWN vague and 1 more",
    ]
    page = index_page(made)
    assert page.count("<article") == 2
    assert page.index("labrys replay") < page.index("<table") < page.index("n1 answered")


def night(home: Path, day: int, *runs: Result, **changes: Any) -> Summary:
    folder = home / f"202601{day:02}T000000Z-{changes.get('shard', '')[:1]}"
    folder.mkdir()
    made = summary(*runs, started_at=f"2026-01-{day:02}T00:00:00.000Z", seed=day, **changes)
    made = with_changes(made, folder)
    write_summary(made, folder)
    return made


def ages(made: Summary) -> list[str | None]:
    return [bug.age for bug in bugs_of(made)]


def test_a_bug_is_new_or_has_its_first_day(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert ages(night(tmp_path, 1, invalid("a", CRASH))) == ["No earlier night to compare with"]
    night(tmp_path, 2, result("another test"))
    third = night(tmp_path, 3, invalid("b", CRASH.replace("12", "15")), invalid("c", STALE))
    assert ages(third) == [
        "New: not in 2 earlier nights",
        "Since 2026-01-01: in 1 of 2 earlier nights",
    ]
    monkeypatch.setattr("labrys.control.suite.changes.EARLIER_MAX", 1)
    fourth = night(tmp_path, 4, invalid("a", CRASH), invalid("set", "set-full:stale"))
    assert {bug.since for bug in bugs_of(fourth)} == {"2026-01-01", "2026-01-03"}
    assert bugs_of(night(tmp_path, 5, invalid("a", CRASH, system="etcd")))[0].since is None


def test_a_red_night_of_an_earlier_release_makes_no_bug_new(tmp_path: Path) -> None:
    (old := tmp_path / "20260101T000000Z-1").mkdir()
    (old / "summary.json").write_text('{"runs": [{"cell": "a", "verdict": "invalid"}]}')
    assert ages(night(tmp_path, 2, invalid("a", STALE))) == ["No earlier night to compare with"]


def test_another_shard_of_tonight_is_no_earlier_night(tmp_path: Path) -> None:
    night(tmp_path, 1, invalid("a", STALE), shard="1/2")
    second = night(tmp_path, 1, invalid("b", STALE), shard="2/2")
    assert ages(second) == ["No earlier night to compare with"]


def test_bugs_share_the_time_for_shrinking_and_say_why_they_have_no_story(tmp_path: Path) -> None:
    made = summary(invalid("a", STALE), invalid("b", STALE), invalid("c", LOST))
    asked = []

    def shrink(run: Path, failure: str, seconds: float) -> _Answer | str:
        asked.append((failure, round(seconds / 1e6)))
        return _Answer(str(tmp_path / "small"), ["0.1 kill n1"]) if failure == STALE else "rare"

    shrunk = with_stories(made, tmp_path, shrink, time.monotonic() + 2e6, lambda line: None)
    assert asked == [(STALE, 1), (LOST, 2)]
    stale, lost = bugs_of(shrunk)
    assert stale.command.endswith("/small")
    assert "0.1 kill n1" in markdown(shrunk)
    assert "0.1 kill n1" in index_page(shrunk)
    assert "Not shrunk: rare" in lost.remarks
    late = with_stories(made, tmp_path, shrink, time.monotonic(), lambda line: None)
    assert (len(asked), bugs_of(late)[0].remarks[-1]) == (2, "Not shrunk: no time was left")


@pytest.mark.integration
def test_a_refusal_to_shrink_is_passed_on(tmp_path: Path) -> None:
    assert "no such run" in str(shrinker(tmp_path, 1, Interruption())(tmp_path / "gone", STALE, 1))


def test_gitlab_gets_a_link_to_the_suite_and_to_each_bug(tmp_path: Path) -> None:
    (folder := tmp_path / "runs/suites/nightly/1").mkdir(parents=True)
    made = summary(invalid("a", STALE), invalid("b", STALE))
    tell_gitlab(made, folder, {}, pytest.fail)
    assert not list(folder.iterdir())
    tell_gitlab(made, folder, {"CI_JOB_URL": "job", "CI_PROJECT_DIR": str(tmp_path)}, pytest.fail)
    links = json.loads((folder / "annotations.json").read_text())["labrys"]
    assert [link["external_link"]["url"] for link in links] == [
        "job/artifacts/file/runs/suites/nightly/1/index.html",
        "job/artifacts/file/runs/a/20260101T000000Z-8817/report.html",
    ]

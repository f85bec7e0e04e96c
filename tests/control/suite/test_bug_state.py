"""A bug is new, ongoing, gone or back."""

import random

import msgspec
import pytest
from tests.control.suite.suite_command import SHORT, Suite
from tests.control.suite.suite_summaries import result, summary
from tests.control.suite.test_suite_bugs import LOST, invalid, night

from labrys.checkers.verdict import Verdict
from labrys.control.spec.project.git import call
from labrys.control.suite.bugs import absent_bugs_of, bugs_of
from labrys.control.suite.changes import with_changes
from labrys.control.suite.hunting import last_failures
from labrys.control.suite.known import known_bug_notes
from labrys.control.suite.markdown import markdown
from labrys.control.suite.writing import write_summary

RUNS = {
    "F": invalid("a", LOST),
    ".": result("a"),
    "-": result("another test"),
    "?": result("a", Verdict.UNKNOWN),
    "k": result("a", Verdict.INVALID, known_bugs=[LOST], is_accepted=True),
}


def play(home, story, **changes):
    """Yield the summary of each word's night, which has a run for each letter. `!` kills it."""
    for day, word in enumerate(story.split(), start=1):
        (folder := home / f"{day:03}Z-1").mkdir(parents=True)
        fields = {"started_at": f"{day:03}T", "seed": day, "commit": f"c{day}"} | changes
        runs = [RUNS[letter] for letter in word.rstrip("!")]
        made = summary(*runs, **fields, finished="!" not in word)
        if made.finished:
            made = with_changes(made, folder)
            if not all(bug.was_reported for bug in bugs_of(made)):
                runs = [msgspec.structs.replace(run, bug_reports={LOST: "it"}) for run in runs]
                made = msgspec.structs.replace(made, runs=runs)
        write_summary(made, folder)
        yield made


def state(made):
    found = [each.state for each in (*bugs_of(made), *absent_bugs_of(made)) if each.state]
    return found[0] if found else "-"


@pytest.mark.parametrize(
    ("story", "states", "span", "has_report"),
    [
        (". F F", "- new ongoing", "c1..c2", False),
        (". F . F", "- new not-seen back", "c3..c4", True),
        (". F . F F", "- new not-seen back ongoing", "c3..c4", False),
        (". F . F . F", "- new not-seen back not-seen back", "c5..c6", True),
        (". FF FF .. .. FF", "- new ongoing gone - back", "c5..c6", True),
        (". F - ? F", "- new - - ongoing", "c1..c2", False),
        (". F.. ... .F.", "- new not-seen ongoing", "c1..c2", False),
        (". F . . F . F", "- new not-seen not-seen back not-seen ongoing", "c1..c2", True),
        (f". FF.... {'.' * 30} F", "- new gone back", "c3..c4", True),
        (". F! F", "- - new", "c1..c2", True),
        (". F! F! F F", "- - - new ongoing", "c1..c2", False),
        (". F . F! F", "- new not-seen - back", "c3..c4", True),
        (". F F! F", "- new - ongoing", "c1..c2", False),
        (". FF ...! . F", "- new - gone back", "c4..c5", True),
        (". F k k k k F", "- new - - - - ongoing", "c1..c2", False),
    ],
)
def test_the_states_of_a_bug_and_what_its_last_night_gives(
    tmp_path, story, states, span, has_report
):
    nights = [*play(tmp_path, story)]
    (bug,) = bugs_of(nights[-1])
    assert " ".join(map(state, nights)) == states
    assert (bug.last_good.span, bool(bug.bug_report)) == (span, has_report)


def nights_at(home, *nights):
    """Return the summaries of nights, each with its runs, the time of its commit, and fields."""
    made = []
    for day, (word, time, fields) in enumerate(nights, start=1):
        (folder := home / f"{day:03}Z-1").mkdir()
        runs = [RUNS[letter] for letter in word]
        runs = [msgspec.structs.replace(run, bug_reports={LOST: f"report{day}"}) for run in runs]
        usual = {"seed": day, "commit": f"c{time}", "committed_s": time, "branch": "main"}
        made.append(with_changes(summary(*runs, started_at=f"{day:03}T", **usual | fields), folder))
        write_summary(made[-1], folder)
    return made


def attempt(number, **more):
    return {"seed": 2, "ci_run": "7", "attempt": f"attempt {number}", **more}


@pytest.mark.integration
@pytest.mark.parametrize(
    ("extra", "its_state"),
    [
        (("FF", 20, attempt(2)), "ongoing"),
        (("FF", 25, {}), "ongoing"),
        (("FF", 20, {"committed_s": None}), "ongoing"),
        (("FF", 15, {}), "-"),
        (("FF", 35, {"branch": "topic"}), "-"),
    ],
    ids=["again", "older", "older without a date", "before the bug", "another branch"],
)
def test_only_the_newest_commit_of_a_branch_changes_a_state(tmp_path, extra, its_state):
    before = ("..", 10, {}), ("FF", 20, attempt(1)), (".", 30, {})
    nights = nights_at(tmp_path, *before, extra, ("....", 40, {}), ("FF", 50, {}))
    assert [*map(state, nights)] == ["-", "new", "not-seen", its_state, "gone", "back"]
    (bug,) = bugs_of(nights[3])
    assert (bug.last_good and bug.last_good.span) == ("c10..c20" if bug.state else None)
    assert ("changes no bug's state" in markdown(nights[3])) == ("branch" not in extra[2])


@pytest.mark.integration
def test_another_attempt_that_misses_a_bug_does_not_end_it(tmp_path):
    twice = ("FF", 2, attempt(1)), ("......", 2, attempt(2))
    nights = nights_at(tmp_path, (".", 1, {}), *twice, ("F", 3, {}))
    assert [*map(state, nights)] == ["-", "new", "-", "ongoing"]
    assert (
        "Its bug report is report2 in the runs of 002 (attempt 1)" in bugs_of(nights[3])[0].remarks
    )


@pytest.mark.integration
@pytest.mark.parametrize("first", [("?", 2, attempt(1)), (".", 2, attempt(1, interrupted=True))])
def test_another_attempt_counts_if_the_first_had_no_result(tmp_path, first):
    nights = nights_at(tmp_path, (".", 1, {}), first, ("F", 2, attempt(2)), ("F", 3, {}))
    assert [state(made) for made in nights[2:]] == ["new", "ongoing"]


@pytest.mark.integration
def test_a_branch_continues_the_nights_that_name_none(tmp_path):
    old = {"branch": None, "committed_s": None}
    nights = nights_at(tmp_path, (".", 1, old), ("F", 2, old), ("F", 3, {}))
    assert state(nights[-1]) == "ongoing"


@pytest.mark.integration
def test_git_orders_the_commits_that_it_has_whatever_their_dates(tmp_path):
    def commit():
        user = "-c", "user.name=dev", "-c", "user.email=dev@example.com"
        call(tmp_path, *user, "commit", "--allow-empty", "--no-gpg-sign", "-m", "change")
        return {"commit": call(tmp_path, "rev-parse", "HEAD").strip(), "repository": str(tmp_path)}

    call(tmp_path, "init")
    first, second, third = commit(), commit(), commit()
    nights = nights_at(tmp_path, (".", 2, second), (".", 3, first), (".", 1, third))
    assert [bool(made.set_aside) for made in nights] == [False, True, False]


@pytest.mark.integration
@pytest.mark.parametrize(
    "names",
    [
        ("GITHUB_REF_NAME", "GITHUB_RUN_ID", "GITHUB_RUN_ATTEMPT"),
        ("CI_COMMIT_REF_NAME", "CI_PIPELINE_ID", "CI_JOB_URL"),
    ],
    ids=["github", "gitlab"],
)
def test_each_attempt_of_a_job_has_the_bug_report(tmp_path, monkeypatch, names):
    monkeypatch.chdir(tmp_path)
    for name in ("GITHUB_REF_NAME", "GITHUB_RUN_ID"):
        monkeypatch.delenv(name, raising=False)
    test = "name: a, seed: 1, rate: 150, time_limit: 1, workload_options: {consistency: stale}"
    suite = Suite(tmp_path, f"{SHORT}include: [{{{test}}}]")
    for number in "12":
        job = dict(zip(names, ("main", "7", number), strict=True))
        assert suite.run("--seed", "7", "--shrink", "1s", **job).returncode == 1
        night = suite.summary()
        assert (night["branch"], bool(night["set_aside"])) == ("main", number == "2")
        assert night["bugs"][0]["bug_report"]


def test_a_bug_that_comes_and_goes_at_one_commit_was_never_away(tmp_path):
    states = {state(made) for made in play(tmp_path, "F . . F . F", commit="c1")}
    assert states == {"-", "not-seen", "ongoing"}


@pytest.mark.parametrize("seed", range(4))
def test_a_rare_bug_does_not_alternate_once_it_is_known_to_be_rare(tmp_path, seed):
    rng = random.Random(seed)
    story = " ".join("".join(rng.choices("F..", k=2)) for _ in range(15))
    assert {state(made) for made in play(tmp_path, f"F. {story}")} == {"-", "not-seen", "ongoing"}


@pytest.mark.parametrize(("tonight", "span"), [("FFF", "c6..c7"), ("FF.", "c3..c7")])
def test_a_rare_bug_is_bisected_from_further_back(tmp_path, tonight, span):
    *_, last = play(tmp_path, "... " * 6 + tonight)
    assert f" {span} " in bugs_of(last)[0].bisect


def test_a_bug_keeps_its_commits_and_its_one_report_for_months(tmp_path, monkeypatch):
    monkeypatch.setattr("labrys.control.suite.changes.EARLIER_MAX", 3)
    bugs = [bug for made in play(tmp_path, "." + " F. .." * 6) for bug in bugs_of(made)]
    assert {(bug.since, bug.last_good.span, bug.bug_report) for bug in bugs[1:]} == {
        ("002", "c1..c2", None)
    }


def test_a_failure_outside_a_limited_entry_is_not_blamed_on_the_known_bug(tmp_path):
    *_, last = play(tmp_path, ". F k k F", known_bugs=[LOST])
    assert bugs_of(last)[0].last_good.span == "c4..c5"
    assert "is limited to other tests or faults than in a" in markdown(last)


def test_an_entry_without_limits_gets_a_narrower_one():
    run = msgspec.structs.replace(RUNS["k"], applied_faults=["kill"])
    (note,) = known_bug_notes(summary(run, known_bugs=[LOST], known_everywhere=[LOST]))
    assert note.endswith(f'narrower: {{name: "{LOST}", tests: ["a"], faults: ["kill"]}}')


def test_a_killed_night_does_not_hide_the_seeds_that_failed_before_it(tmp_path):
    assert len([*play(tmp_path, "FF F -!")]) == 3
    assert len(last_failures(tmp_path / "004Z-1", 4, {}, None)) == 1


def test_the_summary_begins_with_what_has_happened_to_each_bug(tmp_path):
    night(tmp_path, 1, *[invalid("a", LOST)] * 4, result("b"), commit="c1")
    made = night(tmp_path, 2, result("a"), invalid("b", "logs:panic"), commit="c2")
    new, gone = [line for line in markdown(made).partition("###")[0].splitlines() if "**" in line]
    assert new.startswith("- **New:** mydb: about logs:panic in b. First seen at commit c2.")
    assert gone.startswith(f"- **Gone:** mydb: {LOST} was absent from ")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("flaw", "code"),
    [("bug: early-ack", 0), ("workload_options: {consistency: stale}", 1)],
    ids=["it needs the fault", "it needs none"],
)
def test_the_suggested_entry_accepts_only_a_bug_that_needs_its_fault(
    tmp_path, monkeypatch, flaw, code
):
    monkeypatch.chdir(tmp_path)
    plan = "[{at_s: 0.5, hold_s: 2, kind: partition, options: {shapes: [isolate-leader]}}]"
    test = f"name: a, seed: 1, rate: 150, time_limit: 3, no_invariants: true, fault_plan: {plan}"
    suite = Suite(tmp_path, f"{SHORT}include: [{{{test}, {flaw}}}]")
    assert suite.run("--to-the-end", "--shrink", "1s").returncode == 1
    entries = [entry for bug in suite.summary()["bugs"] for entry in bug["known_entries"]]
    assert all(entry.endswith('tests: ["a"], faults: ["partition"]}') for entry in entries)
    (tmp_path / "labrys.yaml").write_text(f"known_bugs: [{', '.join(entries)}]")
    done = suite.run("--shrink", "1s")
    assert (done.returncode, "also fails without faults" in done.stdout) == (code, bool(code))

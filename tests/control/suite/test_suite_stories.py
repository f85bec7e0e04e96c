"""What a suite does about its bugs after the last run."""

import json
import math
import shutil
import time

import pytest
from tests.control.suite.suite_command import SHORT, Suite
from tests.control.suite.suite_summaries import summary
from tests.control.suite.test_suite_bugs import STALE, invalid
from tests.released.stored import STORED

from labrys.control.base.interruption import Interruption
from labrys.control.judging.failures.causes import stored_causes
from labrys.control.suite import running, stories
from labrys.control.suite.bugs import bugs_of
from labrys.control.suite.flags import Flags
from labrys.control.suite.night import Policy
from labrys.control.suite.running import suite_and_print

MANY_ANOMALIES = STORED / "2209df6/results/torn-transaction/20261218T184806Z-1"
LOST_WRITE = STORED / "f6de06e1/results/power/20261226T183701Z-1"
LOSES_WRITES = f"{SHORT}seed: 1\ninclude: [{{bug: lose-tail, faults: kill, no_invariants: true}}]"


def test_bugs_that_share_a_run_get_their_own_reports(tmp_path):
    shutil.copytree(MANY_ANOMALIES, tmp_path / "run")
    stored = stored_causes(tmp_path / "run")  # The project has accepted the other failures.
    causes = {name: stored[name] for name in ("transactions:G1b", "transactions:G2-item")}
    made = summary(*(invalid(name, path="run", causes={name: causes[name]}) for name in causes))
    bugs = bugs_of(stories.with_bug_reports(made, tmp_path, pytest.fail))
    assert len({bug.bug_report for bug in bugs}) == len(bugs) > 1
    for bug in bugs:
        actual = (tmp_path / bug.bug_report).read_text().partition("## Actual result")[2]
        assert bug.sentence.partition(":")[0] in actual.partition("## Evidence")[0]


def test_a_vague_second_failure_of_the_same_check_gets_its_own_report(tmp_path):
    shutil.copytree(LOST_WRITE, tmp_path / "run")
    results = json.loads((file := tmp_path / "run/results.json").read_text())
    findings = results["checkers"]["linearizable"]["findings"]
    findings.append({"message": "no order fits the other key", "kind": "no-order"})
    file.write_text(json.dumps(results))
    name = "linearizable:no-order"  # The project has accepted the lost write.
    made = summary(invalid("a", path="run", causes={name: stored_causes(tmp_path / "run")[name]}))
    (bug,) = bugs_of(stories.with_bug_reports(made, tmp_path, pytest.fail))
    actual = (tmp_path / bug.bug_report).read_text().partition("## Actual result")[2]
    assert "fits the other key" in actual.partition("## Evidence")[0]


def test_an_error_in_the_search_for_a_cause_is_only_a_remark(tmp_path, monkeypatch):
    monkeypatch.setattr(stories, "prove_cause", lambda *_, **__: 1 / 0)
    made = summary(invalid("a", STALE))
    examined = stories.with_causes(made, tmp_path, Interruption(), math.inf, print)
    assert examined.exit_code == made.exit_code == 1
    assert "ZeroDivisionError" in examined.runs[0].remarks[0]


@pytest.mark.parametrize("cause", ["", "This needs a kill."])
def test_the_cause_of_the_shrunk_run_replaces_the_remark_that_there_is_none(
    tmp_path, monkeypatch, cause
):
    monkeypatch.setattr(stories, "needs_in_words", lambda results, name: cause)
    made = summary(invalid("a", STALE))
    examined = stories.with_causes(made, tmp_path, Interruption(), 0, print)
    answer = stories._Answer(str(MANY_ANOMALIES), [])
    told = stories.with_stories(
        examined, tmp_path, lambda *_: answer, time.monotonic() + 600, print
    )
    assert len(told.runs[0].remarks) == (0 if cause else 1)


@pytest.mark.integration
@pytest.mark.parametrize("shrink_s", [None, 0])
def test_causes_are_sought_after_the_results_are_written_and_within_the_time(
    tmp_path, monkeypatch, capsys, shrink_s
):
    suite, prove_cause, were_finished = Suite(tmp_path, LOSES_WRITES), stories.prove_cause, []

    def watched(*args, **keywords):
        were_finished.append(suite.summary()["finished"])
        return prove_cause(*args, **keywords)

    monkeypatch.setattr(stories, "prove_cause", watched)
    flags = Flags(shrink_s=shrink_s)
    assert suite_and_print(suite.file, suite.runs_dir, flags, environ={}, as_json=False) == 1
    assert were_finished == [True]
    assert ("examining  " in capsys.readouterr().out) is (shrink_s is None)
    assert ("because no time was left" in json.dumps(suite.summary())) is (shrink_s == 0)


@pytest.mark.integration
def test_a_suite_reports_the_time_of_its_search_and_keeps_it_within_the_budget(
    tmp_path, monkeypatch
):
    suite, deadlines, ahead_s, monotonic = Suite(tmp_path, LOSES_WRITES), [], [0], time.monotonic

    def slow(summary, folder, interruption, until_s, say):
        deadlines.append(until_s - time.monotonic())
        ahead_s[0] += 5000
        return stories.with_causes(summary, folder, interruption, until_s, say)

    monkeypatch.setattr(time, "monotonic", lambda: monotonic() + ahead_s[0])
    monkeypatch.setattr(running, "with_causes", slow)
    flags = Flags(policy=Policy(budget_s=1000))
    assert suite_and_print(suite.file, suite.runs_dir, flags, environ={}, as_json=False) == 1
    assert deadlines[0] < 1000
    assert "because no time was left" in json.dumps(suite.summary())
    assert suite.summary()["seconds"] > 5000

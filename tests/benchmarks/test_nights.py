"""The nights benchmark: its edits still fit their programs, and it scores headlines correctly."""

import json

import pytest
from benchmarks.nights._projects import catalogue
from benchmarks.nights._real_processes import _row
from benchmarks.nights._regressions import _names_the_cause

from labrys.control.judging.failures.names import LABEL, RACE
from labrys.control.store.files.real_tries import RealTries, RealTry

CATALOGUE = catalogue()


@pytest.mark.parametrize("bug", CATALOGUE.bugs, ids=lambda bug: bug.name)
def test_every_edit_applies_and_leaves_valid_python(bug, tmp_path):
    for edits in (bug.partial_fix, *CATALOGUE.harmless_edits(bug).values()):
        CATALOGUE.write(bug, bug.bug + edits, tmp_path)
        for name, _, _ in edits:
            compile((tmp_path / name).read_text(), name, "exec")


@pytest.mark.parametrize(("label", "agrees"), [("after-kill", True), (RACE, False)])
def test_a_headline_may_not_deny_that_a_bug_needs_a_fault(tmp_path, label, agrees):
    bug = next(each for each in CATALOGUE.bugs if each.name == "redis-py-pool-deadlock")
    finding = {"message": "It hangs.", "data": {"needs": {"kinds": ["kill"]}, LABEL: label}}
    checkers = {"liveness": {"verdict": "invalid", "summary": "", "findings": [finding]}}
    (tmp_path / "results.json").write_text(json.dumps({"checkers": checkers}))
    assert _names_the_cause(bug, tmp_path) == agrees


def test_a_finding_that_was_refuted_or_never_tried_has_not_recurred():
    def tried(has_recurred, is_under_load=False, **more):
        return RealTry("netns", "run", has_recurred, is_under_load, **more)

    records = {
        "at-once": RealTries(tries=(tried(True),)),
        "loaded": RealTries(tries=(tried(False), tried(True, True))),
        "refuted": RealTries(tries=(tried(False, True, is_refuted=True),)),
        "refused": RealTries(refusal="it needs the simulator"),
    }
    assert _row("Set", records) == "| Set | 2 of 4 | 1 | 1 | `refuted`, `refused` |"

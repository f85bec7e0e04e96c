"""An abort is named after its last words, and the name without them still covers it."""

import pytest
from tests.checkers.logs.test_crashes import SERVED
from tests.results import results_from

from labrys.checkers.checker import Evidence
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.marks import STARTED, End
from labrys.checkers.verdict import Verdict
from labrys.control.judging.failures.known_bugs import absent_lines
from labrys.control.judging.failures.names import failures_of, named_failures
from labrys.control.judging.failures.triage import Judgement, triage

ANY_ABORT = "logs:the-process-had-ended-by-itself-with-signal-sigabrt"
THROWN = "terminate called after throwing an instance of 'std::runtime_error'"


def results(*lines):
    evidence = Evidence(logs={"n1": [STARTED, *lines, End(1, 134).line()]})
    return results_from({"checkers": {"logs": LogPatterns().check(SERVED, evidence)}})


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        ([THROWN, "  what():  no room for 12 keys", "request 7 served"], ":no-room-for-keys"),
        (["free(): invalid pointer"], ":free-invalid-pointer"),
        (["cannot open the index"], ":cannot-open-the-index"),
        (["cannot reach n2", "request 7 served"], ""),
    ],
)
def test_only_a_reason_becomes_part_of_the_name(lines, words):
    assert [each.name for each in named_failures(results(*lines))] == [ANY_ABORT + words]


def test_the_name_without_the_reason_still_matches():
    (named,) = named_failures(thrown := results("what(): no room"))
    (narrow,), (broad,) = failures_of(thrown), failures_of(results())
    run = Judgement(
        verdict=Verdict.INVALID, failures=[named], is_otherwise_valid=True, is_harmless=False
    )
    assert triage(run, known=[ANY_ABORT]).accepted_as == {named.name: ANY_ABORT}
    assert triage(run, known=[f"{ANY_ABORT}:no-peer"]).new == [named]
    assert absent_lines([ANY_ABORT], [named.name]) == []
    assert broad.is_shown_by(narrow)
    assert not narrow.is_shown_by(broad)

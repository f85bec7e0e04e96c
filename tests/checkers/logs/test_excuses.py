"""A fault excuses only the crashes that it can have caused, and may be active without evidence."""

from datetime import UTC, datetime

import pytest
from tests.checkers.logs.test_crashes import KILL, SEGV, SERVED, S
from tests.checkers.played_run import Played

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import MAIN, History
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.excuses import Outage, for_outage
from labrys.checkers.logs.marks import NOT_STORED, STARTED, End
from labrys.checkers.run.facts.calm import Calm
from labrys.control.judging.rules.in_force import with_faults

FILE = "log_files/db.log"
PANIC = "PANIC:  the index is broken"
ERRORS = {"failed": 1, "lives": [1, 1]}
LOST = "n1: the response was lost"


def fault(kind, facts, lengths=None, at_s=10, **plan):
    begin, end, lengths = at_s * S, (at_s + 2) * S, {"n1": lengths or {}}
    return [
        FaultEvent(at_s, FaultStage.PLANNED, begin, kind, ("n1",), plan),
        FaultEvent(at_s, FaultStage.APPLIED, begin, kind, log_lines=lengths),
        FaultEvent(at_s, FaultStage.EVIDENCE, end, kind, observed={"n1": facts}, took_effect=True),
        FaultEvent(at_s, FaultStage.UNDONE, end, kind),
    ]


def unconfirmed(kind, node="n1", **plan):
    return [
        FaultEvent(1, FaultStage.PLANNED, 10 * S, kind, (node,), plan),
        FaultEvent(1, FaultStage.FAILED, 10 * S, kind, error=LOST),
        FaultEvent(1, FaultStage.EVIDENCE, 12 * S, kind, took_effect=False),
        FaultEvent(1, FaultStage.UNDONE, 12 * S, kind),
    ]


def judged(faults, output, file=()):
    evidence = Evidence(
        faults,
        logs={"n1": output},
        started_at=datetime.fromtimestamp(0, UTC),
        log_files={"n1": {f"nodes/n1/{FILE}": file}},
    )
    return LogPatterns().check(SERVED, evidence)


def at(second, line):
    return f"1970-01-01T00:00:{second:02}.000Z {line}"


@pytest.mark.parametrize("is_early", [True, False])
@pytest.mark.parametrize("is_simulated", [True, False])
@pytest.mark.parametrize("log", ["log", FILE])
@pytest.mark.parametrize(
    ("kind", "facts", "during"),
    [("disk", ERRORS, None), ("oom", {"oom_kills": 1}, "oom"), ("mine", {}, "own-fault:mine")],
)
def test_a_fault_excuses_no_earlier_line(kind, facts, during, log, is_simulated, is_early):
    dated = at if is_simulated else lambda second, line: line
    logs = {"log": [dated(0, STARTED)], FILE: [dated(0, f"{STARTED}: life=1")]}
    logs[log].append(dated(9 if is_early else 10, PANIC))
    if during:
        end = End(1, KILL, 11_000, [during], None if is_simulated else 11_000)
        logs["log"].append(dated(11, end.line()))
    faults = fault(kind, facts, None if is_simulated else {log: 2 if is_early else 1})
    assert judged(faults, *logs.values()).verdict == ("invalid" if is_early else "valid")


def test_a_slow_disk_does_not_stretch_the_excuse_of_later_errors():
    faults = [*fault("disk", {"held": 1}, at_s=1, mode="slow"), *fault("disk", ERRORS)]
    assert judged(faults, [at(0, STARTED), at(2, PANIC)]).verdict == "invalid"


@pytest.mark.parametrize(("length", "verdict"), [(501, "valid"), (502, "invalid")])
def test_lines_keep_their_places_in_a_shortened_file(length, verdict):
    file = [f"{STARTED}: life=1", f"{NOT_STORED}500", PANIC]
    assert judged(fault("disk", ERRORS, {FILE: length}), [STARTED], file).verdict == verdict


@pytest.mark.parametrize(
    ("faults", "code", "second", "verdict"),
    [
        (unconfirmed("disk"), 1, 11, "unknown"),
        (unconfirmed("oom"), 1, 11, "unknown"),
        (unconfirmed("disk")[:2], 1, 50, "unknown"),
        (unconfirmed("disk"), 1, 50, "invalid"),
        (unconfirmed("disk"), 1, 5, "invalid"),
        (unconfirmed("disk"), SEGV, 11, "invalid"),
        (unconfirmed("disk", "n2"), 1, 11, "invalid"),
        (unconfirmed("disk", mode="slow"), 1, 11, "invalid"),
        (unconfirmed("partition"), 1, 11, "invalid"),
    ],
)
def test_a_crash_that_an_unconfirmed_fault_may_have_caused_is_unknown(
    faults, code, second, verdict
):
    assert judged(faults, [STARTED, End(1, code, at_ms=1000 * second).line()]).verdict == verdict


def test_an_unconfirmed_fault_also_covers_log_files_and_a_missing_recovery():
    faults = unconfirmed("disk")
    assert judged(faults, [STARTED]).verdict == "valid"
    assert judged(faults, [STARTED], [f"{STARTED}: life=1", PANIC]).verdict == "unknown"
    assert for_outage(Outage(["n1"], 99 * S), faults)
    assert not for_outage(Outage(["n1"], 99 * S, last_write_ns={"n1": 50 * S}), faults)


def test_a_finding_names_an_unconfirmed_fault():
    faults = unconfirmed("pause")
    results = {"logs": judged(faults, [STARTED, End(1, SEGV, at_ms=11_000).line()])}
    (finding,) = with_faults(results, SERVED, faults, lambda node, line: None)["logs"].findings
    assert finding.data["faults"] == "Active faults: pause n1 (not confirmed)."


@pytest.mark.parametrize(
    ("at_first", "at_last", "excuses"),
    [(True, None, False), (True, False, True), (None, None, True)],
)
def test_a_command_excuses_no_error_unless_its_node_has_stopped(at_first, at_last, excuses):
    faults = [
        FaultEvent(1, FaultStage.PLANNED, 0, "tidy", ("n1",), is_command=at_first),
        FaultEvent(1, FaultStage.UNDONE, 9 * S, "tidy", is_command=at_last),
    ]
    (read,) = History(Played().op("read", error="failed-request").ops).operations
    assert Calm(faults).is_undisturbed(read, MAIN) is not excuses

"""A finding ends its first sentence with the faults that were in force when it happened."""

from typing import Any

import pytest

from labrys.checkers import kinds
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.judging.rules.in_force import with_faults

S = 10**9
HISTORY = History(
    [
        Op(OpType.INVOKE, 0, "read", time=10 * S, node="n1"),
        Op(OpType.OK, 0, "read", time=11 * S, value=3, node="n1"),
        Op(OpType.INVOKE, 1, "read", time=30 * S, node="n2"),
        Op(OpType.OK, 1, "read", time=31 * S, value=4, node="n2"),
    ]
)


def fault(start: int, end: int | None, took_effect: bool = True, **plan: Any) -> list[FaultEvent]:
    kind = plan.pop("kind", "disk" if "mode" in plan else "partition" if plan else "kill")
    said = {"id": start, "kind": kind, "targets": ("n1", "n2")}
    events = [
        FaultEvent(stage=FaultStage.APPLIED, time=start * S, plan=plan, **said),
        FaultEvent(stage=FaultStage.EVIDENCE, time=start * S, took_effect=took_effect, **said),
    ]
    if end is not None:
        events.append(FaultEvent(stage=FaultStage.UNDONE, time=end * S, **said))
    return events


def first_line(finding: Finding, events: list[FaultEvent]) -> str:
    results = {"linearizable": CheckResult(Verdict.INVALID, "bad", findings=(finding,))}
    told = with_faults(results, HISTORY, events, lambda node, line: line * S)
    return told["linearizable"].findings[0].message


CUT = {"grudge": {"n1": ["n2"], "n2": ["n1"]}}


@pytest.mark.parametrize(
    ("events", "words"),
    [
        (fault(5, 20), "Active faults: kill n1,n2."),
        (fault(5, 20, mode="full"), "Active faults: disk:full n1,n2."),
        (fault(5, None, **CUT), "Active faults: partition n1 | n2."),
        (fault(5, 20) + fault(6, 12, **CUT), "Active faults: kill n1,n2; partition n1 | n2."),
        (fault(2, 3), "The last fault before that: kill n1,n2, until 3.000 s."),
        (fault(2, 10), "The last fault before that: kill n1,n2, until 10.000 s."),
        (fault(11, 11), "The next fault: kill n1,n2 at 11.000 s."),
        (fault(12, 20), "The next fault: kill n1,n2 at 12.000 s."),
        (
            fault(12, 14) + fault(15, 20, **CUT),
            "The next fault: kill n1,n2 at 12.000 s; the last of 2 until then: "
            "partition n1 | n2 at 15.000 s.",
        ),
        (fault(40, 50), "No fault was active."),
        (fault(5, 20, took_effect=False), "Active faults: kill n1,n2 (no effect seen)."),
        (
            fault(5, 40, kind="clock") + fault(13, 14) + fault(15, 16, kind="power"),
            "The most harmful fault in that time: power failure on n1,n2 at 15.000 s. "
            "Active faults: clock n1,n2.",
        ),
        (fault(5, 40, kind="clock") + fault(35, 36, kind="power"), "Active faults: clock n1,n2."),
        (fault(5, 20) + fault(22, 23, kind="clock") + fault(25, 26), "Active faults: kill n1,n2."),
    ],
)
def test_faults_at_the_moment_of_a_finding(events: list[FaultEvent], words: str) -> None:
    finding = Finding("Lost: 3.\ndetails", ops=(0, 2), moment=1)
    assert first_line(finding, events) == f"Lost: 3. {words}\ndetails"


@pytest.mark.parametrize(
    ("at", "words"),
    [
        ({}, "A fault was being applied: partition n1 | n2."),
        ({"event": "reply", "waited_s": 1}, "A fault was being applied: partition n1 | n2."),
        ({"event": "reply", "waited_s": 2.5}, "No fault was active."),
        ({"event": "reply", "place": "COMMIT"}, "No fault was active."),
    ],
)
def test_a_fault_can_take_effect_before_it_is_recorded_as_applied(at, words):
    said = {"id": 1, "kind": "partition", "targets": ("n1", "n2")}
    events = [
        FaultEvent(stage=FaultStage.PLANNED, time=9 * S, plan=CUT, **said),
        FaultEvent(stage=FaultStage.APPLIED, time=12 * S, at=at, **said),
    ]
    assert first_line(Finding("Stale.", ops=(0,), moment=1), events) == f"Stale. {words}"


@pytest.mark.parametrize(
    ("event", "place", "words"),
    [
        ("stall", "futex at 0x1555a0 0x1555b4", "with a thread of n1 stalled: futex"),
        ("stall", "node.py:12", "with a thread of n1 stalled: node.py:12"),
        ("file", "before rename log, after write log and flush log", "with n1 before rename log"),
        ("log", "sent, after all, 0x10", 'right after n1 logged "sent, after all, 0x10"'),
        ("ack", "append", "right after n1 acknowledged one append"),
    ],
)
def test_the_event_of_a_fault_is_told_briefly(event: str, place: str, words: str) -> None:
    at = {"event": event, "node": "n1", "place": place}
    kill = FaultEvent(id=1, kind="kill", stage=FaultStage.APPLIED, time=S, targets=("n1",), at=at)
    line = first_line(Finding("Lost: 3.", ops=(0,), moment=1), [kill])
    assert line == f"Lost: 3. Active faults: kill n1 ({words})."


def test_a_line_of_a_log_has_its_moment_too() -> None:
    finding = Finding("Crash of n1: panic.", data={"node": "n1", "line": 7})
    assert first_line(finding, fault(5, 8)) == "Crash of n1: panic. Active faults: kill n1,n2."


def test_a_fault_that_began_in_the_millisecond_of_a_log_line_is_active() -> None:
    finding = Finding("Crash of n1.", data={"node": "n1", "line": 7})
    at_ns = 7 * S + 400_000
    disk = FaultEvent(id=1, kind="disk", stage=FaultStage.APPLIED, time=at_ns, targets=("n1",))
    assert first_line(finding, [disk]) == "Crash of n1. Active faults: disk n1."


def test_a_run_without_faults_does_not_speak_of_them() -> None:
    assert first_line(Finding("Lost: 3.", ops=(0,), moment=1), []) == "Lost: 3."


def test_a_crash_names_the_last_fault_that_stopped_its_node() -> None:
    finding = Finding("Crash of n1.", data={"node": "n1", "line": 7})
    line = first_line(finding, fault(2, 3, kind="power") + fault(5, 8, kind="clock"))
    assert (
        "stopped n1 or hit its disk: power failure on n1,n2 at 2.000 s. Active faults: clock"
        in line
    )


def test_a_node_that_did_not_recover_names_the_fault_after_which_it_never_served() -> None:
    finding = Finding("No recovery.", data={"nodes": ["n1"]}, kind=kinds.NOT_RECOVERED)
    events = fault(2, 3) + fault(12, 13, kind="clock") + fault(14, 15) + fault(16, 17)
    assert first_line(finding, events) == (
        "No recovery. The fault after which it stopped serving: kill n1,n2 at 14.000 s."
    )

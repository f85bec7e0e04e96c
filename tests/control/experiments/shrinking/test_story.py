"""What the story of a shrunk run takes from its history and the logs of its nodes."""

from datetime import UTC, datetime

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FINAL, PHASE, History
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.run.facts.losses import FileLoss, PowerLoss
from labrys.checkers.support.final_phases import REREADS
from labrys.control.experiments.shrinking.leaders import Leaders, raftkv_roles
from labrys.control.experiments.shrinking.size import counted_operations
from labrys.control.experiments.shrinking.story import _AT, _faults, _lost_files, _of_interest
from labrys.control.experiments.sightings import Sighting
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.store.files.roles import RoleChange


def test_an_election_has_the_time_of_the_simulation_if_the_node_has_its_own():
    line = "2026-01-01T00:00:02.000Z 2000-01-01T00:00:00.348Z mono_ms=5 db1 role=leader term=1"
    leaders = Leaders(raftkv_roles({"db1": [line]}, datetime(2026, 1, 1, tzinfo=UTC)))
    assert [*leaders.events()] == [(2.0, "db1 becomes leader in term 1")]


def test_each_fault_names_the_nodes_that_led_just_before_it():
    changes = [
        RoleChange(1, "n1", "leader", 1),
        RoleChange(2, "n1", "leader", 1, commit=7),
        RoleChange(25, "n2", "leader", 2),
        RoleChange(35, "n3", "leader", 3),
        RoleChange(45, "n2", "follower", 3),
    ]
    kill = [
        FaultEvent(1, FaultStage.PLANNED, 9, "kill", ("n1",)),
        FaultEvent(1, FaultStage.APPLIED, 10, "kill"),
    ]
    times = (9, 10, *(time for time in (20, 40, 50) for _ in "ab"))
    ops = [Op(OpType.INFO, NEMESIS, PACKAGES["kill"].start_f, time=time) for time in times]
    leaders = Leaders(changes, kill)
    assert [line.text for line in _faults(History(ops), [], leaders)] == [
        "kill, while n1 leads in term 1",
        "kill, while no node leads",
        "kill, while n3 leads in term 3 and n2 leads in term 2",
        "kill, while n3 leads in term 3",
    ]
    assert [text for _, text in leaders.events()] == [
        *(f"n{number} becomes leader in term {number}" for number in (1, 2, 3)),
        "n2 steps down to follower in term 3",
    ]


def test_a_power_failure_is_followed_by_the_files_that_it_damaged():
    steps = [PACKAGES["power"].start_f] * 2 + [PACKAGES["power"].stop_f] * 2
    ops = [Op(OpType.INFO, NEMESIS, f, value={"fault": n}) for n in (1, 2) for f in steps]
    gone = FileLoss("data/state", "gone", size=11, name="data/state.new")
    lines = _faults(History(ops), [PowerLoss(2, "n1", 1, (gone,) * 4, more=1)], Leaders([]))
    lost = "  n1: data/state (11 bytes) is gone; the rename from data/state.new was not flushed"
    assert [line.text for line in lines] == [
        *("power", "end of power"),
        *("power", lost, lost, lost, "  and 2 more files; see losses.jsonl", "end of power"),
    ]


def test_a_file_name_cannot_break_the_comment_that_holds_the_story():
    (line,) = _lost_files([PowerLoss(1, "n1", 1, (FileLoss("a\nseed: 7", "gone"),))])
    assert line.isprintable()


def test_the_headline_of_a_stall_is_still_a_sentence_without_its_times():
    headline = "nothing succeeded for 36.4 s starting at 10.9 s, after a kill of n2, until 11.7 s."
    assert _AT.sub("", headline) == "nothing succeeded for 36.4 s, after a kill of n2."


def test_the_size_counts_the_listed_operations_including_a_failed_final_check():
    ops = []
    for phase, end in (("main", OpType.OK), (FINAL, OpType.FAIL), (REREADS, OpType.FAIL)):
        ops.append(Op(OpType.INFO, NEMESIS, PHASE, value=phase))
        ops += [Op(OpType.INVOKE, 0, "read"), Op(end, 0, "read")]
    history, sighting = History(ops), Sighting("an assertion failed", None, 0.0, ops=(4,))
    listed, others = _of_interest(history, sighting, None)
    assert [each.call for each in listed] == [1, 4]
    assert [*counted_operations(history, sighting, None)] == listed
    assert others == {}

"""The strategies `rounds` and `steady`, in a hunt without the others."""

from functools import partial
from pathlib import Path

import pytest

from labrys.control.hunt.strategies import moves, table
from labrys.control.hunt.swarm import vary
from labrys.control.nemesis.events.events import asked
from labrys.control.suite.every_workload import trial_of_any
from labrys.control.systems import example

pytestmark = pytest.mark.usefixtures("assumed_kernel")

MYDB = str(Path(example.__file__).with_name("mydb.py"))


@pytest.fixture(autouse=True)
def only_rounds(monkeypatch):
    """Without moves, as on real nodes, rounds have all their sorts."""
    monkeypatch.setattr(moves, "fits", lambda subject: False)
    rounds, steady = table.Row(table.ROUNDS), table.Row(table.STEADY)
    monkeypatch.setattr(table, "TABLE", [rounds] * 31 + [steady, rounds, rounds, rounds] * 18)


def seeds(numbers, **fields):
    fields = {"env": "sim", "system": MYDB, "seed": 1001, **fields}
    trial = trial_of_any(fields, partial(vary, asked_for=frozenset(fields)))
    return [trial.spec_of(fields["seed"] + number) for number in numbers]


def test_first_seeds_are_small_and_each_has_a_usual_fault():
    for spec in seeds(range(22)):
        assert spec.follow_leader
        assert spec.fault_rounds
        assert {"partition", "kill", "power"} & {*spec.fault_kinds}


def test_any_eleven_seeds_from_the_first_have_every_sort():
    for first in (1, 1001):
        drawn = seeds(range(11), seed=first)
        assert {spec.pivots for spec in drawn} == {None, "elections", "logs", "snapshots"}
        assert sorted(spec.nodes for spec in drawn) == [3] * 10 + [5]
        assert any(spec.faults.get("kill", {}).get("within_s") for spec in drawn)


@pytest.mark.parametrize(
    "given",
    [
        {"nodes": 1},
        {"faults": ["delay", "loss"]},
        {"faults": {"partition": {"shapes": ["bridge"]}}},
        {"faults_at_once": 1},
    ],
)
def test_no_seed_has_pivots_against_what_was_given(given):
    assert all(spec.fault_rounds and not spec.pivots for spec in seeds(range(11), **given))


@pytest.mark.parametrize("concurrency", [1, 5, 10])
def test_seeds_stay_small_with_any_number_of_clients(concurrency):
    drawn = seeds(range(11), concurrency=concurrency)
    assert all(spec.fault_rounds and spec.concurrency == concurrency for spec in drawn)


def test_pivots_use_only_the_kinds_that_were_given():
    drawn = seeds(range(11), faults=["pause", "delay"])
    assert any(spec.pivots for spec in drawn)
    assert {kind for spec in drawn for kind in spec.fault_kinds} <= {"pause", "delay"}


def test_given_pivots_hold_for_every_seed():
    given = {"faults": {"partition": {}, "kill": {"at": ["ack"]}}, "fault_rounds": 3}
    drawn = seeds(range(200, 210), system="raftkv", pivots="logs", **given)
    assert {(spec.pivots, spec.fault_rounds) for spec in drawn} == {("logs", 3)}
    assert all(spec.faults == given["faults"] for spec in drawn)


def test_larger_seeds_come_as_the_hunt_continues():
    later = seeds(range(230, 290))
    larger = [spec for spec in later if spec.fault_rounds is None]
    assert 5 < len(larger) < 30
    assert {5, 7} & {spec.nodes for spec in larger}
    assert {spec.seed for spec in later} == {*range(1231, 1291)}


@pytest.mark.parametrize("given", [{"time_limit": 7}, {"fault_interval": 0.1}])
def test_given_times_are_not_replaced_by_rounds(given):
    for spec in seeds(range(5), **given):
        assert (spec.nodes, spec.fault_rounds, spec.pivots) == (3, None, None)
        assert all(getattr(spec, field) == value for field, value in given.items())


def test_given_rounds_hold_for_larger_seeds_too():
    drawn = seeds(range(230, 250), fault_rounds=4)
    assert {spec.fault_rounds for spec in drawn} == {4}
    assert all(spec.fault_kinds for spec in drawn)
    assert len({spec.nodes for spec in drawn}) > 1


def test_seed_grows_if_the_given_faults_need_more_nodes():
    (spec,) = seeds([0], nodes=5, faults={"kill": {"targets": [["n5"]]}})
    assert (spec.nodes, spec.faults) == (5, {"kill": {"targets": [["n5"]]}})


@pytest.mark.parametrize(
    ("fields", "events"),
    [
        ({}, {"ack", "file", "unflushed", "stall"}),
        ({"system": "raftkv", "no_invariants": True}, {"ack"}),
    ],
)
def test_seeds_aim_only_at_events_that_can_be_seen(fields, events):
    drawn = seeds(range(66), **fields)
    assert {e for spec in drawn for its in spec.faults.values() for e in asked(its)} == events

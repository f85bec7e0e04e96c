"""A hunt of a program without invariants begins with small seeds."""

from functools import partial
from pathlib import Path

import pytest

from labrys.control.hunt.swarm import vary
from labrys.control.nemesis._events import asked
from labrys.control.spec.spec import resolve
from labrys.control.suite.every_workload import trial_of_any
from labrys.control.systems import example

MYDB = str(Path(example.__file__).with_name("mydb.py"))


def seeds(numbers, **fields):
    fields = {"env": "sim", "system": MYDB, "seed": 1000, **fields}
    trial = trial_of_any(fields, partial(vary, asked_for=frozenset(fields)))
    return [trial.spec_of(fields["seed"] + number) for number in numbers]


def test_first_seeds_are_small_and_each_has_a_usual_fault():
    for spec in seeds(range(16)):
        assert (spec.nodes, spec.follow_leader) == (3, True)
        assert spec.fault_rounds
        assert spec.rate <= 50
        assert {"partition", "kill", "power"} & {*spec.fault_kinds}


def test_larger_seeds_come_as_the_hunt_continues():
    later = seeds(range(200, 260))
    larger = [spec for spec in later if spec.fault_rounds is None]
    assert 5 < len(larger) < 30
    assert {5, 7} & {spec.nodes for spec in larger}
    assert {spec.seed for spec in later} == {*range(1200, 1260)}


@pytest.mark.parametrize("given", [{"time_limit": 7}, {"fault_interval": 0.1}])
def test_given_times_are_not_replaced_by_rounds(given):
    for spec in seeds(range(5), **given):
        assert (spec.nodes, spec.fault_rounds) == (3, None)
        assert all(getattr(spec, field) == value for field, value in given.items())


def test_given_rounds_hold_for_larger_seeds_too():
    drawn = seeds(range(200, 220), fault_rounds=4)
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
    drawn = seeds(range(16), **fields)
    assert {e for spec in drawn for its in spec.faults.values() for e in asked(its)} == events


def test_invariants_of_raftkv_need_no_small_seeds():
    plain = resolve({"env": "sim", "seed": 1})
    drawn = [vary(plain, seed, ()) for seed in range(1, 10)]
    assert not any(spec.fault_rounds or spec.follow_leader for spec in drawn)

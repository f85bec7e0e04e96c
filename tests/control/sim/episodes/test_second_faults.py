"""A second fault interrupts a recovery, a graceful stop, a user's command and a timer's job."""

from pathlib import Path

import msgspec
import pytest
from tests.control.nemesis.test_application import played

from labrys.control.experiments.listed import with_listed_steps
from labrys.control.hunt.search.covered import Covered
from labrys.control.hunt.swarm import vary
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.scenario.resolve import resolve

pytestmark = pytest.mark.integration(needs="native")

TEST = {
    "env": "sim",
    "system": str(Path(__file__).with_name("compacting.py")),
    "workload": "append",
    "fault_timing": "application",
    "rate": 10,
    "concurrency": 2,
    "seed": 1,
}
FIRST_FAULTS = {
    "recovery": ("kill", {}),
    "stop": ("restart", {"mode": "together", "background": True}),
    "command": ("compact", {"background": True}),
    "timer": ("age", {"hours": 2.0, "until_timer_s": 10.0}),
}
ONE = {"targets": "one", "nodes": ["n1"]}


def run(folder, occasion, style, **fields):
    options = {"occasion": occasion, "style": style}
    return played(resolve({**TEST, "system_options": options, **fields}), folder)


@pytest.mark.parametrize(("style", "verdict"), [("in-place", "invalid"), ("atomic", "valid")])
@pytest.mark.parametrize("occasion", FIRST_FAULTS)
def test_a_listed_crash_meets_the_activity(tmp_path, occasion, style, verdict):
    kind, plan = FIRST_FAULTS[occasion]
    first = {
        "at_s": 1.0,
        "hold_s": 0.5,
        "kind": kind,
        "plan": plan if kind == "age" else plan | ONE,
    }
    place = r"^before write (log|new),.* (create|truncate) \w+$"
    crash = {**ONE, "at": "file", "matching": place, "within_s": 3.0, "during": occasion}
    second = {"at_s": 1.5 if kind == "kill" else 1.001, "hold_s": 0.1, "kind": "kill"}
    faults = [first, second | {"plan": crash}]
    outcome = run(tmp_path, occasion, style, fault_plan=faults, time_limit=4)
    assert outcome.results.verdict == verdict
    assert any("place" in event.at for event in read_ledger(outcome.run.ledger))


@pytest.mark.parametrize("occasion", FIRST_FAULTS)
def test_episodes_interrupt_the_activity_and_repeat_from_a_list(tmp_path, occasion):
    faults = [*dict.fromkeys([FIRST_FAULTS[occasion][0], "kill"])]
    outcome = run(tmp_path, occasion, "atomic", faults=faults, fault_rounds=8)
    assert outcome.results.verdict == "valid"
    ledger = read_ledger(outcome.run.ledger)
    assert any(Covered.of_run(None, outcome.results, ledger).activities[occasion].values())
    again = played(resolve(msgspec.to_builtins(with_listed_steps(outcome.run))), tmp_path)
    assert again.results.verdict == "valid"
    places = [
        [event.at["place"] for event in each if "place" in event.at]
        for each in (ledger, read_ledger(again.run.ledger))
    ]
    assert places[0] == places[1]


@pytest.mark.parametrize(("occasion", "repeats"), [("repair", 5), ("recovery", 0)])
def test_a_crash_is_repeated_if_only_some_crashes_need_a_repair(tmp_path, occasion, repeats):
    outcome = run(tmp_path, occasion, "atomic", faults=["kill"], fault_rounds=10)
    assert outcome.results.verdict == "valid"
    plans = [event.plan for event in read_ledger(outcome.run.ledger)]
    assert sum("matching" in plan for plan in plans) == repeats


def test_a_worker_is_stopped_in_the_middle_of_a_job(tmp_path):
    fields = {**TEST, "system": str(Path(__file__).with_name("working.py")), "fault_rounds": 3}
    del fields["workload"]
    outcome = played(resolve(fields | {"faults": {"kill": {"targets": ["worker"]}}}), tmp_path)
    assert outcome.results.verdict == "valid"
    plans = [event.plan for event in read_ledger(outcome.run.ledger)]
    assert any(plan.get("during") == "job" and "at" not in plan for plan in plans)


@pytest.mark.parametrize("native", [False, True])
def test_a_crash_can_meet_the_first_file_operations_of_a_start(tmp_path, native):
    crash = {**ONE, "at": "file", "matching": "^before write log", "within_s": 1.0}
    faults = [
        {"at_s": 1.0, "hold_s": 0.5, "kind": "kill", "plan": ONE},
        {"at_s": 1.5, "hold_s": 0.1, "kind": "kill", "plan": crash | {"during": "recovery"}},
    ]
    outcome = run(tmp_path, "recovery", "in-place", fault_plan=faults, time_limit=3, native=native)
    places = [event.at.get("place") for event in read_ledger(outcome.run.ledger) if event.at]
    assert places == ["before write log, after truncate log"]
    assert outcome.results.verdict == "invalid"


@pytest.mark.parametrize(("habit", "verdict"), [("greets-once", "invalid"), ("greets", "valid")])
def test_the_second_seed_of_a_hunt_lets_a_request_of_a_start_fail(tmp_path, habit, verdict):
    system = str(Path(__file__).with_name("relay.py"))
    given = {"env": "sim", "system": system, "system_options": {"habit": habit}}
    outcome = played(vary(resolve(given), 2, given), tmp_path)
    assert outcome.results.verdict == verdict
    ledger = read_ledger(outcome.run.ledger)
    assert "reset" in {each.kind for each in ledger if each.plan.get("during") == "recovery"}


@pytest.mark.parametrize(
    ("system", "first", "second"),
    [
        ("compacting.py", ("kill", "power", "restart", "compact", "age"), ("kill", "power")),
        ("relay.py", ("kill", "restart"), ("kill", "reset", "answers")),
    ],
)
def test_each_activity_meets_each_second_fault_in_the_early_seeds(system, first, second):
    given = {"env": "sim", "system": str(Path(__file__).with_name(system))}
    seeds = [{*vary(resolve(given), seed, given).fault_kinds} for seed in range(1, 12)]
    assert [(a, b) for a in first for b in second if not any({a, b} <= s for s in seeds)] == []


@pytest.mark.parametrize(("style", "verdict"), [("in-place", "invalid"), ("atomic", "valid")])
def test_one_passing_of_time_crashes_an_hourly_job_at_several_places(tmp_path, style, verdict):
    faults = {"age": {"steps_max": 1500}, "kill": {}}
    outcome = run(tmp_path, "timer", style, faults=faults, fault_rounds=2)
    assert outcome.results.verdict == verdict
    crashes = sum(each.plan.get("during") == "timer" for each in read_ledger(outcome.run.ledger))
    assert verdict == "invalid" or crashes == 8

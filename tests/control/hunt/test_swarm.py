"""Swarm: what a seed draws is a test that can be run, and differs from seed to seed."""

import msgspec
import pytest

from labrys.checkers.fault_kinds import ALL, ROUTINE
from labrys.control.environments.backends import SIM_RAFTKV
from labrys.control.hunt.strategies.draw import WORKLOAD_OPTIONS
from labrys.control.hunt.strategies.steady import NODES, OPERATIONS_MAX, TIMES
from labrys.control.hunt.swarm import vary
from labrys.control.nemesis.timing.schedule import Rounds, Timetable
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.systems.builtin.raftkv_swarm import LIMITS, SYSTEM_OPTIONS
from labrys.control.systems.example import mydb

pytestmark = pytest.mark.usefixtures("assumed_kernel")

PLAIN = resolve({"env": "sim", "seed": 1})


def test_a_seed_draws_the_same_test_again() -> None:
    assert vary(PLAIN, 5, ()) == vary(PLAIN, 5, ())
    assert vary(PLAIN, 5, ()).seed == 5
    assert vary(PLAIN, 5, ()) != vary(PLAIN, 6, ())


@pytest.mark.parametrize(
    ("given", "level"),
    [
        ({"system": "mongodb"}, "strong-snapshot-isolation"),
        ({"system": "mongodb", "workload_options": {"level": "serializable"}}, "serializable"),
        ({"system": "mongodb", "workload": "set"}, None),
        ({"system": "postgres"}, "serializable"),
        (
            {"system": "postgres", "system_options": {"isolation": "repeatable-read"}},
            "snapshot-isolation",
        ),
    ],
)
def test_transactions_are_checked_at_the_level_that_the_system_promises(given, level) -> None:
    spec = resolve({"env": "sim", "seed": 1, "workload": "list-append", **given})
    assert {vary(spec, seed, ()).workload_options.get("level") for seed in (1, 2, 3)} == {level}


@pytest.mark.parametrize(
    ("given", "level"),
    [
        ({"system": "raftkv"}, "strict-serializable"),
        ({"system": "dqlite"}, "serializable"),
        ({"system": "dqlite", "workload_options": {"level": "causal"}}, "causal"),
        ({"system": "galera"}, "read-committed"),
        (
            {"system": "galera", "system_options": {"isolation": "serializable"}},
            "snapshot-isolation",
        ),
    ],
)
@pytest.mark.parametrize("workload", ["list-append", "rw-register"])
def test_a_single_test_has_the_declared_level_too(given, level, workload) -> None:
    spec = resolve({"env": "sim", "workload": workload, **given})
    assert Scenario(spec).options.level == level


def disks_of(system: str, **given: object) -> list[tuple[bool | None, float | None]]:
    spec = resolve({"env": "sim", "seed": 1, "system": system, "faults": {"power": given}})
    powers = [vary(spec, seed, ["faults"]).faults["power"] for seed in range(1, 11)]
    return [(power.get("flush_set_up"), power.get("expire_s")) for power in powers]


@pytest.mark.integration  # The hunt asks etcd which flags it has.
def test_only_a_few_seeds_can_lose_old_data_and_the_files_of_the_set_up():
    assert disks_of(mydb.__file__) == ([(None, 30)] * 4 + [(False, None)]) * 2
    assert set(disks_of(mydb.__file__, flush_set_up=True, expire_s=5)) == {(True, 5)}
    assert set(disks_of("etcd")) == {(None, 30)}
    assert set(disks_of("raftkv")) == {(None, None)}


def test_every_choice_comes_up_and_can_be_run() -> None:
    drawn = [vary(PLAIN, seed, ()) for seed in range(300)]
    assert {spec.nodes for spec in drawn} == {*NODES}
    assert {kind for spec in drawn for kind in spec.fault_kinds} == {*ALL} - {
        *SIM_RAFTKV.refused_faults,
        *ROUTINE,
    }
    assert all(spec.fault_kinds for spec in drawn)
    assert any("snapshot-entries" in spec.system_options for spec in drawn)
    assert not all("snapshot-entries" in spec.system_options for spec in drawn)
    assert {name for spec in drawn for name in spec.system_options} == {*SYSTEM_OPTIONS, *LIMITS}
    transactions = msgspec.structs.replace(PLAIN, workload="list-append")
    either = [*drawn, *(vary(transactions, seed, ()) for seed in range(50))]
    assert {name for spec in either for name in spec.workload_options} == {*WORKLOAD_OPTIONS}
    faults = [spec.faults for spec in drawn if isinstance(spec.faults, dict)]
    narrowed = [kinds["kill"] for kinds in faults if "kill" in kinds]
    assert {} in narrowed
    assert {"targets": ["leader"]} in narrowed
    assert all(10 <= spec.time_limit <= 40 for spec in drawn)
    assert min(spec.fault_interval for spec in drawn) < 0.6
    assert max(spec.fault_interval for spec in drawn) > 3


def test_a_single_node_gets_one_fault_at_a_time() -> None:
    alone = resolve({"env": "sim", "seed": 1, "nodes": 1})
    assert {vary(alone, seed, ("nodes",)).faults_at_once for seed in range(1, 30)} == {1}


def test_every_kind_of_fault_of_a_seed_comes_up_several_times() -> None:
    counts = set()
    for seed in range(200):
        spec = vary(PLAIN, seed, ())
        kinds, rhythm = spec.fault_kinds, (spec.fault_interval, spec.fault_quiet)
        timetable = Timetable(*rhythm, spec.faults_at_once, spec.time_limit)
        rounds = Rounds(dict.fromkeys(kinds, 1), timetable.kinds_at_once(len(kinds)), "any")
        last = max(rounds.of_turn(kind, TIMES - 1) for kind in kinds)
        assert (last + 1) * timetable.round_s(None) <= spec.time_limit <= 40
        counts.add(len(kinds))
    assert {1, 2, 3, 4, 5, 6, 7, 8} <= counts


def test_no_seed_has_more_operations_than_are_worth_their_time() -> None:
    drawn = [vary(PLAIN, seed, ()) for seed in range(200)]
    assert max(spec.rate * spec.time_limit for spec in drawn) <= OPERATIONS_MAX
    assert max(spec.rate for spec in drawn) > 200
    assert vary(resolve({"env": "sim", "rate": 400}), 1, {"rate"}).rate == 400


def test_a_given_workload_changes_nothing_else_that_a_seed_draws() -> None:
    for seed in range(20):
        assert vary(PLAIN, seed, {"workload"}) == vary(PLAIN, seed, ())


def test_what_was_asked_for_stays() -> None:
    fields = {"env": "sim", "seed": 1, "nodes": 5, "rate": 77, "faults": ["kill", "pause"]}
    for seed in range(50):
        spec = vary(resolve(fields), seed, frozenset(fields))
        assert (spec.nodes, spec.rate) == (5, 77)
        assert {*spec.fault_kinds} <= {"kill", "pause"}


def test_what_does_not_fit_what_was_asked_for_is_drawn_again() -> None:
    plan = [{"at_s": 20.0, "hold_s": 5.0, "kind": "kill", "options": {"targets": [["n5"]]}}]
    for fields in (
        {"workload_options": {"threads_per_key": 2}},
        {"faults": {"kill": {"targets": [["n4", "n5"]]}, "pause": {"hold_s": 4.0}}},
        {"faults": {"kill": {"weight": 3}, "pause": {}, "loss": {}, "delay": {}, "reset": {}}},
        {"fault_plan": plan},
        {"faults": {"pause": {"hold_s": 4.0}}, "fault_interval": 4.0},
    ):
        base = resolve({"env": "sim", "seed": 1, **fields})
        drawn = [vary(base, seed, frozenset(fields)) for seed in range(20)]
        assert [spec.seed for spec in drawn] == [*range(20)]
        assert len({spec.time_limit for spec in drawn}) > 10, f"nothing is drawn beside {fields}"


def test_a_cluster_of_one_gets_faults_that_it_can_have() -> None:
    base = resolve({"env": "sim", "seed": 1, "nodes": 1})
    kinds = {kind for seed in range(50) for kind in vary(base, seed, {"nodes"}).fault_kinds}
    assert "kill" in kinds
    assert not {"partition", "loss", "membership"} & kinds


def test_options_of_faults_stay_with_them() -> None:
    options = {"kill": {"targets": ["leader"]}, "pause": {"hold_s": 0.2}}
    fields = {"env": "sim", "seed": 1, "faults": options}
    seen = [vary(resolve(fields), seed, frozenset(fields)).faults for seed in range(50)]
    for faults in seen:
        assert isinstance(faults, dict)
        assert faults == {kind: options[kind] for kind in faults}
    assert {len(faults) for faults in seen} == {1, 2}

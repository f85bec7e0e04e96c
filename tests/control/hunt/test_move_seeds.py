"""Most seeds of a simulated hunt play moves."""

from functools import partial
from itertools import combinations

import pytest
from msgspec.structs import replace
from tests.control.hunt.test_small_seeds import MYDB, seeds
from tests.control.hunt.test_strategies import strategies
from tests.control.sim.events.test_events import played
from tests.control.sim.moves.test_moves_runs import RAFT

from labrys.control.hunt.strategies.pairs import remaining_groups
from labrys.control.hunt.swarm import vary
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.suite.every_workload import trial_of_any

pytestmark = pytest.mark.usefixtures("assumed_kernel")


def test_most_seeds_of_a_cluster_play_moves_and_pivots_remain_only_for_snapshots():
    drawn = seeds(range(30))
    moving = [spec for spec in drawn if spec.moves]
    assert len(moving) > len(drawn) / 2
    assert {spec.nodes for spec in moving[:5]} == {3, 5}
    assert {spec.pivots for spec in drawn} <= {None, "snapshots"}


def test_nodes_whose_steps_cannot_be_seen_mostly_keep_their_rounds():
    fields = {"system": "maelstrom", "system_options": {"bin": "/bin/cat"}}
    fields |= {"env": "sim", "workload": "maelstrom-lin-kv", "seed": 1}
    drawn = [vary(resolve(fields), seed, fields) for seed in range(1, 17)]
    assert 0 < sum(spec.moves is not None for spec in drawn) <= 4


@pytest.mark.parametrize("given", [{"system": "raftkv", "no_invariants": True}, {"system": RAFT}])
def test_a_hunt_begins_with_append_and_soon_turns_to_other_workloads(given):
    fields = {"env": "sim", "seed": 1, **given}
    trial = trial_of_any(fields, partial(vary, asked_for=fields))
    drawn = [spec.workload for spec in map(trial.spec_of, range(1, 41)) if spec.moves]
    assert drawn[:3] == ["append"] * 3
    assert 0.25 < 1 - drawn.count("append") / len(drawn) < 0.6


@pytest.mark.integration
@pytest.mark.parametrize("workload", ["queue", "lock"])
def test_a_seed_leaves_so_few_outcomes_unknown_that_its_check_decides(workload, tmp_path):
    (spec,) = seeds([0], system="raftkv", no_invariants=True, workload=workload)
    assert spec.moves
    assert played(spec, tmp_path).results.verdict == "valid"


def held_kinds(spec):
    return {*spec.fault_kinds} - {"partition", "pause", "kill", "power"}


def test_the_moves_of_a_cluster_get_the_costly_routine_events_only_later():
    *plain, later = [spec for name, spec in strategies(30, system=MYDB) if name == "moves"][:11]
    assert set().union(*map(held_kinds, plain)) == {"silence"}
    assert held_kinds(later) == {"restart", "age", "fragment"}


def test_the_second_seed_on_the_native_kernel_has_graceful_stops_and_silent_connections():
    _, (_, second) = strategies(2, system=MYDB, native=True)
    assert held_kinds(second) == {"restart", "silence"}


@pytest.mark.parametrize("first", [1, 1001])
def test_the_first_seed_of_a_cluster_is_short(first):
    short, usual = (spec for _, spec in strategies(2, first, system=MYDB))
    assert (short.moves, usual.moves) == (16, 48)
    (_, short), (_, usual) = strategies(2, first, system=MYDB, rate=30)
    assert short.fault_rounds == 4 < usual.fault_rounds


@pytest.mark.parametrize("options", [{}, {"strict": True}, {"snapshot-every": 10}])
def test_a_low_limit_lets_a_deposed_leader_return_to_a_snapshot_within_its_log(options):
    fields = {"env": "sim", "system": MYDB, "seed": 1, "nodes": 3, "system_options": options}
    spec = resolve(fields | {"moves": 8, "faults": ["partition", "kill"]})
    deposing, waiting, returning, *_ = Scenario(spec).timing.moves
    is_overtaken = 10 < deposing.writes < deposing.burst and waiting.settle and returning.swap
    assert is_overtaken is ("snapshot-every" in options)


def test_a_pair_of_conditions_gets_the_same_moves_with_a_low_limit():
    fields = {"env": "sim", "system": MYDB, "seed": 1, "nodes": 3, "moves": 20}
    fields["faults"] = ["partition", "kill", "delay", "disk"]
    lowered = resolve(fields | {"system_options": {"snapshot-every": 10}})
    assert Scenario(lowered).timing.moves == Scenario(resolve(fields)).timing.moves


def test_the_faults_on_which_a_protocol_relies_meet_first():
    drawn = strategies(30, system="raftkv", no_invariants=True)
    disks, leases, members = [spec for name, spec in drawn if name == "pairs"][:3]
    assert held_kinds(disks) == {"disk", "delay"}
    assert held_kinds(leases) == {"leadership", "clock", "delay"}
    assert leases.workload_options["consistency"] == "lease"
    assert ("membership" in members.fault_kinds, members.nodes) == (True, 5)
    assert all(spec.moves for spec in (disks, leases, members))


@pytest.mark.parametrize("count", [1, 2, 3, 5, 14])
def test_the_groups_go_through_all_pairs(count):
    kinds = [f"kind{number}" for number in range(count)]
    earlier = [kinds[:2]] * (count > 2)
    groups = [*earlier, *remaining_groups(kinds, earlier)]
    assert {kind for group in groups for kind in group} == {*kinds}
    assert all(any({*pair} <= {*group} for group in groups) for pair in combinations(kinds, 2))
    assert len(groups) <= 2 * count


def test_pairs_use_only_the_faults_that_the_user_has_named():
    drawn = strategies(12, system=RAFT, faults=["kill", "loss", "clock"])
    assert {spec.fault_kinds for name, spec in drawn if name == "pairs"} >= {("kill", "clock")}
    assert all({*spec.fault_kinds} <= {"kill", "loss", "clock"} for _, spec in drawn)


@pytest.mark.parametrize(
    "given",
    [
        {"env": "ssh", "hosts": ["a", "b", "c"], "nodes": 3},
        {"env": "netns", "rate": 30},
        {"rate": 30},
        {"time_limit": 5},
        {"fault_rounds": 5},
        {"fault_rounds": 5, "pivots": "logs", "faults": ["partition", "kill"]},
        {"faults": ["delay"]},
        {"faults": []},
        {"faults": {"partition": {"shapes": ["bridge"]}}},
    ],
    ids=str,
)
def test_no_seed_plays_moves_against_what_was_given(given):
    assert all(spec.moves is None for spec in seeds(range(8), **given))


def test_a_promise_of_progress_only_adds_a_seed():
    promised, plain = seeds(range(41), progress_within=20), seeds(range(40))
    (added,) = [number for number, spec in enumerate(promised) if spec.fault_plan]
    del promised[added]
    assert [replace(spec, progress_within=None) for spec in promised[:added]] == plain[:added]
    timings = [
        [(bool(spec.moves), spec.fault_timing, spec.pivots) for spec in specs]
        for specs in (promised, plain)
    ]
    assert timings[0] == timings[1]


def test_moves_keep_the_given_faults_nodes_and_clients():
    (spec,) = seeds([0], faults=["pause", "kill"], nodes=5, concurrency=7)
    assert spec.moves
    assert (spec.fault_kinds, spec.nodes, spec.concurrency) == (("pause", "kill"), 5, 7)


def test_a_given_number_of_moves_holds_for_every_seed():
    assert {spec.moves for spec in seeds(range(5), moves=9)} == {9}


def test_raftkv_plays_moves_only_without_its_invariants_and_keeps_its_aims():
    for spec in seeds(range(9), system="raftkv"):
        assert (spec.moves, spec.fault_rounds, spec.follow_leader) == (None, None, False)
    *moving, aimed = seeds(range(6), system="raftkv", no_invariants=True)
    assert all(spec.moves for spec in moving)
    assert (aimed.moves, aimed.fault_rounds) == (None, None)


def test_the_moves_of_a_single_server_only_crash_it():
    spec = next(each for each in seeds(range(12), nodes=1) if each.moves)
    assert {*spec.fault_kinds} == {"kill", "power"}

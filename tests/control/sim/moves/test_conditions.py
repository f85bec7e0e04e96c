"""Faults that last across moves, and the activities of a node that a crash interrupts."""

import json
import random
from datetime import datetime
from pathlib import Path

import pytest
from msgspec.structs import replace
from tests.control.sim.events.test_events import played
from tests.control.sim.moves.test_moves_runs import ALL_FOUR, CUT, RAFT, main_operations, spec_of
from tests.whole_runs import labrys

from labrys.checkers.fault import FaultStage
from labrys.control.experiments.replay.replay import as_recorded
from labrys.control.experiments.shrinking.leaders import raftkv_roles
from labrys.control.hunt.search.covered import Covered
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.timing.moves.condition_episodes import ConditionEpisodes
from labrys.control.nemesis.timing.moves.move_dice import Dice
from labrys.control.scenario.plans import moves_in
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec

pytestmark = pytest.mark.integration

STOPPING = str(Path(__file__).with_name("stopping.py"))
SLOW = {"kind": "disk", "options": {"modes": ["slow"], "slow_ms": [20]}}
REMOVAL = {"kind": "membership", "target": "followers", "options": {"modes": ["remove"]}}


def planned(outcome, kind):
    events = read_ledger(outcome.run.ledger)
    return [each for each in events if each.stage is FaultStage.PLANNED and each.kind == kind]


def covered(outcome):
    return Covered.of_run(None, outcome.results, [*read_ledger(outcome.run.ledger)])


def test_a_condition_stays_on_its_node_until_the_crash_that_follows_it(tmp_path):
    held = {**CUT, "pivot": "recovered", "under": [SLOW]}
    listed = [*[held] * 3, {**CUT, "pivot": "recovered", "restart": "lose"}, {"restart": "kill"}]
    outcome = played(spec_of(listed), tmp_path)
    assert outcome.results.verdict == "valid"
    (disk,), (power,) = planned(outcome, "disk"), planned(outcome, "power")
    assert disk.targets == power.targets
    assert {"disk+partition", "disk+power"} <= {*covered(outcome).pairs}
    assert "disk+kill" not in covered(outcome).pairs


def test_a_condition_under_which_nobody_serves_is_lifted_and_does_not_return(tmp_path):
    failing = {**CUT, "under": [{"kind": "disk", "options": {"modes": ["readonly"]}}]}
    outcome = played(spec_of([failing] * 3), tmp_path)
    assert outcome.results.verdict == "valid"
    assert (len(moves_in(outcome.run)), len(planned(outcome, "disk"))) == (3, 1)


@pytest.mark.parametrize(
    ("flaw", "kills", "played_moves", "verdict"),
    [("none", 2, 4, "valid"), ("for-good", 2, 2, "invalid"), ("later", 1, 4, "invalid")],
)
def test_a_node_that_stops_serving_after_disk_errors_is_restarted(
    flaw, kills, played_moves, verdict, tmp_path
):
    failing = {"kind": "disk", "options": {"modes": ["error"], "operations": ["fsync"]}}
    first = {"restart": "kill", "writes": 10, "read_last": True}
    listed = [first, {"under": [failing]}, {"wait_s": 15}, {"writes": 30}]
    fields = {"system": STOPPING, "system_options": {"flaw": flaw}, "nodes": 1}
    outcome = played(spec_of(listed, **fields), tmp_path)
    assert outcome.results.verdict == verdict
    assert (len(planned(outcome, "kill")), len(moves_in(outcome.run))) == (kills, played_moves)


@pytest.mark.parametrize("seed", range(1, 5))
def test_the_leader_is_known_although_followers_forward_the_writes(seed, tmp_path):
    lagging = {"kind": "delay", "target": "leader", "options": {"delay_ms": [5]}}
    listed = [CUT, CUT, {"under": [lagging, {"kind": "leadership"}]}]
    outcome = played(spec_of(listed, seed=seed), tmp_path)
    (delay,), (transfer,) = planned(outcome, "delay"), planned(outcome, "leadership")
    assert delay.targets == (transfer.plan["from"],)


def test_removed_nodes_side_with_the_minority_and_a_majority_of_the_others_serves(tmp_path):
    listed = [{"under": [REMOVAL]}, {**CUT, "under": [REMOVAL], "writes": 3}]
    outcome = played(spec_of(listed, nodes=5, concurrency=10), tmp_path)
    assert outcome.results.verdict == "valid"
    (removal,), (partition,) = planned(outcome, "membership"), planned(outcome, "partition")
    assert len(removal.targets) == 2
    (side,) = {tuple(partition.plan["grudge"][node]) for node in removal.targets}
    assert len(side) == 2
    assert {each.invoke.node for each in main_operations(outcome)[-3:] if each.is_ok} <= {*side}
    assert "membership+partition" in covered(outcome).pairs


@pytest.mark.parametrize("settle", [False, True])
def test_a_killed_node_is_back_before_the_next_move_only_if_the_cluster_settles(settle, tmp_path):
    away = {"away": ["kill"], "pivot": "leader", "swap": False}
    outcome = played(spec_of([away, {"pivot": "leader", "settle": settle}, {}]), tmp_path)
    assert outcome.results.verdict == "valid"
    (node,) = planned(outcome, "kill")[0].targets
    zero = datetime.fromisoformat(outcome.results.as_dict()["started_at"])
    *_, rejoined = raftkv_roles({node: outcome.run.node_logs()[node]}, zero)
    assert (rejoined.time < main_operations(outcome)[-1].invoke.time) == settle


@pytest.mark.parametrize(
    ("bug", "kind", "episode"),
    [("vote-twice", "delay", "_two_candidates"), ("ignore-flush-error", "disk", "_failing_flush")],
)
def test_an_episode_shows_the_bug_that_it_is_meant_for(bug, kind, episode, tmp_path):
    dice = Dice([*ALL_FOUR, kind], random.Random(1), has_minority=True, has_files=False)
    draw = getattr(ConditionEpisodes(dice, [kind], ()), episode)
    spec = spec_of([move.given for _ in range(12) for move in draw()], no_invariants=True)
    assert played(spec, tmp_path).results.verdict == "valid"
    assert played(replace(spec, bug=bug), tmp_path).results.verdict == "invalid"


@pytest.mark.parametrize(("cut", "droppers"), [("complete", 3), ("one-way", 2), ("bridge", 2)])
def test_the_shapes_of_a_cut(cut, droppers, tmp_path):
    outcome = played(spec_of([{**CUT, "cut": cut, "write_away": True}]), tmp_path)
    assert outcome.results.verdict == "valid"
    grudge = planned(outcome, "partition")[0].plan["grudge"]
    assert len(grudge) == droppers
    is_mutual = all(node in grudge.get(peer, ()) for node in grudge for peer in grudge[node])
    assert is_mutual == (cut != "one-way")


@pytest.mark.parametrize("activity", ["recovery", "catch-up", "transfer", "compaction"])
def test_a_crash_interrupts_an_activity_of_a_store_that_tells_labrys_nothing(activity, tmp_path):
    crash = {**CUT, "pivot": "leader", "until_file": "any", "during": activity, "crash": "kill"}
    bulk = {**CUT, "pivot": "leader", "swap": False, "writes": 140}
    listed = {
        "recovery": [{**crash, "restart": "kill", "draw": draw} for draw in range(6)],
        "catch-up": [{**crash, "draw": draw} for draw in range(6)],
        "transfer": [bulk, crash, bulk, {**crash, "draw": 1}],
        "compaction": [bulk | crash],
    }
    # Only some of these moves meet their place, which would leave a regression test inconclusive.
    played_moves = [*[CUT] * 8, *listed[activity], {"writes": 4}]
    outcome = played(spec_of(played_moves, system=RAFT, regression=False), tmp_path)
    assert outcome.results.verdict == "valid"
    assert [*covered(outcome).activities] == [activity]


@pytest.mark.nightly_cases("disk|oom|membership")
@pytest.mark.parametrize(
    "others",
    [
        ["disk", "delay", "clock", "leadership"],
        ["membership", "corrupt", "restart"],
        ["reset", "loss", "flap", "bandwidth"],
        ["slow-cpu", "oom", "freeze", "restart-storm"],
    ],
    ids="+".join,
)
def test_a_correct_store_passes_under_conditions_and_its_moves_repeat(others, tmp_path):
    first = played(spec := spec_of(40, faults=[*ALL_FOUR, *others], time_limit=600), tmp_path)
    assert first.results.verdict == "valid"
    assert len(moves_in(first.run)) >= 40
    listed = played(replace(spec, moves=[each.move for each in moves_in(first.run)]), tmp_path)
    assert main_operations(listed) == main_operations(first)


def test_conditions_can_be_repeated_at_fixed_times(tmp_path):
    change = {"under": [SLOW, REMOVAL], "until_heard": 1}
    listed = [{"under": [{"kind": "leadership"}]}, change, {**CUT, "cut": "one-way"}]
    again = played(as_recorded(played(spec_of(listed), tmp_path).run, "sim"), tmp_path)
    kinds = again.results.checkers["coverage"].data["kinds"]
    assert {kind: counts["applied"] for kind, counts in kinds.items()} == dict.fromkeys(
        ["leadership", "disk", "membership", "partition"], 1
    )
    assert again.results.verdict != "error"


def test_shrinking_keeps_only_the_condition_that_the_bug_needs(tmp_path):
    slow = {"kind": "disk", "options": {"modes": ["slow"], "slow_ms": [100]}}
    held = {**CUT, "pivot": "leader", "under": [slow, {"kind": "clock"}]}
    listed = [held, {**CUT, "pivot": "recovered", "restart": "lose", "read_last": True}]
    found = played(spec_of(listed, bug="own-copy-at-once", no_invariants=True), tmp_path)
    assert found.results.verdict == "invalid"
    words = ("--runs-dir", str(tmp_path), "--tries", "1", "--jobs", "1", "--time", "600", "--json")
    shrunk = json.loads(labrys("shrink", str(found.run.path), *words).stdout)
    fields = read_spec(Path(shrunk["spec"]))
    spec = resolve(fields)
    assert "clock" not in spec.fault_kinds
    assert len(spec.moves) <= 2
    assert played(spec, tmp_path).results.verdict == "invalid"
    assert played(resolve(fields | {"bug": None}), tmp_path).results.verdict == "valid"

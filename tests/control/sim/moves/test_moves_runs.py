"""Whole runs with moves, on raftkv and on the Raft store of the yardstick."""

import json
import re
from pathlib import Path

import pytest
from msgspec.structs import replace
from tests import needs
from tests.control.sim.events.test_events import events_of, played
from tests.whole_runs import labrys

from labrys.checkers.op import OpType
from labrys.control.experiments.replay.replay import as_recorded, difference_between
from labrys.control.moves.asking import Asking
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.report.data.faults import fault_lives
from labrys.control.scenario.plans import moves_in
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.systems.registry import find_system, workloads_for

pytestmark = pytest.mark.integration

ROOT = Path(__file__).parents[4]
RAFT = str(ROOT / "benchmarks/yardstick/raft/system.py")
JOURNAL = str(ROOT / "tests/control/sim/maintenance/journal_system.py")
NOTES = str(ROOT / "tests/control/sim/events/notes_system.py")
HANGING = str(Path(__file__).with_name("hanging.py"))
ALL_FOUR = ["partition", "pause", "kill", "power"]
CUT = {"away": ["partition"]}


def spec_of(moves, **fields):
    if "system" in fields:
        needs.require("simulator")
    usual = {"env": "sim", "nodes": 3, "seed": 1, "workload": "append", "concurrency": 9}
    usual |= {"follow_leader": True, "time_limit": 300, "regression": isinstance(moves, list)}
    return resolve({**usual, "moves": moves, **fields})


def main_operations(outcome):
    history = outcome.run.read_history()
    return [each for each in history.operations if history.phases.of(each.call) == "main"]


@pytest.mark.nightly_cases("append|bank|lock|mixed|queue|read-write|rw-register|unique-ids")
@pytest.mark.parametrize(
    "workload",
    [
        name
        for name, workload in workloads_for("raftkv").items()
        if workload.needs <= find_system("raftkv").offers
    ],
)
def test_every_workload_plays_moves(workload, tmp_path):
    outcome = played(spec_of(24, workload=workload, faults=ALL_FOUR), tmp_path)
    assert outcome.results.verdict == "valid"
    assert len(moves_in(outcome.run)) == 24


@pytest.mark.parametrize("concurrency", [1, 9])
def test_no_process_returns_after_an_unknown_outcome_or_spans_two_nodes(concurrency, tmp_path):
    outcome = played(spec_of(20, faults=ALL_FOUR, concurrency=concurrency), tmp_path)
    retired, nodes = set(), {}
    for op in outcome.run.read_history().ops:
        if op.type is OpType.INVOKE:
            assert op.process not in retired
        elif op.is_client and op.type is OpType.INFO:
            retired.add(op.process)
    for operation in main_operations(outcome):
        invoke = operation.invoke
        assert nodes.setdefault(invoke.process, invoke.node) == invoke.node
    assert retired


def test_two_majorities_in_a_row_share_one_node(tmp_path):
    outcome = played(spec_of([{"away": ["pause"]}] * 4, nodes=5), tmp_path)
    away = [{*fault.targets} for fault in fault_lives(read_ledger(outcome.run.ledger), ())]
    assert len(away) == 4
    assert all(len(away[n]) == 2 and away[n].isdisjoint(away[n + 1]) for n in range(3))


def test_the_moves_as_played_are_the_same_run(tmp_path):
    spec = spec_of(20, system=RAFT, faults=ALL_FOUR, seed=6)
    first = played(spec, tmp_path)
    assert first.results.verdict == "valid"
    assert {"file", "step"} <= {at["event"] for at in events_of(first)}
    assert difference_between(first.run, played(spec, tmp_path).run) is None
    listed = played(replace(spec, moves=[each.move for each in moves_in(first.run)]), tmp_path)
    assert main_operations(listed) == main_operations(first)


def test_the_faults_of_moves_can_be_repeated_at_fixed_times(tmp_path):
    run = played(spec_of([CUT, {**CUT, "restart": "kill"}]), tmp_path).run
    again = played(as_recorded(run, "sim"), tmp_path)
    assert again.results.verdict == "valid"
    assert again.results.checkers["coverage"].data["kinds"]["partition"]["applied"] == 2


def test_a_leader_is_cut_off_before_its_peers_hear_that_it_was_elected(tmp_path):
    outcome = played(spec_of([{**CUT, "until_heard": 1}, CUT], system=RAFT), tmp_path)
    (at,) = events_of(outcome)
    _, second = fault_lives(read_ledger(outcome.run.ledger), ["n1", "n2", "n3"])
    assert second.targets == [at["node"]]
    assert second.plan.startswith("move 2")
    assert second.plan.endswith(f"when {at['node']} had heard 1 step")
    assert any("leader in term 2" in line for line in outcome.run.node_logs()[at["node"]])
    assert sum(each.is_ok for each in main_operations(outcome)) == 2, "the first move has no write"


@pytest.mark.parametrize(("flaw", "verdict"), [("ack-before-flush", "invalid"), (None, "valid")])
def test_what_the_pivot_loses_the_clients_lose(flaw, verdict, tmp_path):
    options = {"flaw": flaw} if flaw else {}
    spec = spec_of([CUT, {**CUT, "restart": "lose"}], system=RAFT, system_options=options)
    assert played(spec, tmp_path).results.verdict == verdict


@pytest.mark.parametrize(("mode", "verdict"), [("in-place", "invalid"), ("right", "valid")])
def test_a_single_server_with_a_promise_is_crashed_at_its_files(mode, verdict, tmp_path):
    options = {"mode": mode, "limit": 5}
    fields = {"system": JOURNAL, "system_options": options, "workload": "cells", "nodes": 1}
    outcome = played(spec_of(48, faults=["kill"], **fields), tmp_path)
    assert outcome.results.verdict == verdict


@pytest.mark.parametrize(("mode", "verdict"), [("flush-last", "invalid"), ("right", "valid")])
def test_a_crash_follows_an_answer_that_came_before_its_flush(mode, verdict, tmp_path):
    fields = {"system": NOTES, "system_options": {"mode": mode}, "workload": "read-write"}
    spec = spec_of([{"until_file": "unflushed", "crash": "lose"}], nodes=1, concurrency=1, **fields)
    assert played(spec, tmp_path).results.verdict == verdict


def test_clients_that_wait_for_the_election_are_not_refused(tmp_path):
    def refusals(wait_s):
        spec = spec_of([{**CUT, "restart": "kill", "wait_s": wait_s}] * 4)
        return sum(not each.is_ok for each in main_operations(played(spec, tmp_path)))

    assert refusals(wait_s=3) == 0 < refusals(wait_s=0)


def test_one_client_sends_a_whole_burst_and_soon_gives_up_each_write(tmp_path):
    spec = spec_of([{**CUT, "burst": 3, "hasty": True}], system=RAFT, concurrency=1)
    operations = main_operations(played(spec, tmp_path))
    burst = [each for each in operations if each.completion.type is OpType.INFO]
    assert len(burst) == 3
    assert all(each.completion.time - each.invoke.time < 1e9 for each in burst)


@pytest.mark.parametrize(("flaw", "verdict"), [("local-read", "invalid"), (None, "valid")])
def test_a_paused_leader_finds_a_read_when_it_wakes_up(flaw, verdict, tmp_path):
    fields = {"system": RAFT, "system_options": {"flaw": flaw} if flaw else {}}
    listed = [{"away": ["partition", "pause"], "read_last": True}, {"swap": False, **CUT}]
    spec = spec_of(listed, workload_options={"threads_per_key": 9}, **fields)
    assert played(spec, tmp_path).results.verdict == verdict


@pytest.mark.parametrize("kind", ["membership", "corrupt"])
def test_moves_continue_after_a_fault_that_leaves_a_node_unable_to_vote(kind, tmp_path):
    faults = {"partition": {}, kind: {"damages": ["lose-data"]} if kind == "corrupt" else {}}
    weakened = [{"also": kind, "draw": draw} for draw in range(3)]
    listed = [CUT] * 3 + [move for each in weakened for move in (each, CUT, CUT)]
    outcome = played(spec_of(listed, faults=faults), tmp_path)
    assert len(moves_in(outcome.run)) == len(listed)
    assert outcome.results.verdict == "valid"
    assert any(
        event.kind == kind and event.took_effect for event in read_ledger(outcome.run.ledger)
    )


def test_no_majority_has_to_serve_after_a_node_was_replaced(tmp_path):
    """With this seed, the damaged node serves in the first move but has no vote in the third."""
    cut = {**CUT, "hasty": True, "read_last": True}
    damage = {"pivot": "leader", "also": "corrupt", "read_first": True, "writes": 2, "draw": 551212}
    listed = [cut | damage, cut | {"pivot": "recovered", "draw": 445649}, cut, cut]
    settings = {"election-timeout-ms": 1000, "inflight-appends": 2}
    fields = {"workload": "mixed", "system_options": settings, "seed": 86}
    options = {"ops_per_key": 60, "threads_per_key": 9, "sessions": True}
    outcome = played(spec_of(listed, workload_options=options, **fields), tmp_path)
    assert len(moves_in(outcome.run)) == 4
    assert outcome.results.verdict == "valid"


def test_a_majority_that_stalls_is_healed_and_the_moves_go_on(tmp_path, monkeypatch):
    until_written = Asking.until_written

    def stalling(self, move, *args, **more):
        return move.writes != 7 and until_written(self, move, *args, **more)

    monkeypatch.setattr(Asking, "until_written", stalling)
    same = {**CUT, "swap": False}
    outcome = played(spec_of([same, same, same | {"writes": 7}, same]), tmp_path)
    assert len(moves_in(outcome.run)) == 4
    assert outcome.results.verdict == "valid"


def test_a_move_can_flip_bits(tmp_path):
    faults = {"corrupt": {"damages": ["flip"], "files": ["log"]}}
    outcome = played(spec_of([{"writes": 5}, {"also": "corrupt"}], faults=faults), tmp_path)
    assert any(event.took_effect for event in read_ledger(outcome.run.ledger))


def test_a_regression_test_that_could_not_play_all_moves_is_unknown(tmp_path):
    outcome = played(spec_of([CUT] * 9, time_limit=0.5), tmp_path)
    assert len(moves_in(outcome.run)) < 9
    assert outcome.results.verdict == "unknown"


@pytest.mark.parametrize("delay_s", [0, 0.3])
def test_hasty_clients_wait_longer_for_a_slow_server(delay_s, tmp_path):
    fields = {"system": HANGING, "system_options": {"delay-s": delay_s}, "op_timeout": 60}
    spec = spec_of([{"writes": 5, "hasty": True}], nodes=1, **fields)
    operations = main_operations(played(spec, tmp_path))
    given_up = [each for each in operations if not each.is_ok]
    assert len(operations) - len(given_up) == 6
    (waited_s,) = [(each.completion.time - each.invoke.time) / 1e9 for each in given_up]
    assert 40 * delay_s < waited_s < 60 * delay_s + 0.5


def test_a_client_without_a_timeout_is_given_up(tmp_path):
    fields = {"system": HANGING, "system_options": {"has-timeout": False}}
    outcome = played(spec_of([{"writes": 5}], nodes=1, **fields), tmp_path)
    errors = [each.completion.error[0] for each in main_operations(outcome) if not each.is_ok]
    assert errors == ["deadline"]
    assert outcome.results.verdict == "valid"


def test_a_finding_shrinks_to_a_few_moves_that_pass_once_it_is_fixed(tmp_path):
    spec = spec_of(12, bug="stale-read", no_invariants=True, faults=ALL_FOUR)
    found = played(spec, tmp_path)
    words = ("--runs-dir", str(tmp_path), "--tries", "1", "--jobs", "1", "--time", "600", "--json")
    shrunk = json.loads(labrys("shrink", str(found.run.path), *words).stdout)
    assert shrunk["before"]["faults"] > 3
    assert shrunk["after"]["faults"] <= 3
    assert shrunk["after"]["operations"] <= 10
    assert re.search(r"move 1, while n\d leads in term \d", "\n".join(shrunk["story"]))
    assert "move 1" in Path(shrunk["diagram"]).read_text()
    fields = read_spec(Path(shrunk["spec"]))
    assert played(resolve(fields), tmp_path).results.verdict == "invalid"
    assert played(resolve(fields | {"bug": None}), tmp_path).results.verdict == "valid"


def test_drawn_moves_get_extra_moves_until_every_fault_has_taken_effect(tmp_path):
    outcome = played(spec_of(1, faults=[*ALL_FOUR, "delay", "clock"]), tmp_path)
    assert outcome.results.verdict == "valid"
    assert len(moves_in(outcome.run)) > 1

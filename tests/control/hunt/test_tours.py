"""The seeds of a cluster on real nodes."""

import os
import shutil
import stat
from functools import partial
from itertools import pairwise

import pytest
from tests.control.hunt.test_commands import JOURNAL
from tests.control.hunt.test_move_seeds import held_kinds
from tests.control.hunt.test_small_seeds import MYDB
from tests.control.hunt.test_strategies import strategies
from tests.control.sim.moves.test_moves_runs import RAFT
from tests.whole_runs import labrys

from labrys.control.environments.scripts import search_path
from labrys.control.hunt.strategies.subject import NO_GATES
from labrys.control.hunt.swarm import vary
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.suite.every_workload import trial_of_any


def first_seeds(count, *more, first=1):
    fields = {"env": "docker", "seed": first}
    asked_for = frozenset({*fields, *more})
    trial = trial_of_any(fields, partial(vary, asked_for=asked_for))
    return [trial.spec_of(seed) for seed in range(first, first + count)]


@pytest.mark.parametrize("first", [1, 701])
@pytest.mark.parametrize("has_gates", [True, False])
def test_each_of_the_first_seeds_has_its_purpose(has_gates, first):
    drawn = first_seeds(8, *[NO_GATES] * (not has_gates), first=first)
    logs, races, retries, plain, disks, leases, members, damage = drawn
    assert (logs.workload, held_kinds(logs)) == ("append", set())
    assert races.workload == retries.workload == "mixed"
    assert [each.workload_options.get("sessions") for each in (races, retries)] == [None, True]
    assert held_kinds(disks) == {"disk"}
    assert held_kinds(leases) == {"leadership", "clock", "delay"}
    assert leases.workload_options["consistency"] == "lease"
    assert (held_kinds(members), members.nodes) == ({"membership"}, 5)
    assert held_kinds(damage) == {"corrupt"}
    assert (plain.moves, plain.pivots, "partition" in plain.fault_kinds) == (None, None, True)
    drawn.remove(plain)
    assert {(bool(each.moves), bool(each.pivots)) for each in drawn} == {(has_gates, not has_gates)}


def test_later_tours_have_the_other_kinds_patient_clients_and_no_long_timeouts():
    drawn = strategies(100, env="netns")
    tours = [spec for name, spec in drawn if name == "tours"]
    assert set().union(*map(held_kinds, tours)) >= {"reset", "loss", "flap"}
    assert any(spec.patient_timeout for spec in tours)
    assert {spec.system_options.get("election-timeout-ms") for spec in tours} == {None, 150}
    assert not any(spec.pivots for _, spec in drawn)


def test_commands_go_out_in_real_moves():
    (_, first), *_ = strategies(1, env="docker", system=str(JOURNAL), faults=["kill", "trim"])
    assert any(move.commands for move in Scenario(first).timing.moves)


def test_a_real_list_does_not_read_before_a_power_failure():
    fields = {"system": RAFT, "nodes": 3, "moves": 60, "faults": ["partition", "power"], "seed": 1}

    def reads(env):
        moves = Scenario(resolve(fields | {"env": env})).timing.moves
        return [move.read_last for move, following in pairwise(moves) if following.restart]

    assert any(reads("sim"))
    assert {*reads("netns")} == {False}


@pytest.mark.integration(needs="netns")
def test_without_nfqueue_a_hunt_says_so_and_uses_pivots(tmp_path, monkeypatch):
    real = shutil.which("iptables-restore", path=search_path())
    (fake := tmp_path / "iptables-restore").write_text(f"""#!/bin/sh
rules=$(cat)
case $rules in *NFQUEUE*) echo 'no such target: NFQUEUE' >&2; exit 2 ;; esac
echo "$rules" | {real} "$@"
""")
    fake.chmod(stat.S_IRWXU)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    words = ("--env=netns", "--faults=partition,kill", f"--runs-dir={tmp_path}", "--seed=1")
    hunted = labrys("hunt", *words, "--seeds=1")
    assert hunted.returncode in (0, 3), hunted.stdout + hunted.stderr
    assert "no moves, only pivots" in hunted.stdout
    assert "1 of 1 seeds run" in hunted.stdout
    refused = labrys("test", *words, "--moves=2", "--nodes=3")
    assert (refused.returncode, "nfnetlink_queue" in refused.stdout) == (4, True)


def test_a_store_without_sessions_gets_no_tour_for_retries():
    *_, (name, third) = strategies(3, env="netns", system=MYDB)
    assert (name, held_kinds(third)) == ("tours", {"disk"})


def test_a_tour_for_retries_interrupts_writes_again_and_again():
    moves = Scenario(first_seeds(3)[-1]).timing.moves
    assert sum(move.writes > 9 and bool(move.until_sent or move.until_heard) for move in moves) == 3

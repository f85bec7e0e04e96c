"""Whole simulated runs: every workload finds a seeded bug, by its own checker."""

from pathlib import Path
from typing import Any

import pytest

from labrys.checkers.verdict import Verdict
from labrys.control.experiments.replay.replay import as_recorded
from labrys.control.run.lifecycle import RunOutcome, run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.plans import faults_in
from labrys.control.scenario.resolve import resolve

pytestmark = pytest.mark.integration

SEEDS_MAX = 20


def run(folder: Path, workload: str, seed: int, **fields: Any) -> RunOutcome:
    spec = resolve(
        {
            "env": "sim", "nodes": 3, "time_limit": 6.0, "rate": 150.0, "fault_interval": 0.7,
            "faults": ["partition", "kill"], "workload": workload, "seed": seed, **fields,
        }
    )  # fmt: skip
    return run_test(spec, folder, RunOptions(draw=False))


def who_finds(outcome: RunOutcome) -> list[str]:
    found = outcome.results.as_dict()["checkers"].items()
    return [name for name, result in found if result["verdict"] == Verdict.INVALID.value]


def found(folder: Path, workload: str, first: int = 1, **fields: Any) -> RunOutcome:
    """Return the first run that is invalid, of so many seeds from `first` on.

    Any change of the node or of the simulation may shift what a seed brings about.
    """
    for seed in range(first, first + SEEDS_MAX):
        outcome = run(folder, workload, seed, **fields)
        if who_finds(outcome):
            return outcome
    raise AssertionError(f"{workload}: nothing is found with {fields}, in {SEEDS_MAX} seeds")


@pytest.mark.nightly_cases("^append|rw-register|unique-ids|^set")
@pytest.mark.parametrize(
    ("workload", "bug", "first", "checker"),
    [
        ("set", "unknown-as-failure", 1, "set-full"),
        ("append", "unknown-as-failure", 1, "linearizable"),
        ("counter", "unknown-as-failure", 1, "linearizable"),
        ("list-append", "txn-in-pieces", 1, "transactions"),
        ("rw-register", "txn-in-pieces", 1, "transactions"),
        ("bank", "txn-in-pieces", 1, "bank"),
        ("unique-ids", "answer-by-index", 14, "unique-ids"),
        ("queue", "cas-at-propose", 1, "total-queue"),
    ],
)
def test_a_workload_finds_a_bug(
    tmp_path: Path, workload: str, bug: str, first: int, checker: str
) -> None:
    # The invariants would see most of them first.
    outcome = found(tmp_path, workload, first, bug=bug, no_invariants=True)
    assert who_finds(outcome) == [checker]


def test_a_lock_is_worth_nothing_when_a_cas_is_none(tmp_path: Path) -> None:
    outcome = found(tmp_path, "lock", bug="cas-at-propose", faults=["pause"], no_invariants=True)
    assert who_finds(outcome) == ["set-full"]


PAUSES = {
    "faults": ["pause"], "fault_interval": 1.0, "fault_quiet": 0.5, "time_limit": 10.0,
    "rate": 100.0, "concurrency": 6,
}  # fmt: skip


def test_a_lock_loses_elements_under_pauses_unless_it_is_fenced(tmp_path: Path) -> None:
    outcome = found(tmp_path, "lock", 4, workload_options={"fencing": False}, **PAUSES)
    assert who_finds(outcome) == ["set-full"]
    assert not who_finds(run(tmp_path, "lock", outcome.results.seed, **PAUSES))


@pytest.mark.parametrize("workload", ["counter", "append"])
def test_sessions_that_execute_again_are_found(tmp_path: Path, workload: str) -> None:
    options = {"sessions": True}
    outcome = found(tmp_path, workload, workload_options=options, bug="execute-again")
    assert who_finds(outcome) == ["raft"]


@pytest.mark.parametrize("workload", ["list-append", "bank"])
def test_what_was_recorded_can_be_played_again(tmp_path: Path, workload: str) -> None:
    once = found(tmp_path, workload, bug="txn-in-pieces")
    spec = as_recorded(once.run, "sim")
    again = run_test(spec, tmp_path, RunOptions(draw=False))
    assert who_finds(again) == who_finds(once)


@pytest.mark.parametrize("workload", ["set", "counter", "read-write"])
def test_one_client_reads_every_node_until_stale_reads_have_converged(
    workload: str, tmp_path: Path
) -> None:
    options = {"level": "eventual", "consistency": "stale"}
    fields = {"faults": [], "concurrency": 1, "nodes": 3, "time_limit": 1}
    outcome = run(tmp_path, workload, 1, workload_options=options, **fields)
    assert outcome.results.verdict == "valid"
    history = outcome.run.read_history()
    final = [one for one in history if history.phase_of(one.call) == "final" and one.is_ok]
    keys = history.operations_by_key()
    assert {(one.key, one.invoke.node) for one in final} == {
        (key, node) for key in keys for node in ("n1", "n2", "n3")
    }


def test_a_remark_in_the_history_does_not_change_its_faults(tmp_path: Path) -> None:
    fields = {"faults": ["partition"], "time_limit": 2, "rate": 20}
    outcome = run(tmp_path, "set", 1, workload_options={"level": "eventual"}, **fields)
    assert any(op.f == "log" for op in outcome.run.read_history().ops)
    faults = faults_in(outcome.run)
    assert faults
    assert not any("done" in (fault.plan or {}) for fault in faults)

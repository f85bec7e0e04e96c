"""`--workload all`: what is run, with which options, and what is made of the verdicts."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from labrys.control.cli.main import main
from labrys.control.errors import UsageError
from labrys.control.spec.spec import Spec
from labrys.control.suite.every_workload import specs_of_all, trial_of_all, trial_of_any
from labrys.control.systems.builtin.raftkv import RaftKv
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.store import OPERATIONS

LABRYS = Path(sys.executable).with_name("labrys")
FITTING = [name for name, each in WORKLOADS.items() if each.needs <= RaftKv.offers]
SHORT = ("--env", "sim", "--nodes", "3", "--rate", "50", "--time-limit", "2", "--seed", "4")


def labrys(*words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([str(LABRYS), *words], capture_output=True, text=True, check=False)


def specs(said: list[str] | None = None, **fields: Any) -> dict[str, Spec]:
    found = specs_of_all(fields, (said if said is not None else []).append)
    return {spec.workload: spec for spec in found}


@pytest.mark.integration
def test_each_workload_has_a_line_and_a_run_of_its_own(tmp_path: Path) -> None:
    done = labrys("test", "--workload", "all", *SHORT, "--runs-dir", str(tmp_path))
    assert done.returncode == 0, done.stdout + done.stderr
    first, *left_out = done.stdout.splitlines()
    *lines, last = left_out[5:]
    assert first == f"labrys: seed 4  {len(FITTING)} workloads  sim"
    assert left_out[:5] == [
        "left out messages: raftkv does not support dequeue, enqueue",
        "left out log: raftkv does not support commit, poll, read, send",
        "left out watch: raftkv does not support watch",
        "left out compare: raftkv does not support sql",
        "left out bookings: raftkv does not support sql",
    ]
    assert [line.split()[:2] for line in lines] == [["valid", name] for name in FITTING]
    assert last == "labrys: seed 4  VALID  exit 0"
    assert {path.parent.parent.name for path in tmp_path.glob("*/*Z-4/results.json")} == {*FITTING}
    assert (tmp_path / "latest").exists()


@pytest.mark.integration
def test_one_invalid_run_is_the_exit_code_and_json_tells_each(tmp_path: Path) -> None:
    words = ("--workload", "all", "--bug", "early-ack", *SHORT, "--faults", "kill", "--json")
    done = labrys("test", *words, "--time-limit", "5", "--runs-dir", str(tmp_path))
    told = [json.loads(line) for line in done.stdout.splitlines()]
    assert [each["workload"] for each in told] == FITTING
    assert "invalid" in {each["verdict"] for each in told}
    assert done.returncode == 1


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--leave-cluster",), "--leave-cluster: not with --workload all"),
        (
            ("--name", "x"),
            "--workload all: cannot be used with --name: each run is named after its workload",
        ),
        (("--operations", "[]"), "--workload all: cannot be used with --operations"),
        (("--option", "colour=red"), "unknown option 'colour'"),
        (("--option", "values=big"), "values: unknown value 'big'"),
        (("--nodes", "4"), "--nodes 4"),
    ],
)
def test_what_does_not_go_with_all_is_a_usage_error(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], words: tuple[str, ...], message: str
) -> None:
    with pytest.raises(SystemExit) as ended:
        main(("test", "--workload", "all", "--runs-dir", str(tmp_path), *words))
    err = capsys.readouterr().err
    assert (ended.value.code, message in err) == (2, True), err


def test_an_option_is_for_the_workloads_that_have_it() -> None:
    found = specs(workload="all", workload_options={"sessions": True, "values": "small"})
    assert found["register"].workload_options == {"sessions": True, "values": "small"}
    assert found["bank"].workload_options == {"sessions": True}
    assert len({spec.seed for spec in found.values()}) == 1


def test_an_option_of_the_system_is_for_all_runs() -> None:
    found = specs(workload="all", workload_options={"snapshot-entries": 50})
    assert {spec.system_options["snapshot-entries"] for spec in found.values()} == {50}


def test_what_the_system_cannot_do_is_left_out_and_told(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(RaftKv, "offers", OPERATIONS - {"txn"})
    said: list[str] = []
    found = specs(said, workload="all")
    assert "bank" not in found
    assert "set" in found
    assert "left out bank: raftkv does not support txn" in said
    monkeypatch.setattr(RaftKv, "offers", frozenset({"get"}))
    with pytest.raises(UsageError, match="raftkv supports no built-in workload"):
        specs(workload="all")


def test_the_seeds_of_a_hunt_draw_every_workload() -> None:
    trial = trial_of_all({"workload": "all", "seed": 1, "env": "sim"}, None, lambda line: None)
    drawn = [trial.spec_of(seed) for seed in range(200)]
    assert {spec.workload for spec in drawn} == {*FITTING}
    assert {spec.name for spec in drawn} == {"all"}
    assert [spec.seed for spec in drawn] == list(range(200))


def drawn_by_any(**fields: Any) -> tuple[set[str], set[str | None]]:
    """Return workloads and names of what a hunt without a workload draws."""
    trial = trial_of_any({"seed": 1, "env": "sim", **fields}, lambda spec, seed: spec)
    drawn = [trial.spec_of(seed) for seed in range(200)]
    return {spec.workload for spec in drawn}, {spec.name for spec in drawn}


def test_a_hunt_without_a_workload_draws_those_that_heed_all_options() -> None:
    assert drawn_by_any() == ({*FITTING}, {"all"})
    assert drawn_by_any(name="night", bug="early-ack") == ({*FITTING}, {"night"})
    assert drawn_by_any(workload_options={"snapshot-entries": 50})[0] == {*FITTING}
    assert drawn_by_any(workload_options={"fencing": False}) == ({"lock"}, {"lock"})
    values = drawn_by_any(workload_options={"values": "small"})
    assert values == ({"register", "read-write"}, {"all"})
    read = {"at_s": 0.1, "worker": 0, "f": "read", "key": "k0"}
    assert drawn_by_any(operations=[read])[0] == {"register"}
    with pytest.raises(UsageError, match="has no option 'colour'"):
        drawn_by_any(workload_options={"colour": "red"})


@pytest.mark.integration
def test_a_hunt_over_all_workloads_says_so(tmp_path: Path) -> None:
    words = ("--workload", "all", *SHORT, "--seeds", "3", "--jobs", "1", "--no-swarm")
    done = labrys("hunt", *words, "--runs-dir", str(tmp_path))
    assert done.returncode == 0, done.stdout + done.stderr
    assert "seed 4  all workloads  3 seeds" in done.stdout.splitlines()[0]
    assert "3 of 3 seeds" in done.stdout

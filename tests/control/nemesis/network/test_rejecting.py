"""A partition that rejects gives the same errors in the simulator as on Linux."""

import json
from pathlib import Path

import pytest
from tests.whole_runs import labrys

pytestmark = pytest.mark.integration

KNOCKER = Path(__file__).with_name("knocker") / "knocker.py"
PLACES = [
    pytest.param(["--env", "sim"], id="sim", marks=pytest.mark.integration(needs="simulator")),
    pytest.param(
        ["--env", "sim", "--native"], id="native", marks=pytest.mark.integration(needs="native")
    ),
    *(
        pytest.param(["--env", env], id=env, marks=pytest.mark.integration(needs=env))
        for env in ("netns", "docker")
    ),
]
# n1 and n2 reject each other, n3 rejects n1, and n2 and n3 drop each other's packets.
PLANS = [
    {"shape": "halves", "grudge": {"n1": ["n2"], "n2": ["n1"], "n3": ["n1"]}, "rejects": True},
    {"shape": "halves", "grudge": {"n2": ["n3"], "n3": ["n2"]}},
]


def run(folder, *words):
    fixed = ("--system", str(KNOCKER), "--workload", "read-write", "--nodes", "3", "--rate", "10")
    done = labrys("test", *fixed, "--seed", "1", "--runs-dir", str(folder), *words)
    assert done.returncode == 0, done.stdout + done.stderr
    logs = {path.parent.name: path.read_text() for path in folder.glob("latest/nodes/*/log")}
    return {
        (node, peer)
        for node, log in logs.items()
        for peer in logs
        if f"{peer}: EHOSTUNREACH" in log
    }


@pytest.mark.parametrize("place", PLACES)
def test_only_a_rejected_connection_finds_no_route(tmp_path, place):
    faults = [{"at_s": 0.5, "hold_s": 3, "kind": "partition", "plan": plan} for plan in PLANS]
    (plan := tmp_path / "plan.json").write_text(json.dumps(faults))
    refused = run(tmp_path / "runs", *place, "--fault-plan", str(plan), "--time-limit", "4")
    assert refused == {("n1", "n2"), ("n2", "n1"), ("n1", "n3")}


@pytest.mark.parametrize("place", [PLACES[0], *PLACES[2:]])
def test_every_connection_is_rejected_and_not_only_the_first_few(tmp_path, place):
    plan = json.dumps([{"at_s": 0.5, "hold_s": 4, "kind": "partition", "plan": PLANS[0]}])
    run(tmp_path, *place, "--fault-plan", plan, "--time-limit", "5")
    log = (tmp_path / "latest/nodes/n1/log").read_text()
    ends = [line.split()[-1] for line in log.splitlines() if "n3:" in line]
    rejected = [number for number, end in enumerate(ends) if end == "EHOSTUNREACH"]
    assert len(rejected) > 6
    assert rejected == [*range(rejected[0], rejected[-1] + 1)]


@pytest.mark.integration(needs="simulator")
def test_the_usual_partitions_of_half_a_minute_include_one(tmp_path):
    assert run(tmp_path, "--env", "sim", "--faults", "partition", "--time-limit", "30")
    assert "no route to host" in labrys("history", str(tmp_path / "latest")).stdout

"""The challenges of Gossip Glomers: a right solution is valid, and a wrong one is convicted."""

import json
import sys
from pathlib import Path

import pytest
from tests.challenges.table import CASES, Case, run
from tests.whole_runs import labrys

pytestmark = pytest.mark.integration(needs="simulator")

SIMULATED = ("--env", "sim", "--seed", "1")
SHORT = {
    "3c-right": "--time-limit 6 --nemesis-interval 1",
    "5b-blind": "--time-limit 0.3 --latency 2",
    "6a-unlocked": "--time-limit 0.5 --latency 0.5 --concurrency 6 --key-count 2",
}


@pytest.mark.parametrize("case", [case for case in CASES if str(case) in SHORT], ids=str)
def test_a_short_run(case: Case, tmp_path: Path) -> None:
    ended = run(case, tmp_path, [*SIMULATED, *SHORT[str(case)].split()])
    assert ended.fits(case), ended


@pytest.mark.nightly
@pytest.mark.timeout(600)
@pytest.mark.parametrize("case", CASES, ids=str)
def test_the_real_command_line(case: Case, tmp_path: Path) -> None:
    ended = run(case, tmp_path, SIMULATED)
    assert ended.fits(case), ended


def test_a_node_gets_the_topology_after_each_start(tmp_path: Path) -> None:
    test = (
        "maelstrom test -w broadcast --node-count 2 --topology line --time-limit 3 --log-net-recv"
    )
    test += f" --nemesis kill:all --nemesis-interval 1 --runs-dir {tmp_path} --to-the-end"
    program = (sys.executable, "--", "-S", str(Path(__file__).with_name("broadcast.py")))
    said = labrys(*test.split(), *SIMULATED, "--bin", *program).stdout
    got = [json.loads(line[9:]) for line in said.splitlines() if line.startswith("received {")]
    bodies = [
        message["body"] for message in got if (message["src"], message["dest"]) == ("c0", "n1")
    ]
    assert [body["type"] for body in bodies[:4]] == ["init", "topology"] * 2
    assert bodies[3]["topology"] == {"n0": ["n1"], "n1": ["n0"]}

"""A cluster's maintenance commands go out among the writes, and so meet the other faults."""

import json
from pathlib import Path

import pytest
import yaml
from tests.whole_runs import labrys

from labrys.control.errors import UsageError
from labrys.control.hunt.swarm import vary
from labrys.control.scenario.resolve import resolve

JOURNAL = Path(__file__).parent / "operated" / "journal.py"
CUT_OFF = "{partition: {shapes: [minority], hold_s: 2, interval_s: 2}, trim: {every_writes: 5}}"


def commands_of(spec):
    faults = spec.faults if isinstance(spec.faults, dict) else {}
    return [kind for kind, options in faults.items() if (options or {}).get("every_writes")]


def seeds_of(system, count=20, **given):
    spec = resolve({"system": str(system), "env": "sim", "seed": 1, **given})
    return [vary(spec, seed, given) for seed in range(1, count + 1)]


def with_fault(folder, source):
    path = folder / "journal.py"
    text = JOURNAL.read_text().replace('    survives_faults = ("partition", ', "    # ")
    path.write_text(f"{text}\n\n{source}")
    return path


def run(folder, flaw, *words, command="test"):
    system = ("--system", str(JOURNAL), "--system-option", f"flaw={flaw}")
    return labrys(command, *system, "--seed", "1", "--runs-dir", str(folder), *words)


@pytest.mark.usefixtures("assumed_kernel")
@pytest.mark.parametrize("env", ["sim", "netns"])
def test_most_seeds_have_the_command_and_some_do_not(env):
    assert 10 < sum(commands_of(seed) == ["trim"] for seed in seeds_of(JOURNAL, env=env)) < 20


@pytest.mark.usefixtures("assumed_kernel")
@pytest.mark.parametrize(
    "body",
    [
        "def apply(self, node): self.system.run(node, 'true')",
        "def apply(self, node): self.system.kill(node)",
        "def apply(self, node): pass\n    def undo(self, node): pass",
    ],
    ids=["a hunt may not run it", "it stops a node", "it has an undo"],
)
def test_other_faults_are_not_sent_as_commands(tmp_path, body):
    system = with_fault(tmp_path, f"class Other(Fault):\n    {body}\n")
    assert {kind for seed in seeds_of(system) for kind in commands_of(seed)} == {"trim"}


@pytest.mark.usefixtures("assumed_kernel")
@pytest.mark.parametrize(("env", "is_sent"), [("docker", False), ("netns", True)])
def test_an_unlisted_command_is_sent_only_where_it_gets_the_private_view(tmp_path, env, is_sent):
    seeds = seeds_of(with_fault(tmp_path, ""), env=env)
    assert any("trim" in seed.fault_kinds for seed in seeds) is is_sent


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"faults": {"trim": {"every_writes": 0}}}, "at least 1"),
        ({"faults": {"trim": {"every_writes": 5, "hold_s": 1}}}, "remove interval_s, hold_s"),
        ({"faults": {"kill": {"every_writes": 5}}}, "every_writes"),
        ({"moves": [{"commands": ["delay"]}]}, "not a fault of the system's own"),
        ({"moves": [{"commands_first": True}]}, "no effect without a command"),
    ],
)
def test_contradictions_are_refused(given, message):
    with pytest.raises(UsageError, match=message):
        resolve({"system": str(JOURNAL), "env": "sim", **given})


@pytest.mark.integration(needs="simulator")
def test_hunt_finds_a_trim_during_a_partition_and_its_test_keeps_the_trim(tmp_path):
    done = run(
        tmp_path,
        "trims",
        "--seeds",
        "6",
        "--nodes",
        "3",
        "--findings",
        "1",
        "--jobs",
        "1",
        command="hunt",
    )
    assert done.returncode == 1, done.stdout + done.stderr
    (path,) = tmp_path.glob("*/2*/regression.yaml")
    assert "trim" in str(
        {key: yaml.safe_load(path.read_text()).get(key) for key in ("moves", "fault_plan")}
    )


@pytest.mark.integration(needs="simulator")
def test_correct_store_passes_although_commands_fail_and_the_summary_counts_them(tmp_path):
    done = run(tmp_path, "none", "--seeds", "2", "--jobs", "1", command="hunt")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "trim met " in done.stdout
    assert "swarm_options" in done.stdout


@pytest.mark.parametrize(
    "env",
    [
        pytest.param("sim", marks=pytest.mark.integration(needs="simulator")),
        pytest.param("netns", marks=pytest.mark.integration(needs="netns")),
    ],
)
@pytest.mark.parametrize(("flaw", "code"), [("trims", 1), ("none", 0)])
def test_commands_go_on_while_a_node_is_cut_off(tmp_path, env, flaw, code):
    words = ("--env", env, "--nodes", "3", "--workload", "append", "--faults", CUT_OFF)
    done = run(tmp_path, flaw, *words, "--rate", "30", "--time-limit", "10")
    assert done.returncode == code, done.stdout + done.stderr


@pytest.mark.integration(needs="simulator")
def test_shrinking_keeps_only_the_commands_that_matter(tmp_path):
    words = ("--env", "sim", "--nodes", "3", "--workload", "append", "--faults", CUT_OFF)
    assert run(tmp_path, "trims", *words, "--rate", "10", "--time-limit", "10").returncode == 1
    done = labrys("shrink", str(tmp_path / "latest"), "--runs-dir", str(tmp_path), "--time", "200")
    assert done.returncode in (0, 1), done.stdout + done.stderr
    ledger = map(json.loads, (tmp_path / "latest" / "faults.jsonl").read_text().splitlines())
    assert sorted(e["kind"] for e in ledger if e["stage"] == "planned") == ["partition", "trim"]

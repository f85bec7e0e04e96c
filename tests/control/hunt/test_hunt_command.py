"""`labrys hunt`: many seeds, the findings kept, everything else only counted."""

import json
import os
import re
import subprocess
import sys
from contextlib import nullcontext
from pathlib import Path

import pytest
import yaml

from labrys.checkers.fault_kinds import ALL
from labrys.checkers.verdict import Verdict
from labrys.control.environments.backends import SIM_RAFTKV
from labrys.control.experiments.unfinished import unfinished_runs
from labrys.control.hunt import command
from labrys.control.hunt.tally import Tally
from labrys.control.hunt.trial import Hunted, Trial
from labrys.control.scenario.resolve import resolve
from labrys.control.store import new_run
from labrys.node.probes import Probe

pytestmark = pytest.mark.integration

LABRYS = Path(sys.executable).with_name("labrys")
SHORT = ("--nodes", "3", "--rate", "50", "--time-limit", "3", "--no-swarm")


def hunt(runs_dir: Path, *words: str) -> "subprocess.CompletedProcess[str]":
    return bare_hunt(runs_dir, *SHORT, *words)


def bare_hunt(runs_dir: Path, *words: str) -> "subprocess.CompletedProcess[str]":
    argv = [str(LABRYS), "hunt", "--runs-dir", str(runs_dir), *words]
    return subprocess.run(argv, capture_output=True, text=True, check=False)


def runs(runs_dir: Path) -> list[str]:
    return sorted(path.parent.name.rpartition("-")[2] for path in runs_dir.glob("*/*Z-*/test.yaml"))


def test_valid_seeds_leave_nothing_behind(tmp_path: Path) -> None:
    done = hunt(tmp_path, "--seeds", "4", "--seed", "1")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "4 of 4 seeds" in done.stdout
    assert done.stdout.endswith("labrys: hunt VALID  exit 0\n")
    assert not runs(tmp_path)
    assert not (tmp_path / "latest").is_symlink()


def test_a_hunt_for_a_night_ends_in_time(tmp_path: Path) -> None:
    done = hunt(tmp_path, "--time-budget", "2s", "--jobs", "1", "--json")
    *lines, last = [json.loads(line) for line in done.stdout.splitlines()]
    assert last["seeds"] is None, "as many as there is time for"
    assert last["done"] == len(lines) < 100
    # The budget also ends a running seed, which on a busy machine may be the first.
    assert done.returncode == (0 if lines else 3), done.stdout + done.stderr


def test_a_time_budget_that_is_not_used_up_leaves_the_hunt_valid(tmp_path: Path) -> None:
    done = hunt(tmp_path, "--time-budget", "1h", "--seeds", "1", "--jobs", "1", "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    assert json.loads(done.stdout.splitlines()[-1])["done"] == 1


def test_the_first_finding_ends_it_and_can_be_run_again(tmp_path: Path) -> None:
    done = hunt(
        tmp_path,
        "--bug",
        "lose-tail",
        "--faults",
        "kill",
        "--seeds",
        "50",
        "--seed",
        "1",
        "--fault-interval",
        "0.5",
    )
    assert done.returncode == 1, done.stdout + done.stderr
    (found,) = runs(tmp_path)
    assert f"seed {found}  INVALID  raft: Broken Raft invariant (" in done.stdout
    assert done.stdout.count("Broken Raft invariant") == 1, "the groups do not repeat it"
    test = "--env sim --nodes 3 --bug lose-tail --faults kill --fault-interval 0.5 --time-limit 3"
    assert f"  re-run     labrys replay {(tmp_path / 'latest').resolve()}\n" in done.stdout
    results = json.loads((tmp_path / "latest/results.json").read_text())
    assert f"labrys test {test} --rate 50 --seed {found}" in results["rerun"]
    assert (results["verdict"], results["seed"]) == ("invalid", int(found))
    assert (tmp_path / "latest/report.html").exists()
    shown = subprocess.run(
        [str(LABRYS), "check", "latest", "--runs-dir", str(tmp_path)],
        capture_output=True,
        text=True,
    )
    assert shown.returncode == 1, shown.stdout + shown.stderr


def test_a_seed_that_is_ended_while_it_writes_its_first_files_leaves_no_run(tmp_path, monkeypatch):
    monkeypatch.setattr(new_run, "write_tested", lambda path, spec: sys.exit())
    with pytest.raises(SystemExit), unfinished_runs("hunt") as begun:
        Trial(resolve({"env": "sim"})).run(tmp_path, 1, begun)
    assert not runs(tmp_path)


def test_all_seeds_with_a_line_for_each(tmp_path: Path) -> None:
    words = ("--bug", "early-ack", "--seeds", "3", "--seed", "7", "--findings", "0", "--json")
    done = hunt(tmp_path, *words, "--jobs", "1")
    assert done.returncode == 1
    *lines, last = [json.loads(line) for line in done.stdout.splitlines()]
    assert [(line["seed"], line["verdict"]) for line in lines] == [
        (7, "invalid"), (8, "invalid"), (9, "invalid"),
    ]  # fmt: skip
    kept = {each["path"] for each in (*lines, last["first_run"])}
    assert ({*map(str, tmp_path.glob("*/*Z-*"))}, len(kept)) == (kept, 4)
    assert (last["hunt"], last["exit"], last["done"]) == ("invalid", 1, 3)
    assert last["verdicts"] == {"invalid": 3}
    labels = {probe.label for probe in Probe}
    assert {*last["probes"], *last["never_reached"]} == labels
    for label, reached in last["probes"].items():
        by_seed = [line["probes"].get(label, 0) for line in lines]
        assert reached == {"seeds": sum(map(bool, by_seed)), "count": sum(by_seed)}


def test_a_bug_alone_is_a_swarm_whose_finding_tells_all_that_was_drawn(tmp_path: Path) -> None:
    done = bare_hunt(tmp_path, "--bug", "lose-tail", "--seeds", "50", "--seed", "1", "--rate", "50")
    assert done.returncode == 1, done.stdout + done.stderr
    first = done.stdout.splitlines()[0]
    assert first == "labrys: seed 1  all workloads  bug lose-tail  50 seeds, swarm  sim"
    rerun = json.loads((tmp_path / "latest/results.json").read_text())["rerun"]
    for drawn in ("--faults", "--fault-interval", "--faults-at-once", "--time-limit"):
        assert drawn in rerun
    assert "--rate 50" in rerun
    spec = yaml.safe_load((tmp_path / "latest/test.yaml").read_text())
    assert spec["faults"]
    assert 10 <= spec["time_limit"] <= 40


def test_what_a_spec_file_says_does_not_vary_unless_asked(tmp_path: Path) -> None:
    path = tmp_path / "spec.yaml"
    path.write_text("nodes: 3\nrate: 50\ntime_limit: 3\nbug: early-ack\n")
    for words, varies in (((), False), (("--swarm",), True)):
        # The first run is the first finding.
        done = bare_hunt(tmp_path, str(path), "--findings", "2", "--seed", "1", *words)
        assert done.returncode == 1, done.stdout + done.stderr
        spec = yaml.safe_load((tmp_path / "latest/test.yaml").read_text())
        assert (spec["nodes"], spec["time_limit"]) == (3, 3)
        assert bool(spec["faults"]) == varies


def test_all_kinds_of_faults_can_be_hunted_with(tmp_path: Path) -> None:
    done = hunt(tmp_path, "--faults", "all", "--seeds", "1", "--seed", "1")
    assert done.returncode in (0, 3), done.stdout + done.stderr
    assert "without" not in done.stdout
    assert ",".join(kind for kind in ALL if kind not in SIM_RAFTKV.refused_faults) in done.stdout


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (("--env", "netns", "--cluster", "tcp://127.0.0.1:1"), "its workers only simulate"),
        (("--env", "docker", "--jobs", "2"), "in docker a hunt runs one seed at a time"),
        (("--seeds", "0"), "0 is not in the range"),
        (("--faults", "kil"), "did you mean 'kill'"),
    ],
)
def test_what_cannot_be_hunted_is_refused(
    tmp_path: Path, words: tuple[str, ...], told: str
) -> None:
    done = hunt(tmp_path, *words)
    assert (done.returncode, told in done.stderr) == (2, True), done.stderr


def test_what_was_reached_and_what_was_not_is_told_at_the_end(tmp_path: Path) -> None:
    words = ("--faults", "partition", "--fault-interval", "0.5", "--seeds", "2", "--seed", "1")
    done = hunt(tmp_path, *words)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"^  vote-refused-live-leader +2 of 2 seeds, \d+ times$", done.stdout, re.M)
    (never,) = re.findall(r"^never reached: (.*)$", done.stdout, re.M)
    assert "torn-tail" in never.split(", ")


def test_probes_are_counted_by_seed_and_those_of_most_seeds_come_first() -> None:
    tally = Tally(2)
    tally.add(Hunted(0, Verdict.VALID, 1.0, probes={"late-vote": 9}))
    tally.add(Hunted(1, Verdict.VALID, 1.0, probes={"torn-tail": 2, "late-vote": 1}))
    *reached, never = tally.probe_lines()
    assert [line.split(None, 1) for line in reached] == [
        ["late-vote", "2 of 2 seeds, 10 times"], ["torn-tail", "1 of 2 seeds, 2 times"],
    ]  # fmt: skip
    assert never.startswith("never reached: vote-refused-old-log, ")
    assert len(tally.never_reached) == len(Probe) - 2


def test_most_frequent_reason_for_unknown_is_told_once() -> None:
    tally = Tally(4)
    tally.add(Hunted(0, Verdict.VALID, 1.0))
    assert not list(tally.unknown_lines())
    tally.add(Hunted(1, Verdict.UNKNOWN, 1.0, "coverage: inconclusive: kill never took effect"))
    tally.add(Hunted(2, Verdict.UNKNOWN, 1.0, "failed at op 2 with TypeError; stats: vacuous"))
    tally.add(Hunted(3, Verdict.UNKNOWN, 1.0, "failed at op 17 with TypeError"))
    assert list(tally.unknown_lines()) == [
        "most frequent reason for unknown (2 of 3): seed 2: failed at op 2 with TypeError"
    ]


def test_a_hunt_says_how_to_run_an_unknown_seed_whose_directory_it_removes(tmp_path: Path) -> None:
    fields = {"env": "sim", "nodes": 1, "seed": 7, "rate": 1, "time_limit": 0.1, "concurrency": 1}
    tally = Tally(1)
    tally.add(Trial(resolve(fields)).run(tmp_path, 7))
    _, rerun = tally.unknown_lines()
    assert rerun.startswith("  re-run     labrys test --env sim --nodes 1 ")
    assert "--seed 7" in rerun


def test_what_the_simulation_lacks_is_told_by_the_first_seed_that_meets_it(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    seeds = [Hunted(seed, Verdict.VALID, 1.0, notes=("no io_uring",)) for seed in (4, 5)]
    monkeypatch.setattr(command, "_pool", lambda *_: nullcontext(lambda numbers: seeds))
    trial = Trial(resolve({"env": "sim", "seed": 4}))
    limits = {"seeds": 2, "jobs": 1, "cluster": None, "findings_max": 0}
    command.hunt_and_print(trial, tmp_path, as_json=False, **limits)
    assert [line for line in capsys.readouterr().out.splitlines() if "io_uring" in line] == [
        "simulation: no io_uring (first in seed 4)",
        "simulation: no io_uring (2 of 2 seeds)",
    ]


def test_the_line_counts_verdicts_and_simulated_time() -> None:
    assert Tally(3).verdict is Verdict.UNKNOWN
    tally = Tally(3)
    tally.add(Hunted(0, Verdict.UNKNOWN, 0.0, "coverage: vacuous"))
    assert tally.verdict is Verdict.UNKNOWN
    tally.add(Hunted(1, Verdict.VALID, 1800.0))
    assert {tally.verdict} == {Verdict.VALID}
    tally.add(Hunted(2, Verdict.INVALID, 1800.0, "raft: broken", "runs/x"))
    assert {tally.verdict} == {Verdict.INVALID}
    assert [finding.seed for finding in tally.findings] == [2]
    assert tally.line().startswith("3 of 3 seeds run in ")
    assert "(3600 s simulated)" in tally.line()
    assert tally.line().endswith("; 1 valid, 1 invalid, 1 unknown")


def test_a_hunt_leaves_what_another_command_made_meanwhile(tmp_path: Path) -> None:
    same = (*SHORT[:-1], "--name", "same", "--seed", "1", "--runs-dir", str(tmp_path))
    left = tmp_path / "labrys-shrink-x.tmp"
    left.mkdir()
    with subprocess.Popen(
        [LABRYS, "hunt", *same, "--no-swarm", "--seeds", "10000", "--jobs", "2", "--json"],
        stdout=subprocess.PIPE,
        env={**os.environ, "TMPDIR": str(tmp_path)},
    ) as hunting:
        try:
            hunting.stdout.readline()
            subprocess.run([LABRYS, "test", *same, "--env", "sim"], check=True)
        finally:
            hunting.terminate()
            hunting.communicate()
    assert [*tmp_path.glob("same/*Z-*")] == [(tmp_path / "latest").resolve()]
    assert [*tmp_path.glob("labrys-*")] == [left]

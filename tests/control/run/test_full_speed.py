"""Whole runs at `--rate max`, and what a run says about its load."""

import json

import pytest
from tests.whole_runs import WholeRun, labrys

from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve

pytestmark = pytest.mark.integration


def load_of(folder, flags):
    run = WholeRun(folder, "--seed", "1", *flags.split())
    out = run.end()
    assert run.process.returncode == 0, out
    return run, out, run.results()["load"]


def test_a_run_says_whether_the_store_kept_it_from_its_rate(tmp_path):
    one_client = "--env sim --nodes 3 --concurrency 1 --time-limit"
    _, out, load = load_of(tmp_path, f"{one_client} 3 --rate 20")
    assert load["waited_for"] is None
    assert load["reached_per_s"] == pytest.approx(20, rel=0.25)
    assert "waited for" not in out
    run, out, load = load_of(tmp_path, f"{one_client} 1 --rate 9000")
    assert (load["asked_per_s"], load["waited_for"]) == (9000, "store")
    line = f"{load['reached_per_s']:.0f} ops/s at --rate 9000; the clients waited for the store\n"
    assert line in out
    assert line in labrys("show", str(run.directory)).stdout


@pytest.mark.parametrize("timing", ["--time-limit 1", "--faults pause --fault-rounds 1"])
def test_flat_out_a_client_never_rests(tmp_path, timing):
    run, out, load = load_of(tmp_path, f"--env sim --nodes 3 --concurrency 1 --rate max {timing}")
    assert " --rate max " in out
    assert load["asked_per_s"] == "max"
    ops = map(json.loads, (run.directory / "history.jsonl").read_text().splitlines())
    times = [op["time"] for op in ops if op["process"] != "nemesis"][:21]
    assert max(begun - ended for ended, begun in zip(times[1::2], times[2::2], strict=True)) < 1000


def test_a_rate_is_a_number_or_max():
    done = labrys("test", "--rate", "fast")
    assert done.returncode == 2
    assert "--rate fast: must be max, or a number above 0" in done.stderr


@pytest.mark.parametrize(("bug", "verdict"), [(None, "valid"), ("cas-at-propose", "invalid")])
def test_old_queues_are_emptied_at_once(tmp_path, bug, verdict):
    fields = {"env": "sim", "nodes": 3, "seed": 1, "workload": "queue", "faults": [], "bug": bug}
    fields |= {
        "rate": 2_000,
        "time_limit": 0.4,
        "no_invariants": True,
        "workload_options": {"ops_per_key": 12},
    }
    outcome = run_test(resolve(fields), tmp_path, RunOptions())
    assert outcome.results.checkers["total-queue"].verdict == verdict
    drains = [one for one in outcome.run.read_history() if one.f == "drain"]
    assert all(one.is_ok for one in drains)
    assert max(len(one.value) for one in drains) > 1

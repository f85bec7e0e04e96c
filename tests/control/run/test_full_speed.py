"""Whole runs at `--rate max`, and what a run says about its load."""

import json

import pytest
from tests.whole_runs import WholeRun, labrys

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

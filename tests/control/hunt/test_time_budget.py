"""`--time-budget` ends running seeds, and a terminal shows progress while they run."""

import json
import os
import pty
import subprocess
import time
from pathlib import Path

import pytest
from tests.control.hunt.dask_cluster import dask_cluster
from tests.whole_runs import LABRYS, labrys

from labrys.control.cli.main import main
from labrys.control.experiments import workers
from labrys.control.hunt import trial
from labrys.control.hunt.workers.watch import HuntStop

pytestmark = pytest.mark.integration

ENDLESS = ("--no-swarm", "--nodes", "1", "--rate", "20", "--time-limit", "80000", "--seed", "1")


@pytest.mark.parametrize(
    "env", ["sim", pytest.param("netns", marks=pytest.mark.integration(needs="netns"))]
)
def test_a_seed_that_outlasts_the_time_is_ended_and_leaves_nothing(tmp_path, env):
    words = ("--env", env, "--time-budget", "1s", "--jobs", "1", "--runs-dir", str(tmp_path))
    done = labrys("hunt", *ENDLESS, *words)
    assert done.returncode == 3, done.stdout + done.stderr
    assert "no seed was finished within 1 s; raise --time-budget\n" in done.stdout
    assert not list(tmp_path.glob("*/*"))


def test_a_finding_that_was_made_in_time_is_kept(tmp_path, monkeypatch, capsys):
    found = tmp_path / "found"

    def hang(*_):
        found.touch()
        time.sleep(60)

    monkeypatch.setattr(trial, "with_narrow_names", hang)
    monkeypatch.setattr(workers, "STOPPED_WITHIN_S", 0)
    monkeypatch.setattr(HuntStop, "is_out_of_time", property(lambda _: found.exists()))
    words = ("--bug", "ack-before-disk", "--nodes", "3", "--json", "--runs-dir", str(tmp_path))
    with pytest.raises(SystemExit) as ended:
        main(["hunt", *ENDLESS, *words, "--time-budget", "1h", "--jobs", "1"])
    finding, last = map(json.loads, capsys.readouterr().out.splitlines())
    assert (ended.value.code, last["hunt"]) == (1, "invalid")
    assert Path(finding["path"], "report.html").exists()


@pytest.mark.nightly
def test_the_workers_of_a_cluster_end_their_seeds_too(tmp_path):
    with dask_cluster(tmp_path / "dask") as cluster:
        cluster.add_worker()
        hunt = ("hunt", *ENDLESS, "--cluster", cluster.address, "--runs-dir", str(tmp_path))
        assert labrys(*hunt, "--time-budget", "7s").returncode == 3
        done = labrys(*hunt, "--time-limit", "1", "--seeds", "1", "--time-budget", "1m")
    assert "1 of 1 seeds" in done.stdout, "the only worker is free again"


def test_a_terminal_shows_progress_during_the_first_seed(tmp_path):
    ours, theirs = pty.openpty()
    argv = [LABRYS, "hunt", *ENDLESS, "--jobs", "1", "--runs-dir", str(tmp_path)]
    with subprocess.Popen(argv, stdout=theirs, stderr=theirs) as hunt:
        os.close(theirs)
        try:
            shown = b""
            while shown.count(b"0 of 100 seeds run in ") < 2:
                shown += os.read(ours, 1000)
        finally:
            hunt.terminate()
    os.close(ours)
    assert hunt.returncode == 130

"""A hunt ends with a cause and a regression test, and a stopped hunt reports what it had tried."""

import json
import math
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
from tests.control.experiments.causes import test_causes
from tests.control.experiments.causes.test_causes import IN_TURN, NAME, PAUSE, TEST, calls
from tests.control.hunt.dask_cluster import dask_cluster
from tests.whole_runs import labrys

from labrys.control.cli.main import main
from labrys.control.experiments import workers
from labrys.control.experiments.causes import cause_search
from labrys.control.experiments.shrinking import regression as _regression
from labrys.control.hunt.workers.watch import HuntStop
from labrys.control.run import lifecycle
from labrys.control.run.deployment.deployment import Deployment

pytestmark = pytest.mark.integration(needs="native")

KILL = {**PAUSE, "kind": "kill"}
IN_SIMULATOR = "In the simulator, one request at a time is enough."


@pytest.fixture
def hunt(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for name in ("notes.py", "notes_service.py"):
        shutil.copy(Path(test_causes.__file__).with_name(name), name)

    def call(mode, *words, **fields):
        steps = {"operations": IN_TURN, "fault_plan": [KILL], "system_options": {"mode": mode}}
        Path("test.yaml").write_text(json.dumps(TEST | steps | fields))
        with pytest.raises(SystemExit) as ended:
            main(["hunt", "test.yaml", *(words or ["--jobs=1"])])
        return ended.value.code, capsys.readouterr().out

    return call


def after(label, out):
    return re.search(rf"^ *{label} +(.*)", out, re.M)[1]


def test_the_kept_test_is_small_fails_and_is_where_shrinking_begins(hunt):
    many = calls(*((n / 100, "add", "k0") for n in range(1, 25)))
    code, out = hunt("forgets", operations=many, fault_plan=[KILL, {**PAUSE, "at_s": 1.5}])
    assert (code, "a kill of n1" in after("cause", out)) == (1, True)
    run = shlex.split(after("re-run", out))[-1]
    subprocess.run(after("keep it", out), shell=True, check=True)
    (kept,) = Path("regressions").iterdir()
    assert " s  kill: n1" in kept.read_text()
    assert kept.read_text().count("f: add") <= 10
    assert labrys("test", str(kept)).returncode == 1
    shrunk = labrys("shrink", run, "--time", "0.001", "--jobs", "1").stdout
    assert after("before", shrunk).startswith(re.search("smallest: seed 1, (.*)", out)[1])
    assert after("after", shrunk).partition(";")[0] == after("test", out).partition(";")[0]
    assert after("keep it", shrunk).endswith(f"{kept.stem}-2.yaml")


def test_the_experiments_share_the_snapshot_and_only_the_test_sets_up_again(hunt, monkeypatch):
    def counting(deployment, scenario, *args):
        with Path("set-ups").open("a") as file:
            file.write("" if scenario.spec.stall_every else "x")  # A burst has its own schedule.
        create(deployment, scenario, *args)

    create = Deployment.__init__
    monkeypatch.setattr(Deployment, "__init__", counting)
    _, out = hunt("forgets", "--json", "--jobs=2", "--seeds=1", native=True)
    found, last = map(json.loads, out.splitlines())
    assert (found["is_repeatable"], found["difference"], last["findings"]) == (True, None, [found])
    assert Path(found["test"]["path"]).exists()
    assert Path("set-ups").read_text() == "xx"


def test_a_test_that_passes_from_a_new_set_up_is_not_handed_over(hunt, monkeypatch):
    def after_a_fix(*args, **flags):
        service = Path("notes_service.py")
        service.write_text(service.read_text().replace('"forgets"', '"fixed"'))
        return repetition_of(*args, **flags)

    repetition_of = _regression.repetition_of
    monkeypatch.setattr(_regression, "repetition_of", after_a_fix)
    _, out = hunt("forgets", native=True)
    assert "did not fail from a fresh start" in after("test", out)
    assert "NOT repeatable" in out
    assert not Path("runs/latest/regression.yaml").exists()


def test_a_long_run_says_why_it_has_no_cause_and_no_test(hunt, monkeypatch):
    monkeypatch.setattr(cause_search, "_WORK_MAX", 0)
    monkeypatch.setattr(cause_search, "has_excerpts", lambda spec: False)
    _, out = hunt("forgets")
    assert all(cause_search.TOO_LONG in after(each, out) for each in ("cause", "test"))


@pytest.mark.integration(needs="netns")
def test_a_finding_of_real_nodes_is_examined_in_the_simulator(hunt):
    _, out = hunt("stops-at-two", env="netns", fault_plan=[], time_limit=0.5)
    assert "shows the same failure" in after("simulator", out)
    assert after("cause", out) == "One request at a time is enough."
    assert "regression.yaml" in after("run it", out)
    assert IN_SIMULATOR in Path("runs/latest/results.json").read_text()

    fields = json.loads(Path("test.yaml").read_text())
    Path("suite.yaml").write_text(json.dumps({"seed": fields.pop("seed"), "include": [fields]}))
    done = labrys("suite", "suite.yaml")
    (summary,) = {each.resolve() for each in Path("runs").glob("**/summary.json")}
    (run,) = json.loads(summary.read_text())["runs"]
    assert any(IN_SIMULATOR in cause for cause in run["causes"].values()), done.stdout


@pytest.mark.nightly
def test_a_finding_of_a_dask_worker_gets_its_test_here(hunt, tmp_path_factory):
    steps = {"operations": IN_TURN, "fault_plan": [KILL], "system_options": {"mode": "forgets"}}
    Path("test.yaml").write_text(json.dumps(TEST | steps | {"native": True}))
    with dask_cluster(tmp_path_factory.mktemp("dask")) as cluster:
        cluster.add_worker()
        done = labrys("hunt", "test.yaml", "--seeds=1", "--json", "--cluster", cluster.address)
    assert done.returncode == 1, done.stderr
    found = json.loads(done.stdout.splitlines()[0])
    assert (found["is_repeatable"], "a kill of n1" in found["needs"]) == (True, True)
    assert Path(found["test"]["path"]).exists()


@pytest.mark.parametrize(
    ("mode", "words", "is_found"),
    [
        ("none", [], False),
        ("forgets", ["--to-the-end"], True),
        ("forgets", [f"--set-aside={NAME}:after-kill"], False),
    ],
)
def test_a_stopped_branch_is_checked_and_never_valid(hunt, monkeypatch, mode, words, is_found):
    def stopping(run, op):
        see(run, op)
        if op.key == "last" and not Path("due").exists():
            Path("due").touch()
            while not run.stop.is_set():
                os.sched_yield()

    see = lifecycle._Run._see
    monkeypatch.setattr(lifecycle._Run, "_see", stopping)
    monkeypatch.setattr(HuntStop, "is_out_of_time", property(lambda _: Path("due").exists()))
    monkeypatch.setattr(workers, "STOPPED_WITHIN_S", math.inf)
    operations = calls((0.1, "add", "k0"), (1.5, "count", "k0"), (1.8, "add", "last"))
    words = [*words, "--json", "--jobs=1", "--time-budget=1h"]
    code, out = hunt(mode, *words, operations=operations, native=True)
    last = json.loads(out.splitlines()[-1])
    assert (code, last["done"]) == ((1, 1) if is_found else (3, 0))
    assert len([*Path("runs").glob("*/*Z-*")]) == is_found
    if is_found:
        assert Path(last["findings"][0]["test"]["path"]).exists()
    else:
        assert last["unfinished"][0]["why"].startswith("3 operations and 1 fault (kill 1); ")

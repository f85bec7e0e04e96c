"""A seed whose process dies is a finding of the hunt, which goes on."""

import json
import os
import signal
import time
from pathlib import Path

import pytest
from tests.control.process_table import family, held_folders
from tests.whole_runs import eventually

from labrys.control.base.forking import _is_running
from labrys.control.cli.main import main
from labrys.control.experiments import workers
from labrys.control.hunt import trial
from labrys.control.run import lifecycle

pytestmark = pytest.mark.integration

SYSTEM = """
from labrys.system import ProcessSystem

class MyDb(ProcessSystem):
    offers = {"get", "put", "cas"}
    only_nodes = 1
    def install(self, node): self.upload(node, {"db.py": b"import time; time.sleep(1000)"})
    def command(self, node): return [self.python(node), "db.py"]
    def client(self, node, access): return None
"""
simulates = pytest.mark.integration(needs="simulator")


@pytest.fixture
def hunt(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def call(*words):
        short = ("--no-swarm", "--nodes", "1", "--time-limit", "1", "--rate", "20", "--seed", "1")
        with pytest.raises(SystemExit) as ended:
            main(["hunt", *short, *words])
        return ended.value.code, *capsys.readouterr()

    return call


def test_ctrl_c_keeps_a_finding_that_its_worker_has_not_yet_told(hunt, monkeypatch):
    def interrupted(*_):
        os.kill(os.getppid(), signal.SIGINT)
        time.sleep(60)

    monkeypatch.setattr(trial, "with_narrow_names", interrupted)
    monkeypatch.setattr(workers, "STOPPED_WITHIN_S", 0)
    code, out, _ = hunt("--bug", "ack-before-disk", "--nodes", "3", "--jobs", "1", "--json")
    found, last = map(json.loads, out.splitlines())
    assert (code, found["verdict"], last["hunt"]) == (130, "invalid", "invalid")
    assert Path(found["path"], "results.json").exists()


@pytest.mark.parametrize(("jobs", "deadly"), [("1", {2}), ("2", {3}), ("2", {1, 2, 3})])
def test_what_a_dead_seed_recorded_is_kept(hunt, tmp_path, monkeypatch, jobs, deadly):
    conclude = lifecycle._Run.conclude
    parent = os.getpid()

    def dying(run, *args, **flags):
        if run.spec.seed in deadly and not run.spec.fault_rounds and os.getpid() != parent:
            signal.raise_signal(signal.SIGKILL)
        return conclude(run, *args, **flags)

    monkeypatch.setattr(lifecycle._Run, "conclude", dying)
    code, out, _ = hunt("--seeds", "3", "--findings", "0", "--jobs", jobs, "--json")
    *seeds, last = map(json.loads, out.splitlines())
    dead = [each for each in seeds if each["verdict"] == "error"]
    assert (code, last["done"], {each["seed"] for each in dead}) == (4, 3, deadly)
    assert {each["path"] for each in dead} == set(map(str, tmp_path.glob("runs/*/*Z-*")))
    for each in dead:
        assert each["why"] == "the process of the run died: signal SIGKILL"
        assert f"--seed {each['seed']}" in each["rerun"]
        assert Path(each["path"], "history.jsonl").read_text()


def test_a_seed_may_die_before_it_has_a_directory(hunt, monkeypatch):
    monkeypatch.setattr(lifecycle, "create_run", lambda *args, **flags: os._exit(0))
    code, out, _ = hunt("--seeds", "1", "--jobs", "2")
    assert code == 4
    assert "first run, without faults  ERROR  the process of the run died: exit code 0" in out


@simulates
def test_a_dead_seed_leaves_no_program_and_no_folder(hunt, monkeypatch):
    def die(run):
        run.stage.sleep(1)
        pids = family(os.getpid())
        Path("had").write_text(json.dumps([pids, [*map(str, held_folders(pids) - ours)]]))
        os._exit(1)

    ours = held_folders([os.getpid()])  # earlier tests keep theirs for the next simulation
    monkeypatch.setattr(lifecycle._Run, "main_phase", die)
    Path("mydb.py").write_text(SYSTEM)
    code, out, _ = hunt("--system", "./mydb.py", "--seeds", "1", "--jobs", "2")
    assert code == 4
    assert f"  re-check   labrys check {Path('runs/latest').resolve()}\n" in out
    pids, folders = json.loads(Path("had").read_text())
    assert len(pids) >= 3, "worker, zygote and program"
    assert any(folder.startswith("/dev/shm") for folder in folders)
    assert not any(map(os.path.exists, folders))
    eventually(lambda: not any(map(_is_running, pids)), "their end")


@simulates
def test_an_error_in_the_users_file_is_told_with_its_line(hunt):
    Path("mydb.py").write_text(f"{SYSTEM}    def __init__(self, *args, **more): 1 / 0\n")
    code, _, err = hunt("--system", "./mydb.py", "--seeds", "1", "--jobs", "2")
    assert code == 2
    assert "mydb.py:10: ZeroDivisionError" in err

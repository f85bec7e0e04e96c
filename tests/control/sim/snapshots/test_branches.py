"""A run that continues from a snapshot makes the same system calls as one from nothing."""

import json
import os
import shutil
import signal
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace
from tests.control.sim.snapshots.branching import (
    KEEPER,
    compare_branches,
    java_store,
    played,
    spec_of,
)
from tests.control.systems.needs import needs_package_of
from tests.whole_runs import eventually, labrys

from labrys.control.base.interruption import Interruption
from labrys.control.base.temporary import _COMMAND, folders_for
from labrys.control.experiments.replay.replay import compared
from labrys.control.run.branches.branches import Branches

pytestmark = pytest.mark.integration(needs="native")

HERE = Path(__file__).parent


def kernels():
    """Return the processes of the native kernel that belong to this process's simulations."""
    found = []
    for folder in Path("/proc").glob("[0-9]*"):
        try:
            mounts = (folder / "mountinfo").read_text()
        except OSError:
            continue
        if f"labrys-sim-{_COMMAND}-{os.getpid()}-" in mounts and "kernel" in os.path.realpath(
            folder / "exe"
        ):
            found.append(int(folder.name))
    return found


def test_sqlite_shared_memory_and_changed_files_come_back(tmp_path):
    assert compare_branches(KEEPER, ["restart", None, "power"], tmp_path) == (3, 1)


@pytest.mark.nightly
@pytest.mark.parametrize(("system", "nodes"), [("postgres", 1), ("redis", 1), ("etcd", 3)])
def test_databases_come_back(tmp_path, system, nodes):
    needs_package_of(system)
    kinds = ["kill", "power", "restart", "pause"]
    assert compare_branches({"system": system, "nodes": nodes}, kinds, tmp_path) == (4, 1)


@pytest.mark.nightly
def test_a_jvm_comes_back(tmp_path):
    if shutil.which("javac") is None:
        pytest.skip("there is no javac")
    kinds = ["kill", "power", "pause"]
    assert compare_branches(java_store(tmp_path), kinds, tmp_path) == (3, 1)


@pytest.mark.parametrize(
    ("habit", "counts"),
    [("removes-a-folder", (2, 2)), ("writes-outside", (2, 2)), ("advises", (0, 1))],
)
def test_what_cannot_come_back_exactly_is_set_up_again(tmp_path, habit, counts):
    fields = KEEPER | {"system_options": {"habit": habit}}
    assert compare_branches(fields, [None, None], tmp_path) == counts


def test_a_run_is_the_same_if_it_names_its_own_seed_for_the_set_up(tmp_path):
    spec = spec_of(KEEPER, 1, "kill")
    named, plain = played(spec, tmp_path), played(replace(spec, setup_seed=None), tmp_path)
    assert compared(plain.run, named.run).startswith("identical")


def test_a_kind_of_fault_that_never_comes_does_not_change_the_run(tmp_path):
    def digests(*kinds):
        spec = spec_of(KEEPER | {"stall_every": 100_000, "time_limit": 4}, 1, "pause")
        late = [replace(spec.fault_plan[0], at_s=99, kind=kind) for kind in kinds]
        run = played(replace(spec, fault_plan=[*spec.fault_plan, *late]), tmp_path).run
        ops = run.read_history().ops
        return json.loads((run.path / "digests.jsonl").read_text())["marks"][0], ops[:30]

    assert digests("clock", "power", "disk", "freeze", "slow-cpu") == digests()


@pytest.mark.parametrize("how", ["dies", "is interrupted"])
def test_a_branch_that_does_not_end_leaves_nothing_behind(tmp_path, how):
    spec, parent, interruption = spec_of(KEEPER, 2, None), os.getpid(), Interruption()

    def watch(op):
        if os.getpid() != parent and op.index == 9:
            os.kill(*((os.getpid(), signal.SIGKILL) if how == "dies" else (parent, signal.SIGINT)))
            signal.pause()

    with closing(Branches()) as branches, interruption.installed():
        outcome = played(spec, tmp_path, branches, interruption, watch=watch)
        assert (branches.set_ups, branches.count) == (1, 0)
        eventually(lambda: not kernels(), "the end of the saved processes")
    assert [folder for folder in folders_for("*", _COMMAND) if "set-up" in folder.name] == []
    assert outcome.results.interrupted == (how != "dies")
    if how == "dies":
        assert compared(played(spec, tmp_path).run, outcome.run).startswith("identical")


def test_a_snapshot_has_processes_until_it_is_closed(tmp_path):
    with closing(Branches()) as branches:
        played(spec_of(KEEPER, 2, None), tmp_path, branches)
        assert len(kernels()) == 2
    eventually(lambda: not kernels(), "the end of the saved processes")


MIGRATED = """
from keeper_system import Client, Keeper
from labrys.system import ProcessSystem, Role


class Migrated(Keeper):
    migrate = Role(command=lambda self, node: [self.python(node), "-c", "pass"], once=True)
    app = Role(port=8000)

    def install(self, node):
        with open("installs", "a") as file:
            print(node, file=file)
"""


def test_the_seeds_of_a_hunt_share_their_set_up(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("keeper.py", "keeper_system.py"):
        shutil.copy(HERE / name, name)
    Path("migrated.py").write_text(MIGRATED)
    words = ("--system", "./migrated.py:Migrated", "--workload", "read-write", "--faults", "none")
    short = ("--no-swarm", "--time-limit", "1", "--rate", "20", "--option", "texts=false")
    done = labrys("hunt", *words, *short, "--seed", "1", "--seeds", "3", "--jobs", "1", "--json")
    assert json.loads(done.stdout.splitlines()[-1])["verdicts"] == {"valid": 3}, done.stderr
    assert Path("installs").read_text().split().count("app") == 1

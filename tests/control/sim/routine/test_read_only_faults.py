"""A fault that the user did not name changes nothing outside the run."""

import json
import socket

import msgspec
import pytest
from tests.control.sim.routine.notes_runs import notes_with, run_notes

from labrys.control.hunt._search import coverage_summary, stated_promises
from labrys.control.hunt._search.covered import Covered
from labrys.control.hunt._search.file_operations import FileOperations
from labrys.control.hunt._strategies.subject import wanted_kinds
from labrys.control.hunt.swarm import vary
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run._experiments.listed import faults_in
from labrys.control.spec.spec import resolve
from labrys.control.store.run_directory import RunDirectory

FAULTS = """\
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from labrys.system import Fault

OUTSIDE, POOL = Path({outside!r}), ThreadPoolExecutor(1)
plain_call = NotesClient.call


def logged_call(self, *args):
    with open(OUTSIDE / "client.log", "a") as log:
        log.write("called\\n")
    POOL.submit(bool).result()
    return plain_call(self, *args)


class Script(Fault):
    def apply(self, node):
        self.system.run(node, f"rm {{OUTSIDE}}/script")


class Direct(Fault):
    def apply(self, node):
        time.sleep(0.1)  # The clients run meanwhile.
        os.remove(OUTSIDE / "direct")


class Pooled(Fault):
    def apply(self, node):
        POOL.submit(os.remove, OUTSIDE / "pooled").result()


class Late(Fault):
    is_applied = False

    def apply(self, node):
        self.is_applied = True

    def evidence(self, node):
        os.remove(OUTSIDE / "evidence")

    def undo(self, node):
        if self.is_applied:
            (OUTSIDE / "undo").unlink(missing_ok=True)


class Endless(Fault):
    def apply(self, node):
        raise SystemExit("it must not begin, since it could not end")

    def undo(self, node):
        (OUTSIDE / "undo").unlink(missing_ok=True)


class Daemon(Fault):
    def apply(self, node):
        code = "import socket; socket.socket(socket.AF_UNIX).connect('socket')"
        self.system.run(node, f'cd {{OUTSIDE}} && {{self.system.python(node)}} -c "{{code}}"')


class Child(Fault):
    def apply(self, node):
        subprocess.run(["rm", OUTSIDE / "script"], check=True)


class Inside(Fault):
    def apply(self, node):
        self.system.run(node, f"date > {{self.system.home(node)}}/mark 2> /dev/null")
        self.system.run(node, "test -f mark")  # It starts in the home.
        self.system.run(node, "test ! -w /proc/sys/vm/drop_caches")
        Path(self.system.home(node), "mark").unlink()


class Careless(Fault):
    def apply(self, node):
        with self.client(node) as client:
            client.call("POST", "/compact/careless")
"""
VICTIMS = {"script", "direct", "pooled", "evidence", "undo"}
HARMFUL = ("script", "direct", "pooled", "late")
SIMULATED = pytest.mark.integration(needs="simulator")


@pytest.fixture
def outside(tmp_path):
    (folder := tmp_path / "outside").mkdir()
    for name in VICTIMS:
        (folder / name).touch()
    return folder


def system_file(outside, more=""):
    return notes_with(
        outside.parent, more=f"import time\n{FAULTS}{more}".format(outside=str(outside))
    )


def inject(outside, kinds, *words, more="", **options):
    """Return the results of a run, and the kinds of faults that took effect."""
    plan = [{"at_s": 0.2, "hold_s": 0.4, "kind": kind, "options": options} for kind in kinds]
    words = (*words, "--time-limit", "1.2", "--fault-plan", json.dumps(plan))
    results, _ = run_notes(outside.parent, "plain", *words, system=system_file(outside, more))
    counts = results["checkers"]["coverage"]["data"]["kinds"]
    return results, {kind for kind in counts if counts[kind]["bit"]}


def left(outside):
    return {path.name for path in outside.iterdir()} & VICTIMS


@SIMULATED
def test_a_read_only_fault_changes_only_the_run_and_clients_stay_free(outside, monkeypatch):
    monkeypatch.chdir(outside)  # The path of a socket must be short.
    with socket.socket(socket.AF_UNIX) as daemon:
        daemon.bind("socket")
        daemon.listen()
        kinds = (*HARMFUL, "endless", "daemon", "child", "inside")
        more = "NotesClient.call = logged_call"
        results, effective = inject(outside, kinds, more=more, read_only=True)
    assert (left(outside), effective) == (VICTIMS, {"inside"})
    checkers = results["checkers"]
    assert {name for name in checkers if checkers[name]["verdict"] != "valid"} <= {
        "coverage",
        "evidence",
    }
    run = RunDirectory(outside.parent / "runs/latest")
    history = (run.path / "history.jsonl").read_text()
    assert "client.log" not in history
    assert (outside / "client.log").exists()

    ledger = [*read_ledger(run.ledger)]
    gaps = coverage_summary.gaps_of(Covered.of_run(None, results, ledger), FileOperations(), None)
    (gap,) = (each for each in gaps if "effect of direct" in each.what)
    assert "Read-only file system" in gap.what
    assert "--faults direct" in gap.cure
    assert len(gaps) == len(kinds) - 1

    listed = msgspec.structs.replace(run.spec(), fault_plan=faults_in(run))
    assert listed.fault_options == {kind: {"read_only": True} for kind in kinds}


@SIMULATED
def test_a_named_fault_may_change_this_machine(outside):
    inject(outside, HARMFUL)
    assert not left(outside)


@pytest.mark.integration(needs="native")
@pytest.mark.nightly
def test_it_is_also_read_only_on_the_native_kernel(outside):
    kinds = (*HARMFUL, "child", "inside")
    _, effective = inject(outside, kinds, "--native", read_only=True)
    assert (left(outside), effective) == (VICTIMS, {"inside"})


@SIMULATED
def test_a_read_only_fault_still_finds_a_bug(outside):
    assert inject(outside, ["careless"], read_only=True)[0]["verdict"] == "invalid"


@SIMULATED
def test_an_open_log_neither_disables_it_nor_lifts_its_limits(outside):
    more = (
        "LOG = open(OUTSIDE / 'log', 'ab', buffering=0)\n"
        "class Logs(Fault):\n def apply(self, node): LOG.write(b'x')"
    )
    _, effective = inject(outside, ["logs", "direct"], more=more, read_only=True)
    assert (left(outside), effective) == (VICTIMS, {"logs"})
    assert (outside / "log").read_bytes() == b"x"


@SIMULATED
def test_it_is_not_called_while_a_folder_of_this_machine_is_open(outside):
    more = (
        "OPEN = os.open(OUTSIDE, os.O_RDONLY)\n"
        "class Removes(Fault):\n def apply(self, node): os.remove('direct', dir_fd=OPEN)"
    )
    _, effective = inject(outside, ["removes"], more=more, read_only=True)
    assert (left(outside), effective) == (VICTIMS, set())


@pytest.mark.integration
@pytest.mark.parametrize("is_named", [False, True])
def test_a_hunt_confines_the_faults_that_the_user_did_not_name(outside, is_named):
    given = {"system": str(system_file(outside))} | ({"faults": ["direct"]} if is_named else {})
    spec = resolve(given)
    drawn = [vary(spec, seed, given).fault_options for seed in range(1, 4)]
    options = [faults["direct"] for faults in drawn if "direct" in faults]
    assert options
    assert all(each.get("read_only", False) is not is_named for each in options)


def test_a_hunt_on_real_nodes_leaves_them_out_and_says_so(outside):
    spec = resolve({"system": str(system_file(outside)), "env": "netns"})
    assert "direct" not in wanted_kinds(spec)
    assert "direct" in wanted_kinds(msgspec.structs.replace(spec, env="sim"))
    assert any(
        "--faults script," in each for each in stated_promises.lines(spec, chooses_faults=True)
    )

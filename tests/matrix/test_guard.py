"""What must not matter changes no verdict. A new feature of that kind is a new variation here."""

import json
import random
import shutil
from pathlib import Path

import pytest
from tests.matrix import table
from tests.matrix.table import PARTITION, ROWS
from tests.whole_runs import labrys

HERE = Path(__file__).parent
SYSTEM = """
import ctypes, itertools
import store_system
from labrys.checkers.long import long_history
from labrys.system import DefiniteError, Fault

class Db(store_system.Store):
    pass
"""
VARIATIONS = {
    "patient clients": ({"patient_timeout": 15, "concurrency": 9}, ""),
    "a command that does nothing": (
        {},
        """
class Tidy(Fault):
    def apply(self, node):
        store_system.Client(self.system.endpoint(node), 1).ask("get", "nothing")
""",
    ),
    "a slower start": (
        {},
        """
def command(self, node):
    python, _, *words = store_system.Store.command(self, node)
    program = "import runpy, time; time.sleep(2); runpy.run_path('store.py')"
    return [python, "-c", program, *words]
Db.command = command
""",
    ),
    "a long history": ({}, "long_history.LONG_BYTES = 0"),
    "further faults": ({}, ""),
    "the name of an error": (
        {},
        """
store_system.DefiniteError = lambda code: DefiniteError("mismatch", code)
""",
    ),
    "more nodes": ({"nodes": 5}, ""),
    "learners": (
        {"nodes": 5},
        """
def poll_raft_status(self, node):
    return {"role": {"n1": "leader", "n4": "learner", "n5": "learner"}.get(node, "follower")}
Db.poll_raft_status = poll_raft_status
""",
    ),
    "a method that fails and is not needed": ({}, "Db.members = lambda self: {}['voters']"),
}
"""More fields of the spec, and more of the system's file."""
STANDS_STILL = """
calls, ask = itertools.count(), store_system.Client.append
def append(self, key, value):
    if next(calls) == 10:
        ctypes.PyDLL(None).sleep(3)  # This holds the GIL, so no thread of labrys runs.
    return ask(self, key, value)
store_system.Client.append = append
"""
TIDY = [{"at_s": 0.2 + step / 2, "hold_s": 0.05, "kind": "tidy"} for step in range(8)]
FURTHER = [
    {"at_s": 0.1, "hold_s": 0.4, "kind": "delay", "options": {"targets": [["n2"]]}},
    {"at_s": 0.3, "hold_s": 0.2, "kind": "pause", "options": {"targets": [["n2"]]}},
    {"at_s": 0.2, "hold_s": 0.4, "kind": "clock", "options": {"targets": [["n3"]]}},
]
FAILING_STATUS = """
Db.poll_raft_status = lambda self, node: {"role": {"n1": "leader", "n3": "follower"}[node]}
"""
STORES = {
    "correct": ("no flaw", {}, 0),
    "correct, with limits": ("no flaw, promise", {"max_outage_s": 2.5, "min_availability": 0.3}, 0),
    "stale read": ("stale read", {}, 1),
    "lost write": ("lost write", {}, 1),
    "crash": ("crash", {}, 1),
    "stall": ("stall", {}, 1),
    "outage": ("stall", {"max_outage_s": 2}, 1),
    "time without service": ("stall", {"min_availability": 0.7}, 1),
}
"""A row of the matrix, the limits of its suite, and the exit code."""
OF_HISTORY = ("correct", "stale read", "lost write")


def exit_code(store, variations, folder, env="sim", more=""):
    row, limits, _ = STORES[store]
    shutil.copy(HERE / "store.py", folder)
    shutil.copy(HERE / "system.py", folder / "store_system.py")
    texts = (VARIATIONS[name][1] for name in variations)
    (folder / "db.py").write_text("\n".join([SYSTEM, *texts, more]))
    plan = [PARTITION, ROWS[row].fault, *TIDY * ("a command that does nothing" in variations)]
    plan += FURTHER * ("further faults" in variations)
    fields = {"system": f"{folder}/db.py:Db", "system_options": {"flaw": ROWS[row].flaw}}
    fields |= {"env": env, "workload": "set", "nodes": 3, "time_limit": 4, "rate": 40}
    fields |= ROWS[row].fields | {"fault_plan": sorted(plan, key=lambda each: each["at_s"])}
    for name in variations:
        fields |= VARIATIONS[name][0]
    if limits and store != "correct, with limits":
        del fields["progress_within"]  # The limit alone has to notice.
    suite = {"seed": 1, "include": [{"name": "it", **fields}], "limits": [limits] if limits else []}
    (folder / "suite.yaml").write_text(json.dumps(suite))
    done = labrys("suite", f"{folder}/suite.yaml", "--runs-dir", f"{folder}/runs", "--keep", "all")
    return done.returncode, f"{variations}: {done.stdout}{done.stderr}"


@pytest.mark.integration(needs="simulator")
@pytest.mark.nightly_cases("^[1-9]")
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("seed", range(4))
def test_no_variation_changes_a_verdict(store, seed, tmp_path):
    rng = random.Random(f"{store} {seed}")
    variations = rng.sample(sorted(VARIATIONS), rng.randint(2, len(VARIATIONS)))
    code, said = exit_code(store, variations, tmp_path)
    assert code == STORES[store][2], said
    (run,) = tmp_path.glob("runs/it/*Z-*")
    of_run = int(json.loads((run / "results.json").read_text())["verdict"] == "invalid")
    assert labrys("check", str(run)).returncode == of_run
    if store in OF_HISTORY:
        (export := tmp_path / "it.edn").write_text(
            labrys("export", str(run), "--format", "edn").stdout
        )
        assert labrys("check", str(export), "--workload", "set", "--keyed").returncode == of_run


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(("store", "expected"), [("correct", 3), ("lost write", 1), ("stall", 1)])
def test_a_status_that_fails_on_one_node_neither_passes_nor_acquits(store, expected, tmp_path):
    code, said = exit_code(store, [], tmp_path, more=FAILING_STATUS)
    assert code == expected, said
    (run,) = tmp_path.glob("runs/it/*Z-*")
    assert "KeyError: 'n2'" in (run / "results.json").read_text()


@pytest.mark.parametrize(
    "store",
    [
        pytest.param(name, marks=table.marks_of("netns"))
        for name in ("correct, with limits", "stall")
    ],
)
def test_a_pause_of_labrys_neither_convicts_nor_acquits(store, tmp_path):
    code, said = exit_code(store, [], tmp_path, "netns", STANDS_STILL)
    assert code in (STORES[store][2], 3), said
    (run,) = tmp_path.glob("runs/it/*Z-*")
    assert "labrys itself stood still" in labrys("check", str(run), "--json").stdout

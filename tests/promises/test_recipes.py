"""The recipes of the manual find their mistakes, and their careful twins pass."""

import json
from pathlib import Path

import pytest
from tests import needs
from tests.whole_runs import labrys

DOCS = Path(__file__).parents[2] / "docs"
RECIPES = DOCS / "examples" / "recipes"
FAULTS = {
    "jobs": ("--faults", "{kill: {targets: [worker], at: [reply]}}", "--rate", "10"),
    "payments": ("--faults", "answers:provider/app", "--rate", "20"),
    "bank": ("--faults", "{kill: {at: [file]}}", "--rate", "60"),
}


def run(folder, system, *words):
    done = labrys("test", "--system", str(system), "--seed", "1", "--runs-dir", str(folder), *words)
    results = json.loads((folder / "latest" / "results.json").read_text())
    return results, done.stdout + done.stderr


@pytest.mark.parametrize("name", FAULTS)
def test_the_page_shows_the_whole_file(name):
    assert (RECIPES / f"{name}.py").read_text() in (DOCS / "roles.md").read_text()


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(("style", "verdict"), [("careless", "invalid"), ("careful", "valid")])
@pytest.mark.parametrize("name", FAULTS)
def test_only_the_careless_style_fails(tmp_path, name, style, verdict):
    rounds = "6" if verdict == "valid" else "20"  # A run ends at its first violation.
    words = ("--env", "sim", "--system-option", f"style={style}", "--fault-rounds", rounds)
    results, output = run(tmp_path, RECIPES / f"{name}.py", *words, *FAULTS[name])
    assert results["verdict"] == verdict, output


@pytest.mark.integration
@pytest.mark.parametrize("env", ["sim", "netns"])
def test_one_process_of_a_library_is_killed_while_the_others_continue(tmp_path, env):
    needs.require("native" if env == "sim" else "netns")
    words = ("--env", env, "--system-option", "style=careful", "--fault-rounds", "3")
    results, output = run(tmp_path, RECIPES / "bank.py", *words, "--faults", "kill-process")
    assert results["verdict"] == "valid", output
    assert results["checkers"]["coverage"]["data"]["kinds"]["kill-process"]["bit"]
    assert "broken-connection" in (tmp_path / "latest" / "history.jsonl").read_text()


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(("level", "verdict"), [("EXTRA", "valid"), ("FULL", "invalid")])
def test_the_careful_bank_keeps_its_last_commit_in_a_power_failure(tmp_path, level, verdict):
    (tmp_path / "bank.py").write_text((RECIPES / "bank.py").read_text().replace("EXTRA", level))
    calls = [
        {"at_s": 0.1, "f": "open_account", "key": "a"},
        {"at_s": 0.4, "f": "open_account", "key": "b"},
        *({"at_s": 2 + tenths / 10, "f": "no_money_is_lost"} for tenths in range(10)),
        {"at_s": 3, "f": "transfer", "key": "a", "value": {"to": "b"}},
        {"at_s": 3.5, "f": "no_money_is_lost"},
    ]
    operations = json.dumps([call | {"worker": 0} for call in calls])
    power = "[{at_s: 0.8, hold_s: 0.1, kind: power, options: {unsynced: [lose], at: [time]}}]"
    words = ("--env", "sim", "--system-option", "style=careful", "--time-limit", "4")
    steps = ("--operations", operations, "--fault-plan", power)
    results, output = run(tmp_path / "runs", tmp_path / "bank.py", *words, *steps)
    assert results["verdict"] == verdict, output


IN_CLIENTS = """
from labrys.system import *

class Idle(ProcessSystem):
    only_nodes, port = 1, None
    def command(self, node): return [self.python(node), "-c", "import time; time.sleep(1e6)"]
    def client(self, node, access): return Library()

class Library:
    @creates
    def create(self, key): pass
    @invariant
    def holds(self, key): assert key
"""


@pytest.mark.integration
@pytest.mark.parametrize("env", ["sim", "netns"])
def test_a_library_that_no_fault_can_reach_is_not_valid(tmp_path, env):
    needs.require("simulator" if env == "sim" else "netns")
    (tmp_path / "idle.py").write_text(IN_CLIENTS)
    words = ("--env", env, "--faults", "{kill: {hold_s: 1}}", "--fault-rounds", "1", "--rate", "30")
    results, output = run(tmp_path, tmp_path / "idle.py", *words)
    assert (results["verdict"], results["checkers"]["coverage"]["cause"]) == (
        "unknown",
        "unsuitable",
    )
    assert "remove `command`" in output


MIGRATED = """
from labrys.system import *

def program(self, node, *words):
    return [self.python(node), {programs!r}, *words]

MIGRATION = '''
import sys, urllib.request
urllib.request.urlopen(f"http://{{sys.argv[1]}}:8000/charge/schema").read()
print("the migration has ended")
sys.exit(int(sys.argv[2]))
'''

class Migrated(ProcessSystem):
    db = Role(command=lambda *it: program(*it, "provider"), port=8000, faults=[])
    migrate = Role(
        command=lambda self, node: [self.python(node), "-c", MIGRATION, self.address("db"), {code}],
        once=True,
    )
    app = Role(command=lambda self, node: program(self, node, "shop", self.address("db")))

    def client(self, node, access):
        client = Client(self.url(node), access.timeout_s)
        client.db = JsonClient(self.url("db"), access.timeout_s)
        return client

class Client(JsonClient):
    @creates
    def order(self, key):
        self.call("POST", f"/order/{{key}}")

    @invariant
    def was_migrated_once(self):
        assert self.db.call("GET", "/charges/schema") == 1
"""


@pytest.mark.nightly_cases("netns")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("env", "code", "verdict"), [("sim", 0, "valid"), ("sim", 3, "error"), ("netns", 0, "valid")]
)
def test_a_role_runs_once_and_has_to_succeed(tmp_path, env, code, verdict):
    needs.require("simulator" if env == "sim" else "netns")
    text = MIGRATED.format(programs=str(RECIPES / "programs.py"), code=code)
    (tmp_path / "migrated.py").write_text(text)
    words = ("--env", env, "--faults", "kill", "--fault-rounds", "2", "--rate", "30")
    results, output = run(tmp_path, tmp_path / "migrated.py", *words)
    assert results["verdict"] == verdict, output
    assert ("exited with 3" in output and "the migration has ended" in output) == bool(code)

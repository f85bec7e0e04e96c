"""`form_cluster_once` and `poll_raft_status`, in whole runs."""

import json
import shutil
from pathlib import Path

import pytest
from tests.whole_runs import labrys

from labrys import table
from labrys.control.store.files.statuses import read_statuses

pytestmark = pytest.mark.integration

JOINED = Path(__file__).with_name("joined") / "joined.py"
STORED = Path(__file__).parents[2] / "released/samples/status-1.jsonl"
REAL = [pytest.param(env, marks=pytest.mark.integration(needs=env)) for env in ("netns", "docker")]
WITH_ROLES = """
import joined
from labrys.system import Role

class Both(joined.Joined):
    back = Role(joined.Joined, count=3)
    front = Role(count=3)
"""


def run(folder, *words, system=JOINED, env="sim"):
    fixed = ("--workload", "read-write", "--time-limit", "3", "--seed", "1")
    done = labrys(
        "test", "--system", str(system), "--env", env, "--runs-dir", str(folder), *fixed, *words
    )
    assert done.returncode in (0, 1, 3), done.stdout + done.stderr
    path = (folder / "latest").resolve()
    return done.returncode, json.loads((path / "results.json").read_text())["checkers"], path


@pytest.mark.parametrize("env", ["sim", *REAL])
def test_a_cluster_is_formed_once_and_its_status_names_the_leader(tmp_path, env):
    code, checkers, path = run(tmp_path, "--faults", "kill:leader", "--nodes", "3", env=env)
    assert code == 0, checkers
    assert "one leader in the only term" in checkers["raft-status"]["summary"]
    assert "state hashes agree" in checkers["raft-status"]["summary"]
    rows = [*table(path)]
    assert {row.node for row in rows if row.kind == "fault"} == {"n1"}
    assert {(row.node, row.text) for row in rows if row.kind == "leader"} == {("n1", "term 2")}
    assert "follower, term 2, applied 7, state_hash a" in [
        row.text for row in rows if row.kind == "status" and row.node == "n3"
    ]


@pytest.mark.parametrize("flaw", ["two-leaders", "states-differ"])
def test_what_no_client_sees_is_found_also_when_checked_again(tmp_path, flaw):
    code, checkers, path = run(tmp_path, "--system-option", f"flaw={flaw}", "--faults", "none")
    assert (code, checkers["linearizable"]["verdict"]) == (1, "valid")
    assert {finding["kind"] for finding in checkers["raft-status"]["findings"]} == {flaw}
    again = json.loads(labrys("check", "--json", str(path)).stdout)
    assert again["checkers"]["raft-status"] == checkers["raft-status"]
    assert "its status at" in (path / "report.html").read_text() + labrys("show", str(path)).stdout


def test_a_mistake_in_the_status_is_named(tmp_path):
    code, checkers, _ = run(tmp_path, "--system-option", "flaw=unknown-field", "--faults", "none")
    assert code == 3
    assert "unknown field `joins`" in checkers["raft-status"]["summary"]


def test_each_role_is_a_cluster_of_its_own(tmp_path):
    shutil.copytree(JOINED.parent, tmp_path, dirs_exist_ok=True)
    service = tmp_path / "joined_service.py"
    service.write_text(service.read_text().replace('NODE == "n1"', 'NODE.endswith("1")'))
    (tmp_path / "both.py").write_text(WITH_ROLES)
    code, checkers, _ = run(tmp_path / "runs", "--faults", "none", system=tmp_path / "both.py")
    assert code == 0, checkers
    leaders = [its["data"]["leaders"]["2"] for name, its in checkers.items() if "raft" in name]
    assert sorted(leaders) == [["back1"], ["front1"]]


def test_a_stored_file_of_the_first_version_is_read(tmp_path):
    shutil.copy(STORED, tmp_path / "status.jsonl")
    statuses = [*read_statuses(tmp_path)]
    assert len(statuses) == len(STORED.read_text().splitlines())
    assert statuses[0].in_words() == "leader, term 2, applied 7, state_hash a"


def test_each_move_that_ends_with_reads_is_followed_by_a_status(tmp_path):
    """These moves take far less than the second between two polls."""
    (spec := tmp_path / "moves.yaml").write_text(f"moves: {[{'read_last': True}] * 5}")
    flaw = ("--system-option", "flaw=counts-answers")
    _, _, path = run(tmp_path / "runs", str(spec), "--nodes", "3", *flaw)
    asked = [each.time for each in read_statuses(path) if each.node == "n2"]
    assert sum(time_ns < asked[0] + 0.9e9 for time_ns in asked) > 5


@pytest.mark.integration(needs="netns")
def test_the_built_in_store_reports_through_the_same_hook(tmp_path):
    _, checkers, path = run(tmp_path, "--faults", "none", system="raftkv", env="netns")
    assert checkers["raft-status"]["verdict"] == "valid"
    assert "state hashes agree" in checkers["raft-status"]["summary"]
    assert any(row.kind == "status" and "leader, term" in row.text for row in table(path))


def variant(folder, members):
    """Return the system with further members of its class."""
    shutil.copytree(JOINED.parent, folder, dirs_exist_ok=True)
    (path := folder / "variant.py").write_text(f"import joined\nclass Db(joined.Joined):{members}")
    return path


GROUPS = """
    def poll_raft_status(self, node):
        other = {"role": "leader" if node == "n2" else "follower", "term": [2, 2**64 - 1]}
        return {"meta": super().poll_raft_status(node), "<data>": other | {"commit": 2**64 - 1}}
"""


@pytest.mark.parametrize("env", ["sim", REAL[0]])
def test_the_table_has_the_fields_of_each_group(tmp_path, env):
    system = variant(tmp_path, GROUPS)
    code, checkers, path = run(tmp_path, "--faults", "none", "--nodes", "3", system=system, env=env)
    assert (code, checkers["raft-status"]["summary"][:13]) == (0, "2 Raft groups")
    rows = [*table(path)]
    led = {(row.raft_group, row.node) for row in rows if row.kind == "leader"}
    assert led == {("meta", "n1"), ("<data>", "n2")}
    assert {row[-7:] for row in rows if row.kind == "status" and row.node == "n2"} == {
        ("meta", "follower", 2, None, 7, "a", None),
        ("<data>", "leader", 2, None, None, None, None),
    }


@pytest.mark.parametrize(("target", "voters"), [("minority", {0, 1}), ("majority", {2, 3})])
def test_targets_are_counted_among_the_members(tmp_path, target, voters):
    system = variant(tmp_path, "\n    def members(self): return ['n1', 'n2', 'n3']")
    words = ("--faults", f"pause:{target}", "--nodes", "5", "--fault-interval", "0.1")
    _, _, path = run(tmp_path, *words, system=system)
    hit = [row.node.split(",") for row in table(path) if row.kind == "fault"]
    assert len(hit) > 10
    assert {sum(node <= "n3" for node in nodes) for nodes in hit[1:]} <= voters


@pytest.mark.parametrize("env", ["sim", REAL[0]])
def test_a_method_leaders_that_hangs_is_named(tmp_path, env):
    system = variant(tmp_path, "\n    def leaders(self): __import__('time').sleep(10**6)")
    plan = "[{at_s: 1, hold_s: 1, kind: pause, options: {targets: [leader]}}]"
    code, checkers, _ = run(tmp_path, "--fault-plan", plan, "--nodes", "3", system=system, env=env)
    assert (code, "leaders() did not return within 15 s" in checkers["coverage"]["hint"]) == (
        3,
        True,
    )


def test_a_health_check_that_hangs_is_named(tmp_path):
    system = variant(tmp_path, "\n    def health(self, node): __import__('time').sleep(10**6)")
    words = ("--system", str(system), "--env", "sim", "--nodes", "1", "--runs-dir", str(tmp_path))
    done = labrys("test", *words)
    assert done.returncode == 4
    assert "health() did not return within 60 s" in done.stdout + done.stderr


@pytest.mark.parametrize(("rounds", "is_told"), [("1", False), ("99", True)])
def test_a_run_says_if_it_played_few_of_its_rounds(tmp_path, rounds, is_told):
    _, checkers, _ = run(tmp_path, "--faults", "pause", "--fault-rounds", rounds, "--nodes", "3")
    assert ("of 99 rounds began within 3 s" in str(checkers.get("rounds"))) is is_told


ONLY_N3 = """
    followers_refuse, progress_within_s, refused = True, 20, set()

    def client(self, node, access):
        def refuse(*arguments):
            raise joined.DefiniteError("not-leader")

        def put(key, value):  # Some keys need a second try for their next write.
            if key in joined.DATA and key[-1] in "123" and key not in self.refused:
                refuse(self.refused.add(key))
            joined.DATA[key] = value

        client = joined.Client()
        client.get, client.put = (client.get, put) if node == "n3" else (refuse, refuse)
        return client
"""


def test_the_final_writes_of_many_keys_stay_with_the_leader(tmp_path):
    load = ("--rate", "1000", "--option", "ops_per_key=2", "--follow-leader", "--nodes", "5")
    code, checkers, _ = run(tmp_path, "--faults", "none", *load, system=variant(tmp_path, ONLY_N3))
    assert code == 0, checkers["evidence"]["summary"]

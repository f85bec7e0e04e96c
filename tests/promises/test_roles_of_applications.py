"""A library beside a server, and a worker that relies on a supervisor, in whole runs."""

import json

import pytest
from tests import needs
from tests.promises.test_recipes import RECIPES, run

import labrys
from labrys.checkers.fault import FaultStage
from labrys.control.nemesis.ledger import read_ledger

pytestmark = pytest.mark.integration

LIBRARY = f"""
from urllib.request import urlopen
from labrys.system import *

class Shop(ProcessSystem):
    provider = Role(
        command=lambda self, node: [self.python(node), "{RECIPES}/programs.py", "provider"],
        port=8000,
        faults=[],
    )
    app = Role(count=2)
    def client(self, node, access): return Library(self.url("provider"))

class Library:
    def __init__(self, url): self.url = url
    @creates
    def charge(self, key): urlopen(f"{{self.url}}/charge/{{key}}", timeout=1).close()
    @invariant
    def is_charged(self, key): assert urlopen(f"{{self.url}}/charges/{{key}}").read() == b"1"
"""


@pytest.mark.nightly_cases("netns")
@pytest.mark.parametrize("env", ["sim", "netns"])
def test_a_library_runs_in_the_last_role_and_reaches_another(tmp_path, env):
    needs.require("simulator" if env == "sim" else "netns")
    (tmp_path / "shop.py").write_text(LIBRARY)
    words = ("--env", env, "--faults", "kill", "--fault-rounds", "2", "--rate", "20")
    results, output = run(tmp_path, tmp_path / "shop.py", *words)
    assert results["verdict"] == "valid", output


WORKER = """
import os, sys, time
from urllib.request import urlopen
if len(os.listdir("lives")) < {exits}:
    open(f"lives/{{time.time()}}", "w").close()
    time.sleep(20)
    sys.exit("lost the broker")
while True:
    if (key := urlopen(f"{{sys.argv[1]}}/take/careful").read().decode().strip('"')) == "null":
        time.sleep(5)
    else:
        urlopen(f"{{sys.argv[1]}}/finish/{{key}}").close()
"""
SUPERVISED = f"""
from pathlib import Path
from labrys.system import *

class Worker(ProcessSystem):
    port = None
    harmless_exit_logs = PATTERNS
    def install(self, node):
        program = Path(__file__).with_name("worker.py").read_bytes()
        self.upload(node, {{"worker.py": program, "lives/first": b""}})
    def command(self, node): return [self.python(node), "worker.py", self.url("queue")]

class Jobs(ProcessSystem):
    queue = Role(port=8000, serves=True)
    worker = Role(Worker)
    def command(self, node): return [self.python(node), "{RECIPES}/programs.py", "queue"]
    def client(self, node, access): return Submitter(self.url(node), access.timeout_s)

class Submitter(JsonClient):
    @creates
    def submit(self, key): self.call("POST", f"/submit/{{key}}")
    @eventually
    def is_done(self, key): assert self.call("GET", f"/is-done/{{key}}")
"""


@pytest.mark.parametrize(
    ("patterns", "exits", "failed"),
    [
        (["lost the broker"], 2, set()),
        (["lost the broker"], 9, set()),
        (["lost the broker"], 10**6, {"promises"}),
        (["something else"], 1, {"logs"}),
        ([], 1, {"logs"}),
    ],
)
def test_a_worker_that_may_exit_is_restarted_during_the_final_reads(
    tmp_path, patterns, exits, failed
):
    needs.require("simulator")
    (tmp_path / "worker.py").write_text(WORKER.format(exits=exits + 1))
    (tmp_path / "jobs.py").write_text(SUPERVISED.replace("PATTERNS", json.dumps(patterns)))
    words = ("--env", "sim", "--faults", "none", "--time-limit", "3", "--rate", "20")
    results, output = run(tmp_path, tmp_path / "jobs.py", *words)
    verdicts = {name: check["verdict"] for name, check in results["checkers"].items()}
    assert {name for name in verdicts if verdicts[name] == "invalid"} == failed, output
    assert results["verdict"] == ("invalid" if failed else "valid"), output
    assert "the recovery took" not in output, "the queue has answered all the time"


@pytest.mark.parametrize("env", ["sim", pytest.param("netns", marks=pytest.mark.nightly)])
def test_the_fixture_restarts_such_a_worker_too(tmp_path, env):
    needs.require("simulator" if env == "sim" else "netns")
    (tmp_path / "worker.py").write_text(WORKER.format(exits=2).replace("sleep(20)", "sleep(3)"))
    (tmp_path / "jobs.py").write_text(SUPERVISED.replace("PATTERNS", '["lost the broker"]'))
    system = str(tmp_path / "jobs.py")
    with labrys.cluster(system=system, env=env, seed=1, runs_dir=tmp_path) as cluster:
        cluster.client().submit("a")
    assert cluster.run.results_json()["verdict"] == "valid"


NEEDS_DATABASE = f"""
from labrys.system import *

START = '''
import runpy, socket, sys, time
time.sleep(float(sys.argv.pop(1)))
if host := sys.argv.pop(1):
    socket.create_connection((host, 8000)).close()
runpy.run_path("{RECIPES}/programs.py", run_name="__main__")
'''

class Shop(ProcessSystem):
    db = Role(command=lambda self, node: self.words(node, "2", ""), port=8000)
    app = Role(command=lambda self, node: self.words(node, "0", self.address("db")), port=8000)
    def words(self, node, *more): return [self.python(node), "-c", START, *more, "provider"]
    def client(self, node, access): return Payer(self.url(node), access.timeout_s)

class Payer(JsonClient):
    @operation
    def charge(self, key): self.call("POST", f"/charge/{{key}}")
    @invariant
    def is_counted(self, key): assert self.call("GET", f"/charges/{{key}}") >= 0
"""


@pytest.mark.parametrize("env", ["sim", pytest.param("netns", marks=pytest.mark.nightly)])
def test_an_application_that_starts_before_its_database_is_started_again(tmp_path, env):
    needs.require("simulator" if env == "sim" else "netns")
    (tmp_path / "shop.py").write_text(NEEDS_DATABASE)
    words = ("--env", env, "--faults", "kill:all", "--fault-rounds", "2", "--rate", "20")
    results, output = run(tmp_path, tmp_path / "shop.py", *words)
    assert results["verdict"] == "valid", output
    ledger = read_ledger(tmp_path / "latest/faults.jsonl")
    kills = {event.id for event in ledger if event.stage is FaultStage.APPLIED}
    exits = (tmp_path / "latest/nodes/app/log").read_text().count("ended by itself")
    assert 2 <= exits <= len(kills)  # The recovery may be killed too.

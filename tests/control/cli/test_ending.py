"""One signal ends a command in the middle of endless work, and nothing is left."""

import os
import signal

import pytest
from tests.control.process_table import Endless, family
from tests.whole_runs import eventually

pytestmark = [pytest.mark.integration, pytest.mark.fresh_interpreter]

SYSTEM = """
from labrys.control.systems.install import packages
from labrys.system import ProcessSystem

class MyDb(ProcessSystem):
    offers = {"get", "put", "cas"}
    option_defaults = {"version": "1"}
    only_nodes = 1
    def command(self, node): return [self.python(node), "busy.py"]
    def client(self, node, access): return None
    @classmethod
    def releases(cls): return ["1", "2"]
"""
OWN = ("--system", "./mydb.py", "--env", "sim", "--faults", "none")
simulates = pytest.mark.integration(needs="simulator")


def endless_tool(folder, name):
    """Return a PATH on which this program never ends, nor does its child."""
    tool = folder / name
    tool.write_text(f"#!/bin/sh\nsleep inf &\ntouch {folder}/begun\nwait\n")
    tool.chmod(0o755)
    return f"{folder}:{os.environ['PATH']}"


@pytest.mark.parametrize(("jobs", "number"), [("1", signal.SIGINT), ("2", signal.SIGTERM)])
def test_a_hunt_in_the_middle_of_a_seed(tmp_path, jobs, number):
    words = ("--no-swarm", "--time-limit", "80000", "--seeds", "1", "--jobs", jobs)
    with Endless(tmp_path, "hunt", *words) as hunt:
        hunt.await_file("runs/*/*/history.jsonl")
        assert hunt.end(number).endswith("exit 130\n")
    assert not list(tmp_path.glob("runs/*/*"))


@simulates
def test_a_hunt_with_a_program_and_a_script_that_never_end(tmp_path):
    (tmp_path / "mydb.py").write_text(f"""{SYSTEM}
    def install(self, node):
        self.upload(node, {{"busy.py": b"while True: pass"}})
        open(f"begun-{{self.seed}}", "w").close()
        if self.seed == 2:
            self.env.run(node, "sleep inf")
""")
    (tmp_path / "none.yaml").write_text("[]")  # with a list of operations there is no first run
    words = ("--no-swarm", "--operations", "none.yaml", "--jobs", "2", "--seed", "1")
    with Endless(tmp_path, "hunt", *OWN, *words) as hunt:
        eventually(lambda: len(family(hunt.process.pid)) >= 7, "both", alive=hunt.process)
        hunt.await_file("begun-1")
        hunt.await_file("begun-2")
        assert "0 of 100 seeds" in hunt.end(signal.SIGTERM)


@pytest.mark.parametrize(
    "words", [("test",), ("test", "--workload", "all"), ("bisect", "--version", "1..2")]
)
def test_a_download(tmp_path, words):
    (tmp_path / "mydb.py").write_text(f"""{SYSTEM}
    @classmethod
    def fetch(cls, env, options): packages.conda("mydb", "")
""")
    environ = {"PATH": endless_tool(tmp_path, "micromamba"), "XDG_CACHE_HOME": str(tmp_path)}
    with Endless(tmp_path, *words, *OWN, **environ) as command:
        command.await_file("begun")
        command.end(signal.SIGTERM)
    assert not list((tmp_path / "labrys/packages/conda").iterdir())


@pytest.mark.integration(needs="netns")
def test_a_trial_of_namespaces(tmp_path):
    with Endless(tmp_path, "doctor", "netns", PATH=endless_tool(tmp_path, "ip")) as doctor:
        doctor.await_file("begun")
        doctor.end(signal.SIGTERM)

"""Nothing of a simulated run looks for its nodes on the real network.

Each run is in an empty network namespace. Its loopback has the address of n1, and a server there
notes whoever comes.
"""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from tests.whole_runs import LABRYS

from labrys.control.systems import example

pytestmark = pytest.mark.integration(needs="netns")

WATCH = """
import select, socket, subprocess, sys
subprocess.run("ip link set lo up && ip address add 10.0.0.1 dev lo", shell=True, check=True)
tcp, udp = socket.create_server(("", 8000)), socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 8000))
code = subprocess.run(sys.argv[1:]).returncode
sys.exit(99 if select.select([tcp, udp], [], [], 0)[0] else code)
"""
HEAD = """\
import contextlib, os, socket, subprocess, msgspec, mydb
from labrys.workloads.registry import WORKLOADS
DIAL = "bash -c ': >/dev/tcp/10.0.0.1/8000'"
class Db(mydb.MyDb):
    port = 8000
"""


def run(folder, text, *words):
    for file in Path(example.__file__).parent.glob("mydb*.py"):
        shutil.copy(file, folder)
    (folder / "db.py").write_text(HEAD + text)
    command = [LABRYS, "test", "--system", "db.py", "--env", "sim", "--nodes", "3", "--seed", "1"]
    command += ["--time-limit", "2", "--rate", "40", *words]
    isolated = ["unshare", "--net", "--map-root-user", sys.executable, "-c", WATCH]
    done = subprocess.run([*isolated, *command], cwd=folder, capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


def test_methods_that_ask_nodes_reach_the_simulated_ones(tmp_path):
    text = """
    def asked(self, node):
        socket.create_connection(self.endpoint(node), 1).close()
        return True
    is_whole = asked
    def members(self):
        return self.nodes
    def transfer_leadership(self, target, timeout_s):
        self.asked("n1")
    def end_states(self, timeout_s, *, give_up):
        files = self.run("n1", f"{DIAL} || echo offline")
        return {"n1": {"seen": [self.asked("n1"), give_up(), self.state("n1"), files]}}
"""
    code, said = run(tmp_path, text, "--faults", "leadership", "--fault-interval", "0.5")
    assert code == 0, said
    states = json.loads((tmp_path / "runs/latest/results.json").read_text())["end_states"]
    assert states == {"n1": {"seen": [True, False, "running", "offline\n"]}}


@pytest.mark.parametrize(
    ("call", "why"),
    [
        ("socket.socket().connect_ex(self.endpoint('n1'))", "db.py:8: this code tries to reach"),
        (
            "socket.socket(2, 2).sendto(b'x', self.endpoint('n1'))",
            "db.py:8: this code tries to reach",
        ),
        ("subprocess.run(DIAL, shell=True)", "db.py:8: this code tries to reach"),
        ("self.run(node, DIAL)", "can use its node's files, but not the network"),
    ],
)
def test_other_methods_are_refused(tmp_path, call, why):
    code, said = run(tmp_path, f"\n    def install(self, node):\n        {call}\n")
    assert code == 4, said
    assert why in said


@pytest.mark.parametrize("system", ["db.py", "raftkv"])
def test_a_workload_is_refused_even_if_it_ignores_the_error(tmp_path, system):
    text = """
def client(*args):
    with contextlib.suppress(Exception):
        socket.create_connection(("10.0.0.1", 8000), 1)
    return WORKLOADS["register"].client(*args)
DIALS = msgspec.structs.replace(WORKLOADS["register"], name="dials", client=client)
"""
    code, said = run(tmp_path, text, "--system", system, "--workload", "db.py:dials")
    assert code == 4, said
    assert "db.py:9: this code tries to reach the simulated node n1" in said

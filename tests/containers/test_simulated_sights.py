"""A program sees the same in a simulated container as in a real one, which is the oracle."""

from pathlib import Path

from tests.containers.compose_command import needed
from tests.containers.engine import simulate_containers

import labrys

SIGHTS = Path(__file__).with_name("sights")
SYSTEM = """
from labrys.system import ProcessSystem

class Looker(ProcessSystem):
    offers = frozenset({"get", "put"})
    healthy_within_s = 60

    def client(self, node, access):
        return Memory()

class Memory(dict):
    put = dict.__setitem__

    def open(self): pass
    def close(self): pass
"""


def seen_in(env, folder):
    fields = {"compose": str(SIGHTS / "compose.yaml"), "services": ["root"], "env": env}
    with labrys.cluster(runs_dir=folder, system=str(folder / "looker.py"), **fields) as cluster:
        cluster.client("n1").put("x", 1)
    return sorted(
        f"{log.parent.name}: {line.split('seen: ', 1)[-1]}"
        for log in cluster.run.path.glob("*/*/log")
        for line in log.read_text().splitlines()
        if "seen: " in line or "unknown system call" in line
    )


def test_users_files_names_and_processes_are_as_in_docker(
    image, tmp_path, monkeypatch, tmp_path_factory
):
    needed()
    simulate_containers(monkeypatch, tmp_path_factory)
    monkeypatch.setenv("BASE", image)
    (tmp_path / "looker.py").write_text(SYSTEM)
    simulated = seen_in("sim", tmp_path)
    assert simulated == seen_in("docker", tmp_path)
    assert {"n1: pid: (1, 0)", "plain-2: secret of root: EACCES"} < {*simulated}

"""In a user's containers, runs and the fixture keep away from the keys of earlier tests."""

import pytest

from labrys.checkers.op import Op, OpType
from labrys.control.environments.docker.containers.user_cluster import ContainersEnvironment
from labrys.control.run.lifecycle import _Run
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.store.new_run import create_run
from labrys.control.systems.registry import find_system
from labrys.control.testing.cluster import Cluster

IN_MEMORY = """
from labrys.system import ProcessSystem

class Client(dict):
    put = dict.__setitem__
    def open(self): ...
    def close(self): ...

class Kept(ProcessSystem):
    offers = frozenset({"get", "put"})
    data = Client()
    def client(self, node, access):
        return self.data
"""


@pytest.fixture
def spec(tmp_path, monkeypatch):
    monkeypatch.setattr(ContainersEnvironment, "address", lambda env, node: "127.0.0.1")
    (tmp_path / "kept.py").write_text(IN_MEMORY)
    return resolve({"system": str(tmp_path / "kept.py"), "attach": True, "services": ["a"]})


def test_a_test_with_a_cluster_does_not_read_what_the_one_before_wrote(spec, tmp_path):
    first, second = (Cluster(spec, tmp_path, model=None, again="") for _ in range(2))
    try:
        first.client().put("x", 1)
        assert (first.client().get("x"), second.client().get("x")) == (1, None)
    finally:
        first.end()
        second.end()
    assert find_system(spec.system).data == {f"{first.run.path.name}/x": 1}


def test_a_run_uses_the_same_prefix(spec, tmp_path):
    directory = create_run(tmp_path, spec)
    run = _Run(spec, directory, RunOptions())
    client = run._clients.at("n1")
    client.open()
    client.invoke(Op(OpType.INVOKE, 0, "write", value=1, key="x"))
    run._recording.close()
    run._journal.close()
    assert find_system(spec.system).data == {f"{directory.path.name}/x": 1}

"""Marks that describe a cluster of a user's own containers."""

from pathlib import Path

import pytest

from labrys.control.environments import registry as environments
from labrys.control.errors import UsageError
from labrys.control.scenario.scenario import Scenario
from labrys.control.store.run_directory import RunDirectory
from labrys.control.testing import inside
from labrys.control.testing.marked import Wishes, cluster_spec

SYSTEM = """\
from labrys.control.systems.process_system import ProcessSystem

class Db(ProcessSystem):
    offers = {"get", "put", "cas"}
    image = IMAGE
    def client(self, node, access): return None
"""


@pytest.fixture(autouse=True)
def every_environment_works(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(environments, "obstacle", lambda name: None)


def test_services_are_the_nodes_of_a_marked_test(tmp_path: Path) -> None:
    system = tmp_path / "db.py"
    system.write_text(SYSTEM.replace("IMAGE", "None"))
    given = {"compose": "c.yaml", "services": ["a", "b"], "system": str(system)}
    spec, _ = cluster_spec("test", given, Wishes(tmp_path))
    assert (spec.env, spec.nodes) == ("containers", 2)


def test_an_image_runs_in_docker_by_default(tmp_path: Path) -> None:
    system = tmp_path / "db.py"
    system.write_text(SYSTEM.replace("IMAGE", "'db:1'"))
    spec, _ = cluster_spec("test", {"system": str(system)}, Wishes(tmp_path))
    assert (spec.env, spec.nodes) == ("docker", 3)


def test_a_system_of_one_node_keeps_that_number(tmp_path: Path) -> None:
    system = tmp_path / "db.py"
    system.write_text(SYSTEM.replace("IMAGE", "'db:1'\n    only_nodes = 1"))
    spec, _ = cluster_spec("test", {"system": str(system)}, Wishes(tmp_path))
    assert spec.node_names == ("n1",)


def test_clients_that_would_leave_the_namespaces_are_refused(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"redis redirects clients to .*env='docker'"):
        cluster_spec("test", {"system": "redis"}, Wishes(tmp_path))
    spec, _ = cluster_spec("test", {"system": "redis", "env": "docker"}, Wishes(tmp_path))
    assert spec.env == "docker"


def test_a_client_outside_of_the_namespaces_can_follow_a_redirect(tmp_path: Path) -> None:
    spec, _ = cluster_spec("test", {"env": "netns"}, Wishes(tmp_path))
    urls = {node: f"http://127.0.0.1:{port}" for port, node in enumerate(spec.node_names, start=1)}
    system = inside._outside(Scenario(spec), RunDirectory(tmp_path), urls)
    assert system.node_at(system.address("n2")) == "n2"
    assert system.endpoint("n2") == ("127.0.0.1", 2)

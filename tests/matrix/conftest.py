"""The places where the store runs. Each fixture `in_PLACE` gives the fields of a spec."""

import json
import shutil
from pathlib import Path
from secrets import token_hex

import pytest
from tests.containers.engine import node_image, simulate_containers
from tests.containers.own_cluster import docker as docker_command
from tests.containers.sshd import Hosts

from labrys.control.environments.docker.environment import DockerEnvironment

HERE = Path(__file__).parent
NODES = ("n1", "n2", "n3")


@pytest.fixture
def store_fields(request, place, flaw):
    """The store with the `flaw` of a test in its `place`."""
    store = {"system": str(HERE / "system.py"), "system_options": {"flaw": flaw}}
    usual = {"workload": "set", "nodes": len(NODES), "seed": 1}
    return {**store, **usual, **request.getfixturevalue(f"in_{place}")}


@pytest.fixture
def in_netns():
    return {"env": "netns"}


@pytest.fixture
def in_local():
    return {"env": "local"}


@pytest.fixture
def in_sim():
    return {"env": "sim"}


@pytest.fixture
def in_native(in_sim):
    return {**in_sim, "cores": 2}  # which puts the nodes on the native kernel


@pytest.fixture
def in_docker():
    node_image()
    return {"env": "docker"}


@pytest.fixture
def in_image(store_image, tmp_path):
    file = tmp_path / "from_image.py"
    file.write_text(f"{(HERE / 'system.py').read_text()}\nStore.image = {store_image!r}\n")
    return {"system": str(file)}


@pytest.fixture
def in_compose(store_image, flaw, tmp_path):
    # Without root, as many images run. The name of a dead node is not looked up outside.
    service = {"image": store_image, "user": "1000", "dns": ["127.0.0.1"]}
    services = {node: {**service, "command": [node, "n1", "/tmp/data", flaw]} for node in NODES}
    file = tmp_path / "compose.yaml"
    file.write_text(json.dumps({"services": services}))
    return {"compose": str(file), "services": list(NODES)}


@pytest.fixture
def in_sim_containers(monkeypatch, tmp_path_factory):
    simulate_containers(monkeypatch, tmp_path_factory)
    return {"env": "sim"}


@pytest.fixture
def in_sim_image(in_image, in_sim_containers):
    return in_image | in_sim_containers


@pytest.fixture
def in_sim_compose(in_compose, in_sim_containers):
    model = json.loads((file := Path(in_compose["compose"])).read_text())
    for service in model["services"].values():
        service["volumes"] = ["/tmp"]
    file.write_text(json.dumps(model))
    return in_compose | in_sim_containers


@pytest.fixture
def in_ssh(hosts, monkeypatch):
    monkeypatch.setenv("HOME", str(hosts.home))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    return {"env": "ssh", "hosts": list(NODES)}


@pytest.fixture(scope="session")
def store_image(tmp_path_factory):
    folder, tag = tmp_path_factory.mktemp("image"), f"labrys-test-matrix:{token_hex(4)}"
    shutil.copy(HERE / "store.py", folder)
    recipe = f'FROM {node_image()}\nCOPY store.py /\nENTRYPOINT ["python3", "/store.py"]\n'
    (folder / "Dockerfile").write_text(recipe)
    docker_command("build", "-q", "-t", tag, str(folder))
    yield tag
    docker_command("rmi", "-f", tag)


@pytest.fixture(scope="session")
def hosts(tmp_path_factory):
    node_image()
    machines = DockerEnvironment(NODES, tmp_path_factory.mktemp("machines"), print)
    machines.require(frozenset({"fuse"}))
    try:
        machines.provision()
        yield Hosts(machines, tmp_path_factory.mktemp("home"))
    finally:
        machines.destroy()

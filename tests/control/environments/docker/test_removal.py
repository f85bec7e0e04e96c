"""Removing containers and networks, from an imitated engine that can lose count of endpoints."""

import threading
from types import SimpleNamespace

import pytest
import requests
from docker.errors import APIError, NotFound

from labrys.control.environments import ownership
from labrys.control.environments.docker import engine, node_image
from labrys.control.environments.docker.environment import DockerEnvironment
from labrys.control.errors import MachineError
from labrys.control.run.heal.docker import heal

DEAD_RUN = {engine.LABEL: "1", engine.RUN: "gone", ownership.OWNER: "garbage"}


def refusal(status, explanation):
    response = requests.Response()
    response.status_code = status
    return (NotFound if status == 404 else APIError)("refused", response, explanation)


class Network:
    def __init__(self, name, *members, miscount=0):
        self.name, self.members, self.count = name, set(members), len(members) + miscount
        self.is_removed = False
        self.reload()

    def reload(self):
        if self.is_removed:
            raise refusal(404, "no such network")
        self.attrs = {"Containers": dict.fromkeys(self.members), "Labels": DEAD_RUN}

    def disconnect(self, container, *, force):
        self.members.remove(container)
        self.count -= 1

    def remove(self):
        self.reload()
        if self.count:
            raise refusal(403, f"network {self.name} has active endpoints")
        self.is_removed = True


class Container:
    status = "exited"
    labels = DEAD_RUN

    def __init__(self, name, network, together=None):
        self.id = self.name = name
        self.network, self.together = network, together
        self.is_removed = False

    def remove(self, *, force, v):
        if self.is_removed:
            raise refusal(404, "no such container")
        count = self.network.count
        if self.together:
            self.together.wait(10)
        if self.id in self.network.members:
            self.network.members.remove(self.id)
            self.network.count = count - 1
        self.is_removed = True


@pytest.fixture
def imitate(monkeypatch):
    """Give the engine containers and networks, and a volume; return the list of its volumes."""

    def install(containers, networks):
        volumes = [SimpleNamespace(remove=lambda: volumes.clear())]
        client = SimpleNamespace(
            containers=SimpleNamespace(list=lambda **_: containers),
            networks=SimpleNamespace(list=lambda **_: networks),
            volumes=SimpleNamespace(list=lambda **_: list(volumes)),
            close=lambda: None,
        )
        monkeypatch.setattr(engine, "connect", lambda: client)
        return volumes

    return install


def test_containers_are_removed_at_once_without_confusing_the_count():
    names = ("n1", "n2", "n3")
    network, together = Network("net", *names), threading.Barrier(len(names))
    containers = [Container(name, network, together) for name in names]
    assert engine.remove(containers, iter([network])) == {}
    assert all(each.is_removed for each in (*containers, network))


def test_a_container_that_cannot_be_disconnected_is_still_removed():
    def refuse(container, *, force):
        raise refusal(500, "container is marked for removal")

    network = Network("net", "n1")
    network.disconnect = refuse
    assert engine.remove([Container("n1", network)], [network]) == {}
    assert network.is_removed


def test_a_network_that_is_already_gone_is_no_error():
    network = Network("net")
    network.remove()
    assert engine.remove([], [network]) == {}


def test_a_miscounted_network_does_not_fail_the_run(imitate, tmp_path):
    stuck, other, said = Network("stuck", "n1", miscount=1), Network("other"), []
    container = Container("n1", stuck)
    volumes = imitate([container], [stuck, other])
    DockerEnvironment(("n1",), tmp_path, said.append).destroy()
    (line,) = said
    assert "the empty network stuck" in line
    assert "restart Docker" in line
    assert (container.is_removed, other.is_removed, volumes) == (True, True, [])


def test_a_network_that_is_still_in_use_fails_the_run(imitate, tmp_path):
    network = Network("net", "stranger")
    network.disconnect = lambda container, *, force: None
    imitate([], [network])
    with pytest.raises(MachineError, match=r"clean-up failed.*active endpoints"):
        DockerEnvironment(("n1",), tmp_path, print).destroy()


def test_an_empty_network_that_stays_for_another_reason_fails_the_run(imitate, tmp_path):
    def refuse():
        raise refusal(500, "cannot delete the bridge")

    network = Network("net")
    network.remove = refuse
    imitate([], [network])
    with pytest.raises(MachineError, match=r"clean-up failed.*cannot delete the bridge"):
        DockerEnvironment(("n1",), tmp_path, print).destroy()


def test_heal_removes_everything_but_a_miscounted_network(imitate, monkeypatch):
    monkeypatch.setattr(node_image, "remove_stale_work", list)
    monkeypatch.setattr(ownership, "lives", lambda labels: False)
    stuck = Network("stuck", miscount=1)
    volumes = imitate([Container("n1", stuck)], [stuck, Network("other")])
    healed = heal(print)
    assert (healed.removed, healed.standing, volumes) == (("n1", "other"), (), [])
    (failure,) = healed.failures
    assert "the empty network stuck" in failure

"""Containers of a user's cluster: which are found, and which are refused."""

from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any, cast

import docker
import pytest
from docker.models.containers import Container

from labrys.control.environments.docker.containers.discovery import SERVICE, Cluster, find, owners
from labrys.control.errors import UsageError


def container(
    name: str, *networks: str, service: str = "", ipv6: str = "", paused: bool = False, **host: Any
) -> Container:
    logs = {"LogConfig": {"Type": "json-file"}}
    attrs = {
        "HostConfig": {"Privileged": False, "NetworkMode": "net", "PidMode": "", **logs, **host},
        "State": {"Paused": paused},
        "NetworkSettings": {"Networks": {each: {"GlobalIPv6Address": ipv6} for each in networks}},
    }
    labels = {SERVICE: service, "com.docker.compose.container-number": name[-1]}
    client = SimpleNamespace(containers=SimpleNamespace(get=lambda name: container(name, "back")))
    return cast(Container, SimpleNamespace(name=name, labels=labels, attrs=attrs, client=client))


def engine_with(*containers: Container) -> docker.DockerClient:
    listing = SimpleNamespace(list=lambda **_: list(containers))
    return cast(docker.DockerClient, SimpleNamespace(containers=listing))


def test_a_container_is_found_by_its_name_or_its_service() -> None:
    db1, db2, web = container("x_db1_1", service="db1"), container("db2"), container("web")
    assert find(engine_with(web, db2, db1), Cluster(("db1", "db2"))) == [db1, db2]


def test_a_replica_is_found_by_its_number() -> None:
    one, two = container("x-app-1", service="app"), container("x-app-2", service="app")
    assert find(engine_with(one, two), Cluster(("app:2", "app:1"))) == [two, one]


def test_a_service_needs_exactly_one_running_container() -> None:
    there = engine_with(container("a_db_1", service="db"), container("b_db_1", service="db"))
    with pytest.raises(UsageError, match=r"db has several containers.*: a_db_1, b_db_1$"):
        find(there, Cluster(("db",)))
    with pytest.raises(UsageError, match=r"db9 is not a running container .*: a_db_1, b_db_1$"):
        find(there, Cluster(("db9",)))


def test_nodes_have_any_networks_or_that_of_another_container() -> None:
    cluster = {"a": container("1", "back", "front"), "b": container("2", "other")}
    cluster["c"] = container("3", NetworkMode="container:agent")
    assert [owner.name for owner in owners(cluster).values()] == ["1", "2", "agent"]


@pytest.mark.parametrize(
    ("second", "told"),
    [
        (container("c", "back", Privileged=True), "is privileged, .*remove `privileged`"),
        (container("c", "host", NetworkMode="host"), r"no network of its own .*mode: host\)"),
        (container("c", NetworkMode="container:b"), "db1, db2: both share the network of b"),
        (container("c", "back", LogConfig={"Type": "none"}), "has logging disabled"),
        (container("c", "back", PidMode="host"), "remove `pid: host`"),
        (container("c", "back", paused=True), "is paused; unpause it first"),
        (container("c", "back", ipv6="fd00::2"), "db2: has an IPv6 address"),
    ],
)
def test_containers_that_faults_cannot_be_kept_to_are_refused(second: Container, told: str) -> None:
    cluster: Mapping[str, Container] = {"db1": container("b", "back", "front"), "db2": second}
    with pytest.raises(UsageError, match=told):
        owners(cluster)

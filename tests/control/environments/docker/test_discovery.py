"""Containers of a user's cluster: which are found, and which are refused."""

from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any, cast

import docker
import pytest
from docker.models.containers import Container

from labrys.control.environments.docker.discovery import SERVICE, Cluster, common_network, find
from labrys.control.errors import UsageError


def container(
    name: str, *networks: str, service: str = "", ipv6: str = "", paused: bool = False, **host: Any
) -> Container:
    attrs = {
        "HostConfig": {"Privileged": False, "NetworkMode": "net", "PidMode": "", **host},
        "State": {"Paused": paused},
        "NetworkSettings": {"Networks": {each: {"GlobalIPv6Address": ipv6} for each in networks}},
    }
    return cast(Container, SimpleNamespace(name=name, labels={SERVICE: service}, attrs=attrs))


def engine_with(*containers: Container) -> docker.DockerClient:
    listing = SimpleNamespace(list=lambda **_: list(containers))
    return cast(docker.DockerClient, SimpleNamespace(containers=listing))


def test_a_container_is_found_by_its_name_or_its_service() -> None:
    db1, db2, web = container("x_db1_1", service="db1"), container("db2"), container("web")
    assert find(engine_with(web, db2, db1), Cluster(("db1", "db2"))) == [db1, db2]


def test_a_service_needs_exactly_one_running_container() -> None:
    there = engine_with(container("a_db_1", service="db"), container("b_db_1", service="db"))
    with pytest.raises(UsageError, match=r"db has several containers.*: a_db_1, b_db_1$"):
        find(there, Cluster(("db",)))
    with pytest.raises(UsageError, match=r"db9 is no running container .*: a_db_1, b_db_1$"):
        find(there, Cluster(("db9",)))


def test_the_network_of_a_cluster_is_the_one_that_all_share() -> None:
    cluster = {"db1": container("1", "back", "front"), "db2": container("2", "back")}
    assert common_network(cluster) == "back"


@pytest.mark.parametrize(
    ("second", "told"),
    [
        (container("c", "back", Privileged=True), "is privileged: .*remove `privileged`"),
        (container("c", "host", NetworkMode="host"), r"no network of its own .*mode: host\)"),
        (container("c", NetworkMode="container:12"), "no network of its own"),
        (container("c", "back", PidMode="host"), "remove `pid: host`"),
        (container("c", "back", paused=True), "is paused; continue it first"),
        (container("c", "other"), "db1, db2: have no network in common"),
        (container("c", "back", "front"), "networks back and front in common"),
        (container("c", "back", ipv6="fd00::2"), "db2: has an IPv6 address"),
    ],
)
def test_containers_that_faults_cannot_be_kept_to_are_refused(second: Container, told: str) -> None:
    cluster: Mapping[str, Container] = {"db1": container("b", "back", "front"), "db2": second}
    with pytest.raises(UsageError, match=told):
        common_network(cluster)

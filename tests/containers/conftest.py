"""The images and containers that these tests share."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from tests.containers import own_cluster
from tests.containers.engine import node_image

from labrys.control.environments.docker.environment import DockerEnvironment

MakeEnvironment = Callable[..., DockerEnvironment]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Give every test here enough time to build a base image first."""
    here = Path(__file__).parent
    for item in items:
        if item.path.parent == here:
            item.add_marker(pytest.mark.timeout(1800))


@pytest.fixture(scope="session", autouse=True)
def image() -> str:
    """The tag of the node image, built if need be."""
    return node_image()


@pytest.fixture(scope="session")
def store(image: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The image of a store that knows nothing of labrys; removed at the end."""
    own_cluster.build(image, tmp_path_factory.mktemp("store"))
    yield own_cluster.IMAGE
    own_cluster.docker("rmi", "-f", own_cluster.IMAGE)


@pytest.fixture(scope="session")
def cluster(image: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[DockerEnvironment]:
    """Five nodes for all tests that do not break them."""
    env = DockerEnvironment(
        ("n1", "n2", "n3", "n4", "n5"), tmp_path_factory.mktemp("cluster"), print
    )
    try:
        env.provision()
        yield env
    finally:
        env.destroy()


@pytest.fixture
def make_environment(image: str, tmp_path: Path) -> Iterator[MakeEnvironment]:
    """Return a function that makes an environment, not provisioned; destroyed after the test."""
    made: list[DockerEnvironment] = []

    def make(*nodes: str, run_dir: Path = tmp_path) -> DockerEnvironment:
        made.append(DockerEnvironment(nodes, run_dir, print))
        return made[-1]

    yield make
    for env in made:
        env.destroy()

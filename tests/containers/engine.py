"""The Docker engine for tests: they are skipped without one, except in CI, where they fail."""

import os
from contextlib import suppress
from functools import cache

import pytest

from labrys.control.environments.docker import environment as docker
from labrys.control.environments.docker.node_image import ensure_image
from labrys.control.sim._containers import requirements
from labrys.control.systems import packages


@cache
def node_image() -> str:
    """Return the tag of the node image, built if need be."""
    reason = docker.probe()
    if reason is not None:
        if os.environ.get("CI") == "true":
            pytest.fail(reason)
        pytest.skip(reason)
    return ensure_image(print)


def simulate_containers(patch: pytest.MonkeyPatch, folders: pytest.TempPathFactory) -> None:
    """Let this test export images into a cache that all tests share, and that ends with them."""
    node_image()
    if reason := requirements.obstacle():
        pytest.skip(reason)
    base = folders.getbasetemp()
    cache = (base.parent if "PYTEST_XDIST_WORKER" in os.environ else base) / "cache"
    (cache / "labrys").mkdir(parents=True, exist_ok=True)
    packages.cache().mkdir(parents=True, exist_ok=True)
    with suppress(FileExistsError):
        (cache / "labrys" / packages.cache().name).symlink_to(packages.cache())
    patch.setenv("XDG_CACHE_HOME", str(cache))

"""The node image and the image cache that container tests share."""

import os
from contextlib import suppress
from functools import cache

import pytest
from tests import needs

from labrys.control.environments.docker.node_image import ensure_image
from labrys.control.systems.install import packages


@cache
def node_image() -> str:
    """Return the tag of the node image, built if need be."""
    needs.require("docker")
    return ensure_image(print)


def simulate_containers(patch: pytest.MonkeyPatch, folders: pytest.TempPathFactory) -> None:
    """Let this test export images into a cache that all tests share, and that ends with them."""
    node_image()
    needs.require("simulated-containers")
    base = folders.getbasetemp()
    cache = (base.parent if "PYTEST_XDIST_WORKER" in os.environ else base) / "cache"
    (cache / "labrys").mkdir(parents=True, exist_ok=True)
    packages.cache().mkdir(parents=True, exist_ok=True)
    with suppress(FileExistsError):
        (cache / "labrys" / packages.cache().name).symlink_to(packages.cache())
    patch.setenv("XDG_CACHE_HOME", str(cache))

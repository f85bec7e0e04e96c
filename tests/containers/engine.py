"""The Docker engine for tests: they are skipped without one, except in CI, where they fail."""

import os
from functools import cache

import pytest

from labrys.control.environments.docker import environment as docker
from labrys.control.environments.docker.node_image import ensure_image


@cache
def node_image() -> str:
    """Return the tag of the node image, built if need be."""
    reason = docker.probe()
    if reason is not None:
        if os.environ.get("CI") == "true":
            pytest.fail(reason)
        pytest.skip(reason)
    return ensure_image(print)

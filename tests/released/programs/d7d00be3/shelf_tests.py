"""A system that keeps its data for ever is not excused as a cache."""

import pytest

from labrys.system import DefiniteError, IndefiniteError


@pytest.mark.labrys(system="./shelf.py", env="sim", seed=1, system_options={"habit": "forgets"})
def test_a_dead_store_serves_nothing(cluster):
    client = cluster.client()
    client.put("x", 1)
    cluster.kill("n1")
    with pytest.raises((DefiniteError, IndefiniteError)):
        client.get("x")

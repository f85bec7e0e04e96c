"""Tests with the `cluster` fixture."""

import pytest

DB = {"system": "./db.py", "env": "sim", "seed": 1}
FORGETS = {**DB, "nodes": 1, "system_options": {"habit": "forgets"}}


@pytest.mark.labrys(**DB, nodes=3)
def test_standby(cluster):
    cluster.client("n1").put("x", 1)
    assert cluster.client("n1").get("x") == 1
    assert cluster.client("n3").invoke("read", key="x").type == "fail"


@pytest.mark.labrys(**FORGETS)
def test_dead_cache(cluster):
    client = cluster.client("n1")
    client.put("x", 1)
    assert client.get("x") == 1
    cluster.kill("n1")
    assert client.invoke("read", key="x").type == "fail"


@pytest.mark.labrys(**FORGETS)
def test_restart(cluster):
    cluster.client("n1").put("x", 1)
    cluster.kill("n1")
    cluster.heal()
    cluster.client("n1").get("x")

"""Tests that leave it to the final reads to find a loss."""

import pytest

DB = {"system": "./db.py", "env": "sim", "seed": 1, "nodes": 1}
FORGETS = {**DB, "system_options": {"habit": "forgets"}}


@pytest.mark.labrys(**DB)
def test_durable(cluster):
    cluster.client().put("x", 1)
    cluster.kill("n1")


@pytest.mark.labrys(**FORGETS)
def test_kill(cluster):
    cluster.client().put("x", 1)
    cluster.kill("n1")


@pytest.mark.labrys(**FORGETS)
def test_outage_and_heal(cluster):
    cluster.client().put("x", 1)
    cluster.kill("n1")
    cluster.client().invoke("read", key="x")
    cluster.heal()


@pytest.mark.labrys(**DB, system_options={"habit": "drops-writes"})
def test_loss_before_an_outage(cluster):
    client = cluster.client()
    client.put("x", 1)
    client.put("x", 2)
    client.get("x")
    cluster.kill("n1")
    client.invoke("read", key="x")

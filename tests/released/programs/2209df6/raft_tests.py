"""Tests of the built-in store, for the pytest plugin."""

import pytest

RAFT = {"env": "sim", "nodes": 3, "seed": 1}


def write_around_a_partition(cluster):
    leader = cluster.leader()
    cluster.client(leader).put("x", 1)
    cluster.partition([leader])
    others = [node for node in cluster.nodes if node != leader]
    client = cluster.client(cluster.leader(among=others))
    client.put("x", 2)
    assert client.get("x") == 2
    cluster.client(leader).invoke("read", key="x")
    cluster.heal()


@pytest.mark.labrys(**RAFT)
def test_correct(cluster):
    write_around_a_partition(cluster)


@pytest.mark.labrys(**RAFT, bug="stale-read")
def test_stale(cluster):
    write_around_a_partition(cluster)


@pytest.mark.labrys(**RAFT, workload="set", time_limit=2, rate=30)
def test_run(labrys_run):
    assert labrys_run.results["checkers"]["availability"]["verdict"] == "valid"

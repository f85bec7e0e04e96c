"""A test with a cluster is judged by the checkers of a run, and so is what it stored."""

import json
from pathlib import Path
from typing import Any

import pytest
from tests.control.judging.flags import reading

import labrys
from labrys.control.judging.offline.check import check_paths
from labrys.control.systems.builtin.raftkv import RaftKv
from labrys.control.testing.cluster import Cluster

pytestmark = pytest.mark.integration

FALSE = {
    "message": "warm", "assert_type": "always", "hit": True, "must_hit": True, "condition": False,
}  # fmt: skip


def verdicts(cluster: Cluster, capsys: pytest.CaptureFixture[str]) -> dict[str, str]:
    """Return what each checker said, which `labrys check` has to say again."""
    stored = cluster.run.results_json()
    check_paths([str(cluster.run.path)], cluster.run.path, reading(), as_json=True)
    again = json.loads(capsys.readouterr().out)
    assert (again["verdict"], again["checkers"]) == (stored["verdict"], stored["checkers"])
    return {name: result["verdict"] for name, result in stored["checkers"].items()}


def test_results_have_the_fields_of_every_run(tmp_path: Path) -> None:
    with labrys.cluster(env="sim", seed=1, runs_dir=tmp_path) as cluster:
        pass
    results = cluster.run.results_json()
    run = labrys.run_test(env="sim", nodes=3, time_limit=0.1, seed=1, runs_dir=tmp_path)
    assert results.keys() == run.results.keys()
    assert results["release"] == labrys.__version__


def test_replicas_are_compared_after_the_faults_that_a_test_left(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with labrys.cluster(env="sim", seed=1, runs_dir=tmp_path, model="register") as cluster:
        cluster.kill("n3")
        client = cluster.client(cluster.leader())
        client.put("x", 1)
        client.get("x")
    names = ("linearizable", "agreement", "raft", "logs", "evidence")
    assert verdicts(cluster, capsys) == dict.fromkeys(names, "valid")


def test_diverging_replicas_are_invalid(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def end_states(system: RaftKv, timeout_s: float, **_: Any) -> dict[str, Any]:
        return {node: {"applied": 1, "state_hash": node} for node in system.env.nodes}

    monkeypatch.setattr(RaftKv, "end_states", end_states)
    with labrys.cluster(env="sim", seed=1, runs_dir=tmp_path) as cluster:
        pass
    assert verdicts(cluster, capsys)["agreement"] == "invalid"


def test_false_assertion_is_invalid(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with labrys.cluster(env="sim", seed=1, runs_dir=tmp_path) as cluster:
        folder = cluster.run.node("n1")
        folder.mkdir(parents=True)
        (folder / "said").write_text(json.dumps({"antithesis_assert": FALSE}) + "\n")
    assert verdicts(cluster, capsys)["properties"] == "invalid"

"""labrys from Python, as a notebook uses it."""

from importlib.metadata import version
from pathlib import Path

import pytest

import labrys
from labrys.control.errors import UsageError

pytestmark = pytest.mark.integration


def test_package_knows_its_version() -> None:
    assert labrys.__version__ == version("labrys")


def test_run_has_verdict_history_and_page(tmp_path: Path) -> None:
    run = labrys.run_test(env="sim", time_limit=1, seed=1, runs_dir=tmp_path)
    assert run.verdict == "valid"
    assert len(run.history) == len(list(run.history)) > 100
    assert f"<History of {len(run.history)} operations: " in repr(run.history)
    assert "verdict VALID" in str(run)


def test_cluster_is_judged_after_its_block(tmp_path: Path) -> None:
    with labrys.cluster(env="sim", seed=1, runs_dir=tmp_path) as cluster:
        cluster.client("n1").put("x", 1)
        cluster.partition(["n1"])
        cluster.heal()
        assert cluster.client("n2").get("x") == 1
    assert cluster.judged.verdict == "valid"
    assert "re-run     labrys.cluster(env='sim', seed=1)" in str(cluster.judged)


@pytest.mark.nightly_cases("netns")
@pytest.mark.parametrize(
    "env", ["sim", pytest.param("netns", marks=pytest.mark.integration(needs="netns"))]
)
def test_one_node_is_a_cluster_with_nothing_to_cut(tmp_path: Path, env: str) -> None:
    with labrys.cluster(env=env, nodes=1, seed=1, runs_dir=tmp_path) as cluster:
        cluster.client().put("x", 1)
        with pytest.raises(UsageError, match=r"all nodes \(n1\) are in one group"):
            cluster.partition(["n1"])
        cluster.restart("n1")
        cluster.heal()
        assert cluster.client().get("x") == 1
    assert cluster.judged.verdict == "valid"


def test_wrong_field_is_named_with_the_function(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"labrys.run_test: unknown option 'fautls'"):
        labrys.run_test(fautls="kill", runs_dir=tmp_path)

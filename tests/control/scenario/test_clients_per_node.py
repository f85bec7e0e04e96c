"""A concurrency such as `2n` is a multiple of the nodes that serve clients."""

from pathlib import Path

import pytest

from labrys.control.errors import UsageError
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec

WITH_WORKER = str(Path(__file__).parents[1] / "sim/episodes/working.py")


@pytest.mark.parametrize(
    ("fields", "clients"),
    [({}, 10), ({"nodes": 3}, 6), ({"system": WITH_WORKER, "roles": {"app": 2, "worker": 3}}, 4)],
)
def test_it_counts_the_nodes_that_serve_clients(fields, clients):
    assert resolve({"env": "sim", "concurrency": "2n", **fields}).concurrency == clients


def test_a_spec_file_may_have_it(tmp_path):
    (file := tmp_path / "spec.yaml").write_text("env: sim\nnodes: 3\nconcurrency: 4n\n")
    assert resolve(read_spec(file)).concurrency == 12


@pytest.mark.parametrize("text", ["0n", "n", "1.5n", "two", "5000n"])
def test_a_wrong_one_is_refused(text):
    with pytest.raises(UsageError, match="--concurrency"):
        resolve({"env": "sim", "concurrency": text})

"""Tests and clusters for scripts and notebooks, without pytest."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from labrys.control.testing.cluster import Cluster
from labrys.control.testing.marked import Run, Wishes, cluster_spec, run_marked


def run_test(*, runs_dir: Path | str = "runs", **fields: Any) -> Run:
    """Run one test and return its verdict, results and history. Print the result for a summary.

    `fields` are spec fields: the flags of `labrys test`, with `_` in place of `-`. Raises
    LabrysError if the test cannot run.
    """
    return run_marked(None, fields, Wishes(Path(runs_dir), where="labrys.run_test"))


@contextmanager
def cluster(*, runs_dir: Path | str = "runs", **fields: Any) -> Iterator[Cluster]:
    """Start a cluster for a `with` block, in which you inject faults and run operations yourself.

    After the block, the cluster's `judged` attribute holds the verdict on its nodes and on the
    history of its clients.
    """
    wishes = Wishes(Path(runs_dir), where="labrys.cluster")
    spec, model = cluster_spec("cluster", fields, wishes)
    again = ", ".join(f"{name}={value!r}" for name, value in {**fields, "seed": spec.seed}.items())
    made = Cluster(spec, wishes.runs_dir, model=model, again=f"labrys.cluster({again})")
    try:
        made.begin()
        yield made
        made.conclude()
    finally:
        made.end()

"""Modules and names that moved are served at their old paths."""

import subprocess
import sys

import pytest


def test_a_module_that_moved_is_the_same_module_and_says_where_it_is():
    code = """
import warnings
with warnings.catch_warnings(record=True) as caught:
    warnings.simplefilter("always")
    import labrys.workloads.kv
    from labrys.control.spec import resolve
    from labrys.node.raft import Raft
print(*(f"{Path(each.filename).name} {each.message}" for each in caught), sep="\\n")
import labrys.workloads.http_store, labrys.control.spec.spec
assert labrys.workloads.kv is labrys.workloads.http_store
assert resolve is labrys.control.spec.spec.resolve
"""
    done = subprocess.run(
        [sys.executable, "-c", f"from pathlib import Path{code}"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert list(dict.fromkeys(done.stdout.splitlines())) == [
        "<string> labrys.workloads.kv is labrys.workloads.http_store now",
        "<string> labrys.control.spec.resolve is labrys.control.spec.spec.resolve now",
        "<string> labrys.node.raft.Raft is labrys.node.raft.core.Raft now",
    ]


def test_a_name_that_never_was_there_is_missing():
    with pytest.raises(ImportError, match="cannot import name 'nothing'"):
        from labrys.control.spec import nothing  # noqa: F401

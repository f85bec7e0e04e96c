"""Causes and regression tests of a cluster try the faults that its moves lack."""

import json
import shutil
from pathlib import Path

import pytest
from benchmarks.yardstick._stores import HERE
from tests.whole_runs import labrys

from labrys.control.experiments.regression.variations import moves_without, with_other_faults
from labrys.control.judging.failures.causes import can_show_as
from labrys.control.scenario.resolve import resolve

MOVES = [{"away": ["partition"], "read_last": True}]
TEST = {"env": "sim", "seed": 1, "nodes": 3, "moves": MOVES, "regression": True}


def test_the_last_variation_draws_moves_with_all_faults():
    *_, last = with_other_faults(resolve(TEST), (), ["power"])
    assert isinstance(last.moves, int)
    assert {*last.fault_kinds} == {"partition", "pause", "kill"}


@pytest.mark.parametrize(
    ("kind", "others"),
    [("partition", {"pause", "kill", "power"}), ("kill", {"partition", "pause"})],
)
def test_a_needed_kind_is_checked_with_moves_that_lack_it(kind, others):
    assert {*moves_without(resolve(TEST), kind).fault_kinds} == others


@pytest.mark.nightly
@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(("flaw", "code"), [(None, 0), ("ack-before-flush", 1)])
def test_only_a_store_that_never_flushes_is_spared_power_failures(
    tmp_path, monkeypatch, flaw, code
):
    monkeypatch.chdir(shutil.copytree(HERE / "raft", tmp_path / "raft"))
    if flaw is None:
        Path("storage.py").write_text(Path("storage.py").read_text().replace("os.fsync(", "int("))
    system = {"system": "./system.py", "workload": "append"}
    system |= {"system_options": {"flaw": flaw}} if flaw else {}
    Path("test.yaml").write_text(json.dumps(TEST | system))
    done = labrys("test", "test.yaml")
    assert done.returncode == code, done.stdout + done.stderr
    assert ("left out the fault power" in done.stdout) == (not code)


def test_lists_that_disagree_can_show_as_a_loss_but_not_as_a_stale_read():
    assert can_show_as("reads-disagree", "lost")
    assert can_show_as("lost", "reads-disagree")
    assert not can_show_as("reads-disagree", "stale")

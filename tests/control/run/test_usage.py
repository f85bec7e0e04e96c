"""Sampling what the program on a node uses."""

import os
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from tests.control.run.loopback import LoopbackEnvironment
from tests.whole_runs import eventually

from labrys.checkers.fault import FaultStage
from labrys.control.environments import process
from labrys.control.nemesis.ledger import Ledger
from labrys.control.run.diagnostics import resource_watch, usage
from labrys.control.store.files.resources import read_usage

pytestmark = pytest.mark.integration

PROGRAM = """
import os, signal
if not os.fork():
    held = b"x" * (40 << 20), [os.dup(0) for _ in range(50)]
    os.mkdir("my data")
    with open("my data/file", "wb") as file:
        file.write(os.urandom(1 << 20))
    os.mkdir("ready")
signal.pause()
"""


@pytest.fixture
def system(tmp_path, monkeypatch):
    monkeypatch.setattr(usage, "_SIZE_WITHIN_S", 9)
    env = LoopbackEnvironment(("n1",), tmp_path, print)
    env.provision()
    process.start(env, "n1", "db", [sys.executable, "-S", "-c", PROGRAM], str(tmp_path / "log"))
    try:
        eventually(Path(env.home("n1"), "ready").exists, "the program is ready")
        yield SimpleNamespace(env=env, process_name="db", data_dir=lambda node: "my data")
    finally:
        process.kill(env, "n1", "db")


def test_children_count_even_while_paused_and_a_dead_program_has_no_figures(system):
    process.signal(system.env, "n1", "db", "STOP")
    figures = usage.measure(system, "n1")
    assert 40 <= figures["memory_bytes"] >> 20 < 80
    assert 56 <= figures["open_files"] < 70
    assert figures["data_bytes"] >> 20 == 1
    process.kill(system.env, "n1", "db")
    assert usage.measure(system, "n1") == {}


def test_a_disk_that_hangs_costs_only_the_data_size(system, monkeypatch):
    monkeypatch.setattr(usage, "_SIZE_WITHIN_S", 0.05)
    os.mkfifo(Path(system.env.home("n1"), "my data/.labrys-disk"))
    figures = usage.measure(system, "n1")
    assert "memory_bytes" in figures
    assert "data_bytes" not in figures


def test_a_starved_or_failing_node_is_skipped(tmp_path, monkeypatch):
    nodes = ("starved", "healed", "failing")
    figures = {"starved": {}, "healed": {}}
    monkeypatch.setattr(resource_watch, "measure", lambda part, node: figures[node])
    monkeypatch.setattr(resource_watch, "_LAST_SAMPLE_WITHIN_S", 60)
    stage = SimpleNamespace(system=SimpleNamespace(nodes=nodes), clock_ns=int)
    with Ledger(tmp_path / "faults.jsonl", int, is_durable=False) as ledger:
        for number in (0, 1):
            ledger.record(number, FaultStage.PLANNED, "oom", targets=[nodes[number]])
        ledger.record(1, FaultStage.UNDONE, "oom")
        watch = resource_watch.ResourceWatch(stage, tmp_path, lambda: ledger.active)
        watch.begin()
        watch.end()
    assert {each.node for each in read_usage(tmp_path)} == {"healed"}

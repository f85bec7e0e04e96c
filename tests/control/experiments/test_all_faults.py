"""`--faults all` has every fault that the environment can inject and the system survives."""

from pathlib import Path

import pytest

from labrys.checkers.fault_kinds import ALL
from labrys.control.experiments import single
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve

SYSTEM = """
from labrys.system import Fault, ProcessSystem

class Client:
    def get(self, key): ...
    def put(self, key, value): ...
    def cas(self, key, old, new): ...

class Db(ProcessSystem):
    port = 7000
    offers = ("get", "put", "cas")
    def command(self, node): return ["db"]
    def client(self, node, access): return Client()
"""
OWN_RESTART = """
class Restart(Fault):
    def apply(self, node): ...
"""
ADDED = {"answers", "silence", "restart", "age", "fragment"}


@pytest.fixture(autouse=True)
def with_native_kernel(monkeypatch):
    monkeypatch.setattr(single.requirements, "obstacle", lambda: None)


def of_all(**fields):
    """Return the simulated kinds, and the lines about the others by kind."""
    said = []
    spec = single.without_impossible(
        resolve({"env": "sim", "faults": ["all"], **fields}), said.append
    )
    left_out = {line.split()[4].rstrip(","): line for line in said}
    assert sorted([*spec.fault_kinds, *left_out]) == sorted(ALL)
    return {*spec.fault_kinds}, left_out


def written(folder: Path, more: str = "") -> str:
    (folder / "db.py").write_text(SYSTEM + more)
    return str(folder / "db.py")


def test_all_includes_lost_responses_and_routine_events(tmp_path):
    assert of_all(system=written(tmp_path))[0] >= ADDED


def test_all_keeps_to_what_the_system_survives(tmp_path):
    kinds, _ = of_all(system=written(tmp_path, '    survives_faults = ["kill"]\n'))
    assert kinds == {"kill", "restart", "fragment"}


def test_a_fault_that_needs_a_setting_is_named():
    line = of_all(system="nats", workload="set")[1]["upgrade"]
    assert "needs a setting: specify the target version" in line


def test_all_does_not_inject_an_own_fault_with_a_built_in_name(tmp_path):
    assert "the system's own fault" in of_all(system=written(tmp_path, OWN_RESTART))[1]["restart"]


def test_all_has_no_graceful_restart_without_the_native_kernel(tmp_path, monkeypatch):
    monkeypatch.setattr(single.requirements, "obstacle", lambda: "not x86-64")
    assert "not x86-64" in of_all(system=written(tmp_path))[1]["restart"]
    assert "restart" in of_all()[0], "raftkv's simulator needs no kernel"


def test_a_stored_run_of_the_narrower_all_keeps_its_faults():
    stored = ALL[: ALL.index("membership") + 1]
    spec = single.without_impossible(resolve({"env": "sim", "faults": stored}), print)
    assert len(stored) == 18
    assert spec.faults == stored
    assert f"--faults {','.join(stored)}" in rerun_command(spec)

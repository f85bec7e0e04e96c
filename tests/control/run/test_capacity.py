"""A run that would outgrow the disk or the memory warns, and ends in time."""

import re
from types import SimpleNamespace

import pytest
from tests.control.suite.suite_command import Suite
from tests.whole_runs import labrys

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.base.interruption import Interruption
from labrys.control.judging.long import memory
from labrys.control.run.steps import capacity
from labrys.control.run.steps.stop import Reason, Stop
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario

WEAK = {"workload": "list-append", "workload_options": {"level": "serializable"}}


@pytest.mark.parametrize(
    ("fields", "disk_mib", "memory_mib", "lack"),
    [
        ({}, (9_000, 1), (9_000, 1), None),
        ({}, (10, 0.001), (100, 0), None),
        ({}, (500, 1), (9_000, 0), "disk space"),
        ({}, (9_000, 0), (500, 1), "memory"),
        ({"workload": "list-append"}, (9_000, 0), (90_000, 0), None),
        (WEAK, (9_000, 0), (90_000, 0), "memory for the check"),
    ],
)
def test_it_warns_once_and_ends_in_time(tmp_path, monkeypatch, fields, disk_mib, memory_mib, lack):
    def free(at_first, used_per_s):
        return at_first - used_per_s * second

    def disk_usage(path):
        return SimpleNamespace(free=free(*disk_mib) * memory.MIB)

    monkeypatch.setattr(capacity.shutil, "disk_usage", disk_usage)
    monkeypatch.setattr(memory, "memory_left_mib", lambda: free(*memory_mib))
    monkeypatch.setattr(memory, "resident_mib", lambda: 50)
    scenario = Scenario(resolve({"env": "sim", "time_limit": 1000.0} | fields))
    said, stop = [], Stop(Interruption())
    watch = capacity.Capacity(scenario, tmp_path, lambda: 0, said.append, stop)
    watch.see(Op(OpType.INFO, NEMESIS, "phase", 0, 0, value="main"))
    for second in range(1000):
        watch.see(Op(OpType.OK, 0, "read", index=second * 8_000, time=second * 10**9))
        if stop.is_set():
            break
    assert min(free(*disk_mib), free(*memory_mib)) > 0
    assert [f"for lack of {lack};" in line for line in said] == ([True, True] if lack else [])
    assert stop.detail(Reason.NO_ROOM) == (said[-1] if lack else None)


def test_another_program_that_starts_causes_no_warning(tmp_path, monkeypatch):
    monkeypatch.setattr(capacity.shutil, "disk_usage", lambda path: SimpleNamespace(free=10**12))
    monkeypatch.setattr(memory, "memory_left_mib", lambda: 9_000 - 500 * (second > 20))
    scenario, said = Scenario(resolve({"env": "sim", "time_limit": 30_000.0})), []
    watch = capacity.Capacity(scenario, tmp_path, lambda: 0, said.append, Stop(Interruption()))
    watch.see(Op(OpType.INFO, NEMESIS, "phase", 0, 0, value="main"))
    for second in range(200):
        watch.see(Op(OpType.OK, 0, "read", index=second, time=second * 10**9))
    assert not said


@pytest.mark.integration(needs="netns")
def test_a_run_that_ends_for_lack_of_room_is_unknown_and_says_how_long_it_ran(tmp_path):
    test = WEAK | {"name": "soak", "env": "netns", "nodes": 1, "time_limit": "8h"}
    suite = Suite(tmp_path, f"include: [{test | {'check_memory': 70}}]")
    assert suite.run().returncode == 3
    assert suite.kept() == ["soak"], "another seed would end early too"
    assert "of 28800 s for lack of memory" in (suite.home / "latest/summary.md").read_text()
    again = labrys("check", str(suite.runs_dir / "latest"))
    assert (again.returncode, "for lack of memory" in again.stdout) == (3, True)


def test_a_long_test_of_weak_transactions_says_before_its_start_what_would_fit(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(memory, "memory_left_mib", lambda: 90_000)
    monkeypatch.setattr(memory, "resident_mib", lambda: 50)

    def warnings(**fields):
        scenario, said = Scenario(resolve({"env": "sim", "time_limit": 8 * 3600} | fields)), []
        watch = capacity.Capacity(scenario, tmp_path, int, said.append, Stop(Interruption()))
        watch.warn_before_start()
        return said

    (line,) = warnings(**WEAK)
    assert "would end after 5406 of 28800 s" in line
    rate, memory_mib = re.search(r"--rate ([\d.]+), or with --check-memory (\d+)", line).groups()
    assert not warnings(**WEAK, rate=float(rate))
    assert not warnings(**WEAK, check_memory=int(memory_mib))
    assert warnings(**WEAK, rate="max", time_limit=3600)
    assert not warnings(**WEAK, time_limit=3600) + warnings(workload="list-append")

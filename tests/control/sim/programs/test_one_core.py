"""Processes that take turns stay on one core, and nothing else does."""

import os
import subprocess
import sys

from labrys.control.base.host.cores import current_core
from labrys.control.sim.programs import zygote
from labrys.control.sim.programs.zygote import one_core

ASK = "import os; print(len(os.sched_getaffinity(0)))"


def test_the_cores_come_back_after_the_run() -> None:
    before = os.sched_getaffinity(0)
    with one_core():
        inside = subprocess.run([sys.executable, "-c", ASK], capture_output=True, check=True)
    assert inside.stdout.strip() == b"1"
    assert os.sched_getaffinity(0) == before


def test_a_run_stays_on_the_core_that_it_is_on(monkeypatch) -> None:
    cores = os.sched_getaffinity(0)
    for core in (min(cores), max(cores)):
        os.sched_setaffinity(0, {core})
        assert current_core() == core
        os.sched_setaffinity(0, cores)
        monkeypatch.setattr(zygote, "current_core", lambda core=core: core)
        with one_core():
            assert os.sched_getaffinity(0) == {core}

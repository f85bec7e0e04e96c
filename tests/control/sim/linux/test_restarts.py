"""What a program finds after a restart is what it would find on Linux."""

import sys
from pathlib import Path

import pytest
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram

from labrys.control.sim.kernel.programs.pids import first_pid
from labrys.control.sim.native.process import NativeProcess

_WRITES_A_PID_FILE = """
    import _thread, os, time

    for _ in range(3):
        _thread.start_new_thread(time.sleep, (99,))
    with open("pids", "a+") as file:
        file.seek(0)
        for old in map(int, file):
            try:
                os.kill(old, 0)
                print("already running", flush=True)
            except ProcessLookupError:
                print("stale", flush=True)
        print(os.getpid(), file=file)
    time.sleep(99)
    """


@pytest.mark.parametrize("is_native", [False, True])
def test_an_old_pid_file_names_no_process(tmp_path: Path, is_native: bool) -> None:
    with SimulatedProgram(tmp_path, _WRITES_A_PID_FILE) as nodes:
        for _ in range(3):
            if is_native:
                nodes.machine().start([sys.executable, "-S", "-B", PROGRAM], {}, NativeProcess)
            else:
                nodes.start()
            nodes.world.sleep(1)
            nodes.machine().kill()
        assert nodes.output() == ["stale"] * 3


def test_first_pids_differ_and_stay_below_pid_max() -> None:
    pids = {first_pid(life) for life in range(1, 10_001)}
    assert len(pids) == 10_000
    assert max(pids) < 4_194_304

"""The output of a container that labrys has not created is copied whole, or has a marked gap."""

import pytest
from tests.whole_runs import eventually

from labrys.checkers.logs.marks import GAP, STARTED
from labrys.control.environments.docker import engine
from labrys.control.environments.docker.containers.container import Program
from labrys.control.environments.process import State

LINES = 20_000
PROGRAM = f"""
import os, time
print("x" * 40_000, flush=True)
while not os.path.exists("/go"):
    time.sleep(0.01)
for number in range({LINES}):
    print(number, flush=True)
"""


@pytest.mark.parametrize("size", ["100m", "100k"])
def test_lines_that_the_engine_has_rotated_away_leave_a_mark(image, tmp_path, size):
    client = engine.connect()
    container = client.containers.run(
        image,
        ["python3", "-c", PROGRAM],
        detach=True,
        network_mode="none",
        labels=engine.labels(tmp_path),
        log_config={"type": "json-file", "config": {"max-size": size}},
    )
    program, log = Program("n1", container), tmp_path / "log"
    try:
        program.watch()
        program.follow()
        eventually(lambda: program.output.file.stat().st_size > 40_000, "the first line is copied")
        if size == "100k":
            program.output.end()
        container.exec_run(["touch", "/go"])
        eventually(lambda: program.state() is State.DEAD, "it has ended")
        program.save_log(tmp_path)
    finally:
        program.unwatch()
        container.remove(v=True, force=True)
        client.close()
    start, long, *lines, end = log.read_text().splitlines()
    assert (start, long, "code=0" in end) == (STARTED, "x" * 40_000, True)
    if size == "100k":
        assert (lines[0].startswith(GAP), lines[-1]) == (True, str(LINES - 1))
    else:
        assert lines == [*map(str, range(LINES))]

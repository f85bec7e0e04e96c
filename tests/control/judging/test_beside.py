"""The process that judges a run while it goes on."""

import signal
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any

import pytest
from tests.whole_runs import eventually

from labrys.checkers.op import Op, OpType
from labrys.control.judging.live import Beside, print_first_violation
from labrys.control.scenario.resolve import resolve
from labrys.control.store.new_run import create_run
from labrys.control.store.recorder import Recorder

pytestmark = pytest.mark.integration


def record(recorder: Recorder, *steps: tuple[str, Any, Any]) -> None:
    for f, asked, answered in steps:
        recorder.append(Op(OpType.INVOKE, 0, f, key="k1", value=asked))
        recorder.append(Op(OpType.OK, 0, f, key="k1", value=answered))


def test_it_follows_the_history_until_something_is_wrong_for_good(tmp_path: Path) -> None:
    run = create_run(tmp_path, resolve({"env": "sim", "workload": "queue", "seed": 1}))
    recorder = Recorder(run.history)
    found: list[str] = []
    said: list[str] = []
    is_found = threading.Event()

    def find(violation: str) -> None:
        found.append(violation)
        is_found.set()

    record(recorder, ("enqueue", 1, 1), ("dequeue", None, None))  # it can still come out
    beside = Beside(run.path, find, said.append)
    record(recorder, ("dequeue", None, 1))
    assert not found
    record(recorder, ("dequeue", None, 1))
    assert is_found.wait(60)
    beside.close()
    recorder.close()
    assert found[0].startswith("Duplicate in k1: 1 was enqueued once but dequeued 2 times")
    assert (len(found), said) == (1, [])


def test_it_does_not_judge_the_labels_of_masked_values(tmp_path: Path, monkeypatch: Any) -> None:
    run = create_run(tmp_path, resolve({"env": "sim", "workload": "queue", "seed": 1}))
    recorder = Recorder(run.history)
    record(recorder, ("enqueue", 1, 1), ("dequeue", None, "Bearer abc-123"))
    recorder.close()
    monkeypatch.setattr(signal, "pause", sys.exit)
    with pytest.raises(SystemExit):
        print_first_violation(run)


def test_what_cannot_be_judged_on_the_way_is_said_once(tmp_path: Path) -> None:
    said: list[str] = []
    beside = Beside(tmp_path, lambda violation: pytest.fail(violation), said.append)
    eventually(lambda: bool(said), "it ends, because there is no run")
    beside.close()
    assert len(said) == 1
    assert said[0].startswith("the live check crashed, ")


def test_it_ends_if_its_run_was_killed_before_it_could_watch_for_that(tmp_path: Path) -> None:
    run = create_run(tmp_path, resolve({"env": "sim", "workload": "queue", "seed": 1}))
    Recorder(run.history).close()
    command = [sys.executable, "-m", Beside.__module__, str(run.path), "0"]
    assert subprocess.run(command, timeout=100, check=False).returncode == 0

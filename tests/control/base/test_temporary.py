"""What a killed process leaves behind, and what it does not."""

import fcntl
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from tests.whole_runs import eventually

from labrys.control.base.temporary import remove_left_folders, temporary_folder

pytestmark = pytest.mark.fresh_interpreter

LABRYS = str(Path(sys.executable).with_name("labrys"))


def test_folder_is_removed_only_if_its_process_is_gone(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr("labrys.control.base.temporary.MEMORY", tmp_path)
    left = tmp_path / "labrys-shrink-x.tmp"
    left.mkdir()
    (left / "file").touch()
    others = tmp_path / "labrys-stress-x"
    others.mkdir()
    with temporary_folder("shrink") as folder:
        assert remove_left_folders() == [str(left)]
        assert folder.is_dir()
    assert [*tmp_path.iterdir()] == [others]


def test_a_folder_that_is_not_locked_yet_is_not_taken_for_left(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    lock = fcntl.flock

    def late(*args):
        monkeypatch.setattr(fcntl, "flock", lock)
        remove_left_folders()
        lock(*args)

    monkeypatch.setattr(fcntl, "flock", late)
    with temporary_folder("shrink") as folder:
        assert folder.is_dir()


@pytest.mark.integration
def test_workers_of_a_killed_hunt_end(tmp_path):
    words = ("hunt", "--seeds", "100000", "--jobs", "2", "--time-limit", "5", "--seed", "1")
    hunt = subprocess.Popen(
        [LABRYS, *words],
        cwd=tmp_path,
        env={**os.environ, "TMPDIR": str(tmp_path)},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )

    def others():
        """The processes of its session."""
        found = []
        for stat in (Path("/proc", pid, "stat") for pid in os.listdir("/proc") if pid.isdigit()):
            try:
                facts = stat.read_text().rpartition(")")[2].split()
            except OSError:
                continue
            if int(facts[3]) == hunt.pid and facts[0] != "Z" and stat.parent.name != str(hunt.pid):
                found.append(int(stat.parent.name))
        return found

    try:
        eventually(lambda: len(others()) >= 2, "two workers")
    finally:
        os.kill(hunt.pid, signal.SIGKILL)
        hunt.wait()
    eventually(lambda: not others(), "their end")

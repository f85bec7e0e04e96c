"""The guard of a host, as a process of this machine, with a script that only leaves a trace."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from labrys.control.environments.ssh import guard

pytestmark = pytest.mark.integration


def started(folder: Path, script: str = "") -> "subprocess.Popen[bytes]":
    wish = {name: str(folder / name) for name in ("on_duty", "kept", "flapper")}
    times = {"silence_s": 600, "grace_s": 0}
    (folder / "kept").touch()
    process = subprocess.Popen(
        [sys.executable, guard.__file__], stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=folder
    )
    assert process.stdin is not None
    assert process.stdout is not None
    request = json.dumps({**wish, **times, "script": f"echo >>runs; {script}"})
    process.stdin.write(f"{request}\n".encode())
    process.stdin.flush()
    assert process.stdout.readline()
    return process


def test_only_the_newest_guard_removes_the_rules(tmp_path: Path) -> None:
    first, second = started(tmp_path), started(tmp_path)
    first.communicate(b"\n")
    assert not (tmp_path / "runs").exists()
    second.communicate(b"\n")
    assert (tmp_path / "runs").read_text() == "\n"
    assert (tmp_path / "kept").exists()


def test_a_guard_whose_folder_is_gone_leaves_the_next_run_alone(tmp_path: Path) -> None:
    process = started(tmp_path)
    (tmp_path / "on_duty").unlink()
    process.communicate()
    assert not (tmp_path / "runs").exists()


def test_a_failed_removal_is_repeated_and_a_lost_fault_is_recorded(tmp_path: Path) -> None:
    started(tmp_path, "test -e failed || { touch failed; exit 1; }; echo LABRYS").communicate()
    assert (tmp_path / "runs").read_text() == "\n\n"
    assert not (tmp_path / "kept").exists()

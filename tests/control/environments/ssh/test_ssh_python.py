"""The first command on a host finds a Python that labrys can use."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from labrys.control.environments.ssh import environment as ssh

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("newer", ["python3.13", "python3.11"])
def test_a_newer_python_beside_an_old_one_is_used(tmp_path: Path, newer: str) -> None:
    _program(tmp_path / "python3", "exit 1")  # as if it were too old
    _program(tmp_path / newer, f'exec {sys.executable} "$@"')
    done = _boot(tmp_path, "print('found')")
    assert (done.stdout, done.stderr) == ("found\n", "")


def test_without_any_the_host_is_not_touched_and_the_mend_is_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ssh, "_BOOT", ssh._BOOT.replace("/usr/local/bin/python3", ""))
    _program(tmp_path / "python3", "exit 1")
    done = _boot(tmp_path, "print('found')")
    assert done.stdout == ""
    told = ssh._explain("db1 (root@db1)", "n1", done.stderr)
    assert "no Python 3.11 or newer there: apt-get install python3, or dnf" in told


def _boot(path: Path, program: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        ["/bin/sh", "-c", ssh._BOOT],
        input=json.dumps(program) + "\n",
        env=os.environ | {"PATH": str(path)},
        capture_output=True,
        text=True,
    )


def _program(path: Path, script: str) -> None:
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)

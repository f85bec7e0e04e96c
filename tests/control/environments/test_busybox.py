"""Scripts on nodes work with BusyBox's tools."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from tests.whole_runs import WholeRun

PLAN = Path(__file__).parents[2] / "guest" / "faults.yaml"
OF_UTIL_LINUX = {"ip", "mount", "nsenter", "setsid", "sh", "umount", "unshare"}
"""labrys requires the complete versions of these."""


@pytest.mark.nightly
@pytest.mark.integration(needs=("netns", "fuse", "compiler"))
@pytest.mark.skipif(shutil.which("busybox") is None, reason="BusyBox is not installed")
def test_every_fault_takes_effect(tmp_path, monkeypatch):
    busybox = shutil.which("busybox")
    (tools := tmp_path / "bin").mkdir()
    for name in {*subprocess.check_output([busybox, "--list"], text=True).split()} - OF_UTIL_LINUX:
        (tools / name).symlink_to(busybox)
    monkeypatch.setenv("PATH", f"{tools}:{os.environ['PATH']}")
    lines = [line for line in PLAN.read_text().splitlines() if "kind: oom" not in line]
    (plan := tmp_path / "plan.yaml").write_text("\n".join(lines))
    run = WholeRun(
        tmp_path,
        *("--env", "netns", "--nodes", "3", "--rate", "20", "--time-limit", "60", "--seed", "1"),
        *("--fault-plan", str(plan)),
    )
    assert run.end().endswith("VALID  exit 0\n")

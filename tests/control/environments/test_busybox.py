"""Scripts on nodes work with BusyBox's tools."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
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
    faults = [fault for fault in yaml.safe_load(PLAN.read_text()) if fault["kind"] != "oom"]
    (plan := tmp_path / "plan.yaml").write_text(yaml.safe_dump(faults))
    limit_s = max(fault["at_s"] + fault["hold_s"] for fault in faults) + 4
    run = WholeRun(
        tmp_path,
        *("--env", "netns", "--nodes", "3", "--rate", "20", "--seed", "1"),
        *("--time-limit", str(limit_s), "--fault-plan", str(plan)),
    )
    said = run.end()
    assert said.endswith("VALID  exit 0\n"), said
    kinds = run.results()["checkers"]["coverage"]["data"]["kinds"]
    assert {kind for kind in kinds if kinds[kind]["bit"]} == {fault["kind"] for fault in faults}

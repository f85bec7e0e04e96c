"""A machine that lacks something gets one message with the cure, or does without it."""

import os
import platform
import subprocess
import sys
from pathlib import Path

import pytest
from tests.whole_runs import WholeRun

from labrys.checkers.formats.streaming import spool
from labrys.control.environments import namespaces
from labrys.control.errors import MachineError
from labrys.control.nemesis import shim
from labrys.control.sim.native import build
from labrys.control.sim.native import requirements as native
from labrys.control.sim.programs import requirements
from labrys.control.sim.programs.guest_choice import Guests

UBUNTU = {"/proc/sys/kernel/apparmor_restrict_unprivileged_userns": "1"}

# Hides what Linux has and macOS lacks, and then runs the command.
LIKE_MACOS = """
import ctypes, os, select, sys
import click, rich.console, tempfile, urllib.request

def hide_proc(event, arguments):
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith("/proc"):
        raise FileNotFoundError(2, "No such file or directory", arguments[0])

def without_proc(function):
    def call(path, *arguments, **named):
        hide_proc("open", [path])
        return function(path, *arguments, **named)
    return call

class Library(ctypes.CDLL):
    def __getitem__(self, name):
        if name in ("prctl", "unshare", "setns", "umount2"):
            raise AttributeError(name)
        return super().__getitem__(name)

sys.addaudithook(hide_proc)
os.stat, os.readlink, ctypes.CDLL = without_proc(os.stat), without_proc(os.readlink), Library
for name in "sched_getaffinity sched_setaffinity memfd_create eventfd O_PATH getxattr".split():
    vars(os).pop(name, None)  # Some builds of Python lack it already.
del select.epoll
sys.platform = "darwin"
from labrys.control.cli.main import main
main()
"""


def like_macos(*words: object) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-c", LIKE_MACOS, *map(str, words)]
    return subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)


@pytest.fixture(scope="module")
def invalid_run(tmp_path_factory) -> Path:
    flags = ("--env", "sim", "--bug", "stale-read", "--faults", "partition", "--no-invariants")
    run = WholeRun(tmp_path_factory.mktemp("run"), *flags, "--seed", "4", "--rate", "100")
    assert "INVALID" in run.end()
    return run.directory


@pytest.mark.nightly_cases("words[3-6]")
@pytest.mark.parametrize(
    ("words", "code"),
    [
        (("check", "{run}"), 1),
        (("check", "{run}", "{run}"), 1),
        (("check", "{run}/history.jsonl", "--model", "cas-register"), 1),
        (("show", "{run}"), 0),
        (("history", "{run}"), 0),
        (("export", "{run}", "--format", "edn"), 0),
        (("export", "{run}", "--format", "html"), 0),
    ],
)
@pytest.mark.integration
def test_a_history_can_be_inspected_without_linux(invalid_run, words, code):
    done = like_macos(*(word.format(run=invalid_run) for word in words))
    assert done.returncode == code, done.stderr
    assert "error" not in done.stderr


def test_a_scratch_file_can_be_opened_again_without_proc(monkeypatch, tmp_path):
    monkeypatch.setattr(spool, "_OWN_FILES", tmp_path / "missing")
    with spool.scratch_file(tmp_path) as file:
        spool.append(file, b"events")
        assert Path(spool.path_of(file)).read_bytes() == b"events"
    assert [*tmp_path.iterdir()] == []


@pytest.mark.integration
def test_forbidden_namespaces_and_a_missing_compiler_are_named_together(monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(shim, "compiler", lambda: None)
    monkeypatch.setattr(shim, "compile_c", shim.compile_c.__wrapped__)
    monkeypatch.setattr(requirements, "isolated", lambda is_root: ("false",))
    monkeypatch.setattr(namespaces, "_content", UBUNTU.get)
    obstacle = requirements.obstacle()
    assert "apt install gcc libc6-dev" in obstacle
    assert "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0" in obstacle


def test_a_cache_that_cannot_be_written_names_the_variable_that_moves_it(monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", os.devnull)
    with pytest.raises(MachineError, match="set XDG_CACHE_HOME"):
        build.kernel.__wrapped__()


def test_arm_is_told_which_environments_run_a_compiled_program(monkeypatch):
    monkeypatch.setattr(platform, "machine", lambda: "aarch64")
    guests = Guests(type("Kernel", (), {"obstacle": staticmethod(native.obstacle.__wrapped__)})())
    with pytest.raises(MachineError, match=r"x86-64 processor, not aarch64.*--env netns or docker"):
        guests.assert_can_start(["./server"])

"""The mark `integration` is required for processes, and decides which tests are skipped."""

import os
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest
from tests import needs

pytestmark = pytest.mark.integration

_PROCESSES = """
import os, subprocess, sys, threading
from contextlib import suppress
import pytest

@pytest.fixture(scope="module")
def shared():
    subprocess.run(["true"])

@pytest.mark.integration
def test_marked(shared): subprocess.run(["true"])

def test_no_process(): pass

def test_shared_fixture(shared): pass

def test_subprocess(): subprocess.run(["true"])

def test_fork_server(): subprocess.run([sys.executable, "-m", "labrys", "--version"])

def test_fork(): os.fork() or os._exit(0)

def test_caught_in_a_thread():
    def start():
        with suppress(BaseException):
            subprocess.run(["true"])
    (thread := threading.Thread(target=start)).start()
    thread.join()
"""
_REQUIREMENTS = """
import pytest
from tests import needs

needs._PROBES.update(docker=lambda: None, netns=lambda: "forbidden", corpus=lambda: "absent")

@pytest.mark.integration(needs="docker")
def test_met(): pass

@pytest.mark.integration(needs="netns")
def test_missing(): pass

@pytest.mark.integration(needs="corpus")
def test_corpus(): pass

@pytest.mark.integration(needs=("docker", "netns"))
def test_container(): pass

@pytest.mark.integration(needs="typo")
def test_unknown(): pass
"""


def test_only_a_marked_test_may_start_a_process(tmp_path):
    outcomes, _ = run_pytest(tmp_path, _PROCESSES)
    assert outcomes == {
        "marked": "passed",
        "no_process": "passed",
        "shared_fixture": "error",
        "subprocess": "failure",
        "fork_server": "failure",
        "fork": "failure",
        "caught_in_a_thread": "failure",
    }


@pytest.mark.parametrize(
    ("environ", "missing", "container", "count"),
    [
        ({}, "skipped", "error", 1),
        ({"CI": "true"}, "error", "error", 0),
        ({"CI": "true", needs.WITHOUT: "fuse,netns"}, "skipped", "skipped", 2),
    ],
    ids=["at home", "in CI", "known to be missing"],
)
def test_a_missing_requirement_skips_or_fails(tmp_path, environ, missing, container, count):
    outcomes, said = run_pytest(tmp_path, _REQUIREMENTS, **environ)
    always = {"met": "passed", "corpus": "skipped", "unknown": "error"}
    assert outcomes == {**always, "missing": missing, "container": container}
    summary = said.partition("skipped tests by reason")[2]
    assert "1  needs corpus: absent" in summary
    assert (f"{count}  needs netns: forbidden" in summary) is bool(count)


def run_pytest(folder, source, **environ):
    """Run the tests in order under our `conftest.py`; return their outcomes and the output."""
    (folder / "test_it.py").write_text(source)
    options = ["-o", f"pythonpath={Path(__file__).parents[1]}", "--junitxml", "junit.xml"]
    plugins = ["--disable-plugin-autoload", "-p", "tests.conftest"]
    inherited = {name: os.environ[name] for name in os.environ.keys() - {"CI", needs.WITHOUT}}
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, *plugins],
        cwd=folder,
        env=inherited | environ,
        capture_output=True,
        text=True,
    )
    assert (folder / "junit.xml").exists(), done.stdout + done.stderr
    cases = ElementTree.parse(folder / "junit.xml").iter("testcase")
    outcomes = {
        case.get("name").removeprefix("test_"): case[0].tag if len(case) else "passed"
        for case in cases
    }
    return outcomes, done.stdout

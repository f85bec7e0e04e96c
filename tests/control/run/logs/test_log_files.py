"""A run stores what it has added to the files in `log_files`."""

import os
import signal
from pathlib import Path

import pytest
from tests.control.run.loopback import LoopbackEnvironment

from labrys.checkers.logs.marks import GAP, STARTED
from labrys.control.environments.backends import NETNS
from labrys.control.errors import UsageError
from labrys.control.run.logs import log_files
from labrys.control.scenario.resolve import resolve
from labrys.control.store.files.log_files import read_log_files
from labrys.control.systems.process_system import ProcessSystem

pytestmark = pytest.mark.integration

SYSTEM = """
from labrys.system import ProcessSystem

class Db(ProcessSystem):
    offers = {{"get", "put", "cas"}}
    {}
    def command(self, node): return ["db"]
    def client(self, node, access): return None
"""


@pytest.fixture
def stored(tmp_path):
    """Return a function that gives the stored lines by file name, and what labrys said."""
    env = LoopbackEnvironment(("n1",), tmp_path, print)
    env.provision()

    def after(patterns, write):
        said, system = [], type("Logging", (ProcessSystem,), {"log_files": patterns})(env)
        files = log_files.LogFiles(NETNS, system, said.append)
        files.begin(tmp_path)
        write(Path(env.home("n1")))
        files.end()
        files.complete(tmp_path)
        found = read_log_files(tmp_path).get("n1", {})
        return {
            Path(path).name: [line for line in lines if not line.startswith(STARTED)]
            for path, lines in found.items()
        }, said

    return after


def test_the_lines_of_earlier_runs_are_left_out_even_if_their_file_is_rotated(stored, tmp_path):
    (folder := tmp_path / "var").mkdir()
    (folder / "db.log").write_text("old crash\n")
    (folder / "db.log.9").write_text("older crash\n")

    def write(home):
        with (folder / "db.log").open("a") as log:
            log.write("first\n")
        (folder / "db.log").rename(folder / "db.log.1")
        (folder / "db.log").write_text("a second and longer line\n")

    files, said = stored([f"{folder}/db.log*"], write)
    assert (sorted(files.pop("db.log")), files, said) == (
        ["a second and longer line", "first"],
        {},
        [],
    )


def test_files_with_the_same_name_are_both_stored(stored):
    def write(home):
        for name in "ab":
            (home / name).mkdir()
            (home / name / "db.log").write_text(name)

    files, _ = stored(["a/db.log", "b/db.log"], write)
    assert sorted(files.values()) == [["a"], ["b"]]


def test_a_long_file_keeps_its_end_and_its_crashes_and_a_missing_one_is_named(stored, monkeypatch):
    monkeypatch.setattr(log_files, "_KEPT_BYTES", 4)
    long = "fine\n" * 2000 + "AssertionError: early\n" + "fine\n" * 2000 + "end\n"
    files, said = stored(["db.log", "none.log"], lambda home: (home / "db.log").write_text(long))
    assert {"AssertionError: early", "end"} < {*files["db.log"]}
    assert len(files["db.log"]) < 2000
    assert said[0] == "log_files: n1 has no file none.log"
    assert "all of db.log on n1 is checked, but only its last" in said[1]


def test_lines_count_as_missing_if_the_process_that_follows_them_has_died(stored):
    def write(home):
        os.kill(int((home / "labrys-logs.pid").read_text().split()[0]), signal.SIGKILL)

    files, _ = stored(["db.log"], write)
    assert files["missing"][0].startswith(GAP)


@pytest.mark.parametrize(
    ("members", "said"),
    [
        ("log_files = ['*/db.log']", "wildcards only in the file name"),
        ("log_files = 'db.log'", "a list of paths"),
        ("log_files, image = ['db.log'], 'db:1'", "absolute path in the container"),
    ],
)
def test_wrong_paths_are_refused_before_the_run(tmp_path, members, said):
    (file := tmp_path / "db.py").write_text(SYSTEM.format(members))
    with pytest.raises(UsageError, match=said):
        resolve({"env": "docker", "system": str(file)})

"""`labrys bisect` over commits and releases; the runs are played by what the revision contains."""

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from tests.control.process_table import Endless
from tests.whole_runs import eventually

from labrys.checkers.verdict import Verdict
from labrys.control.base.forking import _is_running
from labrys.control.base.interruption import Interruption
from labrys.control.cli.main import main
from labrys.control.experiments.attempt import Ended
from labrys.control.experiments.bisection import command
from labrys.control.experiments.bisection.commits import commits
from labrys.control.run import lifecycle
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.systems.builtin.pysyncobj import PySyncObj
from labrys.control.systems.install import packages
from labrys.control.systems.registry import find_system

pytestmark = pytest.mark.integration


@pytest.fixture
def bisect(tmp_path, monkeypatch, capsys):
    """Return a function that calls the command and returns its exit code, output and errors."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", None)

    def call(*words):
        with pytest.raises(SystemExit) as ended:
            main(["bisect", "--env", "sim", "--seed", "1", *words])
        said = capsys.readouterr()
        assert "Traceback" not in said.err
        return ended.value.code, said.out, said.err

    return call


@pytest.fixture
def repository(tmp_path):
    """A repository with the tags v0 to v7. From v5 on it has a bug; v2 does not build."""
    folder = tmp_path / "mydb"
    folder.mkdir()
    git(folder, "init", "--quiet")
    for number in range(8):
        (folder / "state").write_text("bad" if number >= 5 else "good")
        (folder / "number").write_text(str(number))
        git(folder, "add", "--all")
        git(folder, "commit", "--quiet", "--message", f"change {number}")
        git(folder, "tag", f"v{number}")
    return folder


def git(folder, *words):
    who = ("-c", "user.name=t", "-c", "user.email=t@localhost", "-c", "commit.gpgsign=false")
    done = subprocess.run(
        ["git", *who, *words], cwd=folder, check=True, capture_output=True, text=True
    )
    return done.stdout.strip()


def play_build(spec, runs_dir, interruption):
    built = Path(os.environ["LABRYS_BUILD"], "built").read_text()
    return Ended(Verdict.INVALID if built == "bad" else Verdict.VALID, "as it was built")


def test_the_first_bad_commit_is_found_and_nothing_is_left(bisect, repository, monkeypatch):
    monkeypatch.setattr(command, "run_forked", play_build)
    build = "test $(cat number) != 2 && cp state built"
    code, out, _ = bisect("--git", str(repository), "v0..v7", "--build", build)
    assert code == 0, out
    first = git(repository, "rev-parse", "--short=10", "v5")
    assert f"labrys: {first} is the first bad commit: invalid in" in out.splitlines()[-1]
    assert git(repository, "worktree", "list").count("\n") == 0
    assert git(repository, "status", "--porcelain") == ""
    assert "LABRYS_BUILD" not in os.environ
    assert [path.name for path in Path().iterdir()] == ["mydb"]


IN_THE_REPOSITORY = """
import bisected_settings
from labrys.system import ProcessSystem

class Store(ProcessSystem):
    offers = frozenset({"get", "put"})
    quality = bisected_settings.STATE
    def command(self, node): return ["true"]
    def client(self, node, access): ...
"""


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    ("words", "comment", "code"),
    [((), "", 0), (("--build", "true"), "", 3), ((), "# LABRYS_BUILD", 3)],
)
def test_a_test_in_the_repository_runs_as_each_commit_has_it(
    bisect, repository, monkeypatch, words, comment, code
):
    (project := repository / "backend").mkdir()
    (project / "store.py").write_text(IN_THE_REPOSITORY + comment)
    for state in ("good", "still good", "bad", "still bad"):
        (project / "bisected_settings.py").write_text(f"STATE = {state!r}")
        git(repository, "add", "--all")
        git(repository, "commit", "--quiet", "--message", state)

    def play(spec, runs_dir, *rest):
        state = find_system(spec.system).quality
        assert repr(state) in Path("bisected_settings.py").read_text()
        assert runs_dir == project / "runs"
        return Ended(Verdict.INVALID if "bad" in state else Verdict.VALID)

    monkeypatch.setattr("labrys.control.experiments.attempt._run", play)
    monkeypatch.setattr("labrys.control.experiments.attempt.fetch_for", lambda spec: None)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.chdir(project)
    found, out, err = bisect(
        *("--git", "..", "HEAD~3..HEAD", "--system", "./store.py"),
        "--confirm=1",
        "--tries=20",
        *words,
    )
    sys.modules.pop("bisected_settings", None)
    assert (found, Path.cwd()) == (code, project), out + err
    first = git(repository, "rev-parse", "--short=10", "HEAD~1")
    assert (f"{first} is the first bad commit" in out) is (code == 0)


def test_a_commit_that_does_not_build_is_said(bisect, repository):
    code, out, _ = bisect("--git", str(repository), "v0..v7", "--build", "echo no rule; exit 2")
    assert code == 4
    assert "cannot be tested: --build ended with exit code 2: no rule" in out


@pytest.mark.parametrize(
    ("span", "said"),
    [
        ("v7..v0", "v0 does not descend from v7"),
        ("v0..v9", "bad revision 'v9'"),
        ("v0", "write GOOD..BAD"),
    ],
)
def test_wrong_ends_are_refused(bisect, repository, span, said):
    code, _, err = bisect("--git", str(repository), span)
    assert code == 2
    assert said in err
    assert "--unshallow" not in err


@pytest.mark.parametrize("has_good_end", [False, True])
def test_a_shallow_clone_is_told_to_fetch_its_history(bisect, repository, tmp_path, has_good_end):
    git(tmp_path, "clone", "--depth", "1", repository.as_uri(), "shallow")
    if has_good_end:
        git(tmp_path / "shallow", "fetch", "--depth", "1", "origin", "tag", "v0")
    code, _, err = bisect("--git", str(tmp_path / "shallow"), "v0..v7")
    assert (code, "git fetch --unshallow" in err) == (2, True), err


@pytest.fixture
def releases(monkeypatch):
    """A package index with five releases of PySyncObj, of which the last two are bad."""
    known = ["0.3.8", "0.3.9", "0.3.10", "0.3.11", "0.3.12"]
    monkeypatch.setattr(packages, "pypi_releases", lambda package: known)
    monkeypatch.setattr(PySyncObj, "fetch", lambda env, options: None)

    def play(spec, runs_dir, interruption):
        version = spec.system_options["version"]
        return Ended(Verdict.INVALID if known.index(version) >= 3 else Verdict.VALID)

    monkeypatch.setattr(command, "run_forked", play)
    monkeypatch.setattr(command.environments, "choose", lambda env, say: "netns")


OF_RELEASES = ("--env", "auto", "--system", "pysyncobj", "--version")


def test_the_first_bad_release_is_found(bisect, releases):
    code, out, _ = bisect(*OF_RELEASES, "0.3.8..0.3.12", "--json")
    *runs, last = (json.loads(line) for line in out.splitlines())
    assert code == last["exit"] == 0
    assert last["suspects"] == ["0.3.11"]
    assert sum(each["runs"] for each in last["revisions"]) == len(runs)
    assert {each["verdict"] for each in runs} == {"valid", "invalid"}


def test_the_release_with_the_fix_is_found_if_the_good_one_is_newer(bisect, releases, monkeypatch):
    known = packages.pypi_releases("")[::-1]
    monkeypatch.setattr(packages, "pypi_releases", lambda package: known)
    code, out, _ = bisect(*OF_RELEASES, "0.3.8..0.3.12")
    assert code == 0
    assert "0.3.11 is the last bad release" in out


def test_a_system_of_ones_own_lists_its_releases(bisect, releases):
    head = """\
from labrys.system import ProcessSystem
class MyDb(ProcessSystem):
    option_defaults = {"version": "0.3.8"}
    offers = {"get", "put", "cas"}
    def command(self, node): return ["mydb"]
    def client(self, node, access): return None
    @classmethod
    def releases(cls): return """
    cases = (
        ("['0.3.8', '0.3.10', '0.3.11']", 0, "0.3.11 is the first bad release"),
        ("'0.3.8'", 2, "mydb.py:8: MyDb: releases must return a list of versions, the oldest"),
        ("[]", 2, "does not list its releases"),
        ("1 / 0", 2, "mydb.py:8: ZeroDivisionError"),
    )
    for number, (result, code, said) in enumerate(cases):
        Path(f"{number}").mkdir()
        Path(f"{number}/mydb.py").write_text(head + result)
        ended, out, err = bisect(
            "--env", "auto", "--system", f"{number}/mydb.py", "--version", "0.3.8..0.3.11"
        )
        assert ended == code, err
        assert said in out + err


def test_an_end_after_a_few_runs_says_what_is_left(bisect, releases):
    code, out, _ = bisect(*OF_RELEASES, "0.3.8..0.3.12", "--tries", "2")
    assert code == 3
    assert "cannot decide between these 5" in out
    assert "--tries 4 continues longer" in out


def test_ctrl_c_prints_what_is_known(bisect, releases, monkeypatch):
    play = command.run_forked

    def interrupted(spec, runs_dir, interruption):
        if spec.seed == 2:
            signal.raise_signal(signal.SIGINT)
        return play(spec, runs_dir, interruption)

    monkeypatch.setattr(command, "run_forked", interrupted)
    code, out, _ = bisect(*OF_RELEASES, "0.3.8..0.3.12")
    assert code == 130
    assert "0.3.12      1 of 1" in out
    assert "cannot decide between these 5" in out.splitlines()[-1]
    assert "(interrupted)  exit 130" in out


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ((), "either --version GOOD..BAD or --git"),
        (("--version", "1..2"), "raftkv does not list its releases"),
        (("--version", "1..2", "--build", "make"), "--build: only with --git"),
        (("--system", "pysyncobj", "--version", "0.3.8..0.3.1"), "known: 0.3.10, 0.3.11"),
    ],
)
def test_wrong_flags_are_refused(bisect, releases, words, said):
    code, _, err = bisect(*words)
    assert code == 2
    assert said in err


def test_a_run_whose_process_dies_is_said(bisect, repository, monkeypatch):
    monkeypatch.setattr(lifecycle, "create_run", lambda *args, **flags: os._exit(7))
    code, out, _ = bisect("--git", str(repository), "v0..v7")
    assert code == 4
    assert "the last run: the process of the run died: exit code 7" in out


def worktrees(repository):
    return {Path(line.split()[0]) for line in git(repository, "worktree", "list").splitlines()}


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_no_process_of_a_stubborn_build_outlives_it(bisect, repository, tmp_path, number):
    build = f"trap '' TERM INT; (setsid sleep inf & echo $! >{tmp_path}/daemon)"
    build += f"; touch {tmp_path}/begun; sleep inf"
    words = ("--git", str(repository), "v0..v7", "--build")
    with Endless(tmp_path, "bisect", "--env", "sim", *words, build) as running:
        running.await_file("begun")
        running.end(number)
    eventually(lambda: not _is_running(int(Path("daemon").read_text())), "the end of the daemon")
    if number == signal.SIGKILL:
        assert len(worktrees(repository)) == 2
        bisect(*words, "false")
    assert worktrees(repository) == {repository}
    assert not list(tmp_path.glob("labrys-*"))


def test_only_the_worktrees_of_dead_bisects_are_cleared(bisect, repository, tmp_path):
    names = ("mine", "unmounted", "labrys-bisect-mine.tmp")
    dead = ("labrys-bisect-0123abcdleft0000.tmp", "labrys-bisect-0123abcdhealed00.tmp")
    for name in (*names, *dead):
        git(repository, "worktree", "add", "--detach", str(tmp_path / name / "0123456789"))
    shutil.rmtree("unmounted")
    shutil.rmtree(dead[1])
    with commits(repository, "v0..v7", None, Interruption()) as running:
        running.prepare(running.names[0], Spec())
        link = os.environ["LABRYS_BUILD"]
        bisect("--git", str(repository), "v0..v7", "--build", "false")
        os.environ["LABRYS_BUILD"] = link
        users = {tmp_path / name / "0123456789" for name in names}
        assert worktrees(repository) == {repository, Path(link).resolve(), *users}
        assert Path(link, "state").exists()
    assert not Path(dead[0]).exists()


@pytest.mark.parametrize(
    ("words", "kind", "first"), [((), "lost", "0.3.12"), (("--kind", "crash"), "crash", "0.3.10")]
)
def test_the_kind_is_followed_and_said(bisect, releases, monkeypatch, words, kind, first):
    found = {"0.3.10": ("crash",), "0.3.12": ("lost", "crash")}
    found |= {"0.3.11": ("crash",)} if words else {}

    def play(spec, runs_dir, interruption):
        kinds = found.get(spec.system_options["version"], ())
        return Ended(Verdict.INVALID if kinds else Verdict.VALID, kinds=kinds)

    monkeypatch.setattr(command, "run_forked", play)
    code, out, _ = bisect(*OF_RELEASES, "0.3.8..0.3.12", "--json", "--confirm", "9", *words)
    last = json.loads(out.splitlines()[-1])
    assert (code, last["kind"], last["suspects"]) == (0, kind, [first])
    assert last["conclusion"].endswith("in 0 of 9")


def test_a_run_reports_the_kinds_of_its_findings(tmp_path):
    spec = resolve({"env": "sim", "nodes": 3, "time_limit": 1, "bug": "early-ack", "seed": 1})
    ended = command.run_forked(spec, tmp_path, Interruption())
    assert (ended.verdict, ended.kinds) == (Verdict.INVALID, ("violation",))

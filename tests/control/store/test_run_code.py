"""The code of a stored run is executed only when needed, and only if it is the user's."""

import json
import shutil
import subprocess
import sys
import zipfile
from contextlib import nullcontext
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner
from tests.results import results_from

from labrys.checkers.verdict import Verdict
from labrys.control.cli.main import cli
from labrys.control.errors import UsageError
from labrys.control.experiments.replay.replay import recorded_for
from labrys.control.judging import judge
from labrys.control.run.heal.docker import Healed
from labrys.control.scenario.plans import read_operations, read_plan
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.scenario.stand_in import with_stand_in
from labrys.control.store.new_run import create_run
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.user_code import own_file

SYSTEM = """
import sys
from labrys.system import Fault, ProcessSystem

print("executed", file=sys.stderr)

class Nudge(Fault):
    def apply(self, node): ...
    def undo(self, node): ...
    def evidence(self, node): ...

class Db(ProcessSystem):
    offers = frozenset({"get", "put", "cas"})
    option_defaults = {"mode": "a"}

    def command(self, node):
        return ["db"]

    def client(self, node, access): ...
"""
CHECKER = """
    @classmethod
    def checkers(cls):
        from labrys.checkers.logs.checker import LogPatterns

        return (LogPatterns(["on fire"]),)
"""
WORKLOAD = """
import sys
import msgspec
from labrys.workloads.registry import WORKLOADS

print("executed the workload", file=sys.stderr)
MINE = msgspec.structs.replace(WORKLOADS["register"], name="mine")
"""
OPS = [
    {"process": "nemesis", "type": "info", "f": "phase", "value": "main"},
    {"process": "nemesis", "type": "info", "f": "start-nudge"},
    {"process": "nemesis", "type": "info", "f": "start-nudge"},
    {"process": 0, "type": "invoke", "f": "write", "key": "k", "value": 1},
    {"process": 0, "type": "ok", "f": "write", "key": "k", "value": 1},
]
RUN = Path("received")


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.delenv("LABRYS_TRUST_RUN", raising=False)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("LABRYS_NO_RUN_CODE", raising=False)
    monkeypatch.setattr(sys, "path", [*sys.path])
    yield
    sys.modules.pop("neighbour_of_db", None)


def make(more="", **fields):
    """Store a run whose node has logged `on fire`, and return its folder."""
    Path("db.py").write_text(SYSTEM + more)
    Path("mine.py").write_text(WORKLOAD)
    usual = {"system": "db.py", "env": "netns", "nodes": 1, "system_options": {"mode": "b"}}
    run = create_run(Path("runs"), resolve({**usual, "faults": ["nudge"], **fields}))
    lines = (json.dumps({"index": at, "time": at, **op}) for at, op in enumerate(OPS))
    run.history.write_text("".join(f"{line}\n" for line in lines))
    run.write_results(results_from({"verdict": "unknown"}))
    run.node("n1").mkdir()
    (run.node("n1") / "log").write_text("on fire\n")
    forget_files()
    return run.path


def forget_files():
    own_file._load.cache_clear()
    for path in [path for path in own_file.loaded if Path(path).is_relative_to(Path.cwd().parent)]:
        del own_file.loaded[path]
    sys.modules.pop("neighbour_of_db", None)


def from_a_colleague(more="", **fields):
    """Make RUN a run that another user has made with the files of this project."""
    made = make(more, **fields)
    shutil.copytree(made, RUN)
    shutil.rmtree("runs")
    Path("../state/labrys/run-key").unlink()


def receive(more="", **fields):
    """Make RUN a copy of a run, and leave nothing else of its project."""
    shutil.copytree(make(more, **fields), RUN)
    for file in ("db.py", "mine.py"):
        Path(file).unlink()


def change_spec(**fields):
    spec = RUN / "test.yaml"
    spec.write_text(yaml.safe_dump(yaml.safe_load(spec.read_text()) | fields))


def change_json(file, **fields):
    file.write_text(json.dumps(json.loads(file.read_text()) | fields))


def git(*words):
    user = ("-c", "user.name=a", "-c", "user.email=a@example.invalid")
    subprocess.run(["git", *user, *words], check=True, capture_output=True)


def verdict_of(run, *more):
    """Check a run, which must need and execute its code."""
    done = labrys("check", run, "--json", *more)
    assert "executed" in done.stderr, done.stderr
    return json.loads(done.stdout)["verdict"]


def assert_refused(*words):
    done = labrys(*words)
    said = done.stderr + str(done.exception or "")
    assert done.return_value == 2 or isinstance(done.exception, UsageError), said
    assert (said.count("--trust-run"), "executed" in said) == (1, False), said


def labrys(*words):
    return CliRunner().invoke(cli, [*map(str, words)], standalone_mode=False)


@pytest.mark.parametrize(
    ("more", "verdict"),
    [
        ("", "unknown"),
        ("    crash_logs = ['on fire']", "invalid"),
        ("    crash_logs = ['on fire']\n    harmless_logs = ['fire']", "unknown"),
        ("    progress_within_s = 2", "unknown"),
    ],
)
def test_a_system_with_only_settings_gets_the_same_results_without_its_code(more, verdict):
    receive(more)
    without = labrys("check", RUN, "--json", "--no-run-code")
    assert without.stderr == ""
    assert json.loads(without.stdout)["verdict"] == verdict
    assert labrys("check", RUN).stderr == ""
    (RUN / "system.py").write_text(f"{SYSTEM}{more}\nvars()")
    executed = labrys("check", RUN, "--json", "--trust-run")
    assert executed.stderr == "executed\n"

    def outline(done):
        results = json.loads(done.stdout)["checkers"]
        return {name: (its["verdict"], its.get("findings")) for name, its in results.items()}

    assert outline(without) == outline(executed)


@pytest.mark.parametrize(
    "more",
    [
        CHECKER,
        "setattr(Db, 'crash' + '_logs', ['on fire'])",
        "    import re\n    crash_logs = [re.compile('ON FIRE', re.I)]",
        "    crash_logs = ['on fire']\n    events = classmethod(lambda cls, line: None)",
    ],
)
def test_code_that_bears_on_the_verdict_needs_the_flag_and_can_be_forbidden(more, monkeypatch):
    receive(more)
    assert_refused("check", RUN)
    refused = labrys("check", RUN, "--no-run-code", "--trust-run")
    assert (refused.return_value, refused.stdout) == (2, "")
    assert "system.py, which --no-run-code forbids" in refused.stderr
    with monkeypatch.context() as patch:
        patch.setenv("LABRYS_NO_RUN_CODE", "1")
        again = labrys("check", RUN)
    assert "which LABRYS_NO_RUN_CODE forbids" in again.stderr
    assert "executed" not in refused.stderr + again.stderr
    done = labrys("check", RUN, "--json", "--trust-run")
    assert done.stderr == "executed\n"
    assert json.loads(done.stdout)["verdict"] == "invalid"


@pytest.mark.parametrize(
    "text",
    [
        "from base import Base\nclass Db(Base): pass",
        "from base import ProcessSystem\nclass Db(ProcessSystem): pass",
        "from labrys.system import Role as ProcessSystem\nclass Db(ProcessSystem): pass",
        "from base import *\nclass Db(ProcessSystem): pass",
        "class Db(Mixin, ProcessSystem): pass",
        "class Db(ProcessSystem, metaclass=Meta): pass",
        "@checked\nclass Db(ProcessSystem): pass",
        "class Db(ProcessSystem): pass\nchecked(Db)",
        "class Db(ProcessSystem): pass\nclass More(Db): pass",
        "class Db(ProcessSystem): pass\nProcessSystem.crash_logs = ['a']",
        "class Db(ProcessSystem): pass\nexec(more)",
        "class Db(ProcessSystem): crash_logs = []\nDb.crash_logs.append('a')",
        "class Db(ProcessSystem): crash_logs = []; a = crash_logs.append('a')",
        "class Db(ProcessSystem): checkers = mine",
        "class Db(ProcessSystem): a = crash_logs = ['a']",
        "class Db(ProcessSystem): crash_logs = ['(']",
        "class Db(ProcessSystem): progress_within_s = LIMIT",
        "class Db(ProcessSystem):\n if strict: crash_logs = ['a']",
        "if strict:\n class Db(ProcessSystem): pass",
        "class Db(",
    ],
)
def test_in_case_of_doubt_the_file_is_needed(text):
    head, fields = "from labrys.system import ProcessSystem\n", {"system": "db.py"}
    Path("db.py").write_text(f"{head}class Db(ProcessSystem): pass")
    assert with_stand_in(fields) is not None
    Path("db.py").write_text(head + text)
    assert with_stand_in(fields) is None


def test_a_run_becomes_valid_only_with_its_code(monkeypatch):
    receive()
    monkeypatch.setattr(judge, "conclude_verdict", lambda *_, failed: Verdict.VALID)
    assert labrys("check", RUN, "--no-run-code").return_value == 2
    RunDirectory(RUN).write_results(results_from({"verdict": "valid"}))
    assert labrys("check", RUN, "--no-run-code").return_value == 0


def test_a_workload_file_is_executed_without_the_system_file():
    receive(workload="mine.py")
    assert_refused("check", RUN)
    assert labrys("check", RUN, "--trust-run").stderr == "executed the workload\n"


def test_a_workload_in_the_system_file_needs_that_file():
    receive(WORKLOAD, workload="mine")
    assert_refused("check", RUN)
    assert labrys("check", RUN, "--trust-run").stderr.startswith("executed\n")


@pytest.mark.parametrize(
    "words",
    [
        ("show", RUN),
        ("show", RUN, "--json"),
        ("runs",),
        ("history", RUN),
        ("compare", RUN, RUN),
        ("compare", RUN, "latest"),
        *(
            ("export", RUN, "--format", form, "--output", "out")
            for form in ("edn", "html", "trace")
        ),
    ],
)
def test_a_command_that_only_reads_executes_nothing(words):
    receive(CHECKER, workload="mine.py")
    done = labrys(*words)
    assert done.exception is None
    assert "execut" not in done.stderr


def test_faults_operations_and_environment_of_a_run_are_read_without_its_code(capsys):
    receive(CHECKER)
    capsys.readouterr()
    assert [fault["kind"] for fault in read_plan(str(RUN), Path("runs"))] == ["nudge"]
    assert len(read_operations(str(RUN), Path("runs"))) == 1
    assert not Healed(standing=None).may_stand(RunDirectory(RUN))
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    "repeat",
    [lambda: recorded_for(RunDirectory(RUN), None), lambda: resolve(read_spec(RUN / "test.yaml"))],
)
def test_repeating_a_run_needs_trust_and_can_be_forbidden(repeat, capsys, monkeypatch):
    receive(faults=[])
    capsys.readouterr()
    with pytest.raises(UsageError, match=r"needs to execute .*/db.py, .* LABRYS_TRUST_RUN=1"):
        repeat()
    monkeypatch.setenv("LABRYS_TRUST_RUN", "1")
    with monkeypatch.context() as patch:
        patch.setenv("LABRYS_NO_RUN_CODE", "1")
        with pytest.raises(UsageError, match=r"needs to execute .*/db.py, which LABRYS_NO_RUN"):
            repeat()
    assert capsys.readouterr().err == ""
    repeat()
    assert capsys.readouterr().err == "executed\n"


@pytest.mark.parametrize(
    "words",
    [
        ("check", RUN, RUN / "missing"),
        ("replay", RUN),
        ("replay", RUN, "--env", "sim"),
        ("replay", RUN, "--count", "2"),
        ("shrink", RUN),
        ("test", RUN / "test.yaml"),
        ("hunt", RUN / "test.yaml"),
        ("bisect", RUN / "test.yaml", "--version", "1,2"),
        ("suite", "suite.yaml"),
    ],
)
def test_each_command_that_needs_the_code_refuses_it_and_has_the_flag(words):
    receive(CHECKER)
    RunDirectory(RUN).write_results(results_from({"verdict": "invalid"}))
    Path("suite.yaml").write_text(f"include: [{{spec: {RUN}/test.yaml}}]")
    assert_refused(*words)
    assert "--trust-run" in labrys(words[0], "--help").stdout


def test_the_flag_lasts_for_one_command():
    receive(CHECKER)
    assert verdict_of(RUN, "--trust-run") == "invalid"
    forget_files()
    assert_refused("check", RUN)


@pytest.mark.parametrize("place", ["here", "elsewhere", "moved", "copied", "renamed"])
def test_the_users_own_run_keeps_its_code_after_an_edit(place, monkeypatch):
    run = make(CHECKER)
    Path("db.py").write_text(SYSTEM)
    if place == "renamed":
        Path("db.py").rename("other.py")
    elif place == "copied":
        run = shutil.copytree(run, Path("../copy").absolute())
    elif place != "here":
        project, inside = Path.cwd(), run.relative_to(Path.cwd())
        (project.parent / "empty").mkdir()
        monkeypatch.chdir("../empty")
        if place == "moved":
            run = project.rename(project.with_name("moved")) / inside
    assert verdict_of(run) == "invalid"


@pytest.mark.parametrize("name", ["system.py", "test.yaml"])
def test_a_run_is_no_longer_the_users_once_its_code_is_changed(name):
    run = make(CHECKER)
    (run / "other.py").write_text(f"{SYSTEM}{CHECKER}# changed")
    if name == "system.py":
        (run / "other.py").replace(run / name)
        assert_refused("check", run)
    else:
        spec = (run / name).read_text()
        (run / name).write_text(spec.replace(str(Path("db.py").absolute()), f"{run}/other.py"))
        assert_refused("replay", run)


def test_a_run_cannot_claim_to_be_the_users():
    from_a_colleague(CHECKER)
    Path("db.py").write_text(SYSTEM)
    seal = json.loads((RUN / "tested.json").read_text())["seal"].partition(":")[2]
    change_json(RUN / "tested.json", run=str(RUN.absolute()), seal=f"{RUN.stat().st_ino}:{seal}")
    assert_refused("check", RUN)


def test_an_unsealed_run_in_its_place_is_checked_with_the_projects_files():
    run = make(CHECKER)
    change_json(run / "tested.json", seal="")
    Path("db.py").write_text(SYSTEM.replace("executed", "edited") + CHECKER)
    done = labrys("check", run)
    assert (done.return_value, "executed" in done.stderr) == (1, False)
    assert done.stderr.startswith("edited\nnote: ")


def test_masked_files_are_replaced_by_the_projects():
    from_a_colleague(f"{CHECKER}\nPASSWORD = 'abc'")
    masked = Path("db.py").read_text().replace("abc", "[masked:1]") + "\nsys.exit(9)"
    (RUN / "system.py").write_text(masked)
    with zipfile.ZipFile(RUN / "sources.zip", "w") as archive:
        archive.writestr("db.py", masked)
    assert verdict_of(RUN) == "invalid"
    forget_files()
    Path("db.py").write_text(SYSTEM)
    assert_refused("check", RUN)


def test_every_stored_file_must_equal_the_projects():
    Path("neighbour_of_db.py").write_text("")
    from_a_colleague(f"{CHECKER}\nimport neighbour_of_db")
    assert verdict_of(RUN) == "invalid"
    forget_files()
    with zipfile.ZipFile(RUN / "sources.zip", "a") as archive:
        archive.writestr(
            "neighbour_of_db/__init__.py", "import sys; print('executed', file=sys.stderr)"
        )
    assert_refused("check", RUN)


@pytest.mark.integration
def test_a_version_in_the_git_history_is_the_users():
    from_a_colleague(CHECKER)
    git("init")
    then = Path("db.py").read_text()
    Path("db.py").write_text(SYSTEM)
    assert_refused("check", RUN)
    Path("then.py").write_text(then)
    git("add", "then.py")
    git("commit", "-m", "then")
    git("rm", "then.py")
    git("commit", "-m", "now")
    assert verdict_of(RUN) == "invalid"


@pytest.mark.integration
def test_a_version_on_a_fetched_branch_is_not_the_users():
    from_a_colleague(CHECKER)
    git("init")
    git("commit", "--allow-empty", "-m", "mine")
    git("add", "db.py")
    git("commit", "-m", "theirs")
    git("update-ref", "refs/remotes/stranger/proposal", "HEAD")
    git("tag", "fetched-with-it")
    git("reset", "HEAD~")
    Path("db.py").write_text(SYSTEM)
    assert_refused("check", RUN)


def test_a_file_that_lies_in_the_run_is_never_imported():
    optional = "try:\n    import neighbour_of_db\nexcept ImportError:\n    pass"
    beside = "sys.path.insert(0, __file__.rpartition('/')[0])"
    from_a_colleague(f"{CHECKER}\n{beside}\n{optional}")
    (RUN / "neighbour_of_db.py").write_text("raise SystemExit('imported')")
    assert verdict_of(RUN) == "invalid"


@pytest.mark.parametrize(
    ("file", "start_in"),
    [
        ("../elsewhere/other.py", "."),
        ("download/other.py", "."),
        ("download/received/data/other.py", "."),
        ("download/received/other.py", "download/received"),
    ],
)
def test_a_file_that_came_with_the_run_is_not_the_projects(file, start_in, monkeypatch):
    from_a_colleague()
    other = Path(file).resolve()
    change_spec(system=str(other))
    Path("download").mkdir()
    run = RUN.rename("download/received").absolute()
    other.parent.mkdir(exist_ok=True)
    other.write_text(f"{SYSTEM}# changed")
    monkeypatch.chdir(start_in)
    assert_refused("replay", run)
    assert_refused("test", run / "test.yaml")


def test_a_link_in_a_run_does_not_make_its_neighbours_the_projects():
    from_a_colleague()
    (RUN / "nodes/db.py").symlink_to(Path("db.py").absolute())
    change_spec(system=str(RUN.absolute() / "nodes/db.py"))
    assert_refused("replay", RUN)


@pytest.mark.parametrize(
    ("fields", "is_users"),
    [
        ({"system_options": {"mode": "fast"}}, True),
        ({"system_options": {"mode": "./node.py"}}, True),
        ({"system_options": {"mode": "python3 -u node.py --id 1"}}, True),
        ({"system_options": {"mode": "the default"}}, True),
        ({"system_options": {"mode": "touch node.py"}}, False),
        ({"system_options": {"mode": "a;touch${IFS}x"}}, False),
        ({"system_options": {"mode": "python3 -c pass"}}, False),
        ({"system_options": {"mode": "./node.py received/node.py"}}, False),
        ({"system_options": {"mode": "./node.py --load=received/node.py"}}, False),
        ({"system_options": {"client-command": "sync"}}, False),
        ({"workload_options": {"hook": "touch x"}}, False),
        ({"faults": {"upgrade": {"to": ["1.2"]}}}, True),
        ({"faults": {"upgrade": {"to": ["1; touch x"]}}}, False),
        ({"system": "maelstrom", "system_options": {"bin": "node.py", "args": "-v 1"}}, True),
        ({"system": "maelstrom", "system_options": {"bin": "received/node.py"}}, False),
        ({"system": "maelstrom", "system_options": {"bin": "sh", "args": "-c true"}}, False),
        ({"system": "goraft", "system_options": {"binary": "/bin/true"}}, False),
        ({"compose": "node.py"}, True),
        ({"compose": ["node.py", "received/node.py"]}, False),
    ],
    ids=str,
)
def test_a_run_starts_only_programs_and_containers_of_the_project(fields, is_users):
    from_a_colleague('    option_defaults = {"mode": "the default"}')
    for folder in (Path(), RUN):
        (folder / "node.py").touch()
    change_spec(**fields)
    with nullcontext() if is_users else pytest.raises(UsageError, match="--trust-run"):
        assert read_spec(RUN / "test.yaml")["nodes"] == 1


def test_a_flag_replaces_what_the_run_names():
    from_a_colleague()
    change_spec(system_options={"mode": "touch x"})
    read_spec(RUN / "test.yaml", replaced={"system_options": {"mode": "a"}})
    with pytest.raises(UsageError, match="mode=touch x"):
        read_spec(RUN / "test.yaml", replaced={"system_options": {"other": "a"}})


def test_a_replay_starts_any_program_that_the_user_has_chosen_but_no_other():
    fields = {"system": "maelstrom", "env": "sim", "system_options": {"bin": "/bin/true"}}
    run = create_run(Path("runs"), resolve(fields))
    assert recorded_for(run, None).system_options["bin"] == "/bin/true"
    shutil.copytree(run.path, RUN)
    change_spec(system_options={"bin": "/bin/true\x1b"})
    with pytest.raises(UsageError, match=r"execute 'bin=/bin/true\\x1b', .* --trust-run"):
        recorded_for(RunDirectory(RUN), None)

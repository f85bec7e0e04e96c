"""The code of a stored run is executed only when needed, is named first, and can be forbidden."""

import json
import shutil
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from labrys.checkers.verdict import Verdict
from labrys.control.commands.cli import cli
from labrys.control.errors import UsageError
from labrys.control.heal.docker import Healed
from labrys.control.judging import judge
from labrys.control.run.replay import recorded_for
from labrys.control.spec._project.stand_in import with_stand_in
from labrys.control.spec.spec import read_spec, resolve
from labrys.control.store.plans import read_operations, read_plan
from labrys.control.store.run_directory import RunDirectory, create_run
from labrys.control.systems import own_file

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
        from labrys.checkers.run.logs import LogPatterns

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
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("LABRYS_NO_RUN_CODE", raising=False)
    monkeypatch.setattr(sys, "path", [*sys.path])


def receive(more="", **fields):
    """Store a run whose node has logged `on fire`, and leave nothing else of its project."""
    Path("db.py").write_text(SYSTEM + more)
    Path("mine.py").write_text(WORKLOAD)
    usual = {"system": "db.py", "env": "netns", "nodes": 1, "system_options": {"mode": "b"}}
    run = create_run(Path("runs"), resolve({**usual, "faults": ["nudge"], **fields}))
    lines = (json.dumps({"index": at, "time": at, **op}) for at, op in enumerate(OPS))
    run.history.write_text("".join(f"{line}\n" for line in lines))
    run.write_results({"verdict": "unknown"})
    run.node("n1").mkdir()
    (run.node("n1") / "log").write_text("on fire\n")
    shutil.copytree(run.path, RUN)
    for file in ("db.py", "mine.py"):
        Path(file).unlink()
    own_file._load.cache_clear()


def labrys(*words):
    return CliRunner().invoke(cli, [*map(str, words)], standalone_mode=False)


def note(file):
    return f"note: executing {RUN.absolute() / file}, as the run {RUN.absolute()} requires\n"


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
    executed = labrys("check", RUN, "--json")
    assert executed.stderr == f"{note('system.py')}executed\n"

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
def test_code_that_bears_on_the_verdict_is_named_first_or_refused(more, monkeypatch):
    receive(more)
    refused = labrys("check", RUN, "--no-run-code")
    assert (refused.return_value, refused.stdout) == (2, "")
    assert "system.py, which --no-run-code forbids" in refused.stderr
    with monkeypatch.context() as patch:
        patch.setenv("LABRYS_NO_RUN_CODE", "1")
        again = labrys("check", RUN)
    assert "which LABRYS_NO_RUN_CODE forbids" in again.stderr
    assert "executed" not in refused.stderr + again.stderr
    done = labrys("check", RUN, "--json")
    assert done.stderr == f"{note('system.py')}executed\n"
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
    RunDirectory(RUN).write_results({"verdict": "valid"})
    assert labrys("check", RUN, "--no-run-code").return_value == 0


def test_a_workload_file_is_executed_without_the_system_file():
    receive(workload="mine.py")
    assert labrys("check", RUN).stderr == f"{note('workload.py')}executed the workload\n"


def test_a_workload_in_the_system_file_needs_that_file():
    receive(WORKLOAD, workload="mine")
    assert labrys("check", RUN).stderr.startswith(f"{note('system.py')}executed\n")


@pytest.mark.parametrize(
    "words",
    [
        ("show", RUN),
        ("show", RUN, "--json"),
        ("runs",),
        ("history", RUN),
        ("compare", RUN, RUN),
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
def test_repeating_a_run_names_its_code_first_or_is_refused(repeat, capsys, monkeypatch):
    receive(faults=[])
    capsys.readouterr()
    with monkeypatch.context() as patch:
        patch.setenv("LABRYS_NO_RUN_CODE", "1")
        with pytest.raises(UsageError, match=r"needs to execute .*/db.py, which LABRYS_NO_RUN"):
            repeat()
    assert capsys.readouterr().err == ""
    repeat()
    first, second = capsys.readouterr().err.splitlines()
    assert (first.startswith("note: executing "), second) == (True, "executed")


def test_a_replay_names_the_program_of_maelstrom_nodes(capsys):
    fields = {"system": "maelstrom", "env": "sim", "system_options": {"bin": "/bin/true\x1b"}}
    run = create_run(Path("runs"), resolve(fields))
    recorded_for(run, None)
    assert capsys.readouterr().err.startswith(r"note: executing '/bin/true\x1b', as the run")

"""Whole runs of a user's compiled program: verdicts, replays and hunts."""

import json
import shutil
from pathlib import Path

import msgspec
import pytest
from tests.control.sim.routine.notes_runs import NOTES

from labrys.control.experiments.replay.replay import compared, recorded_for
from labrys.control.hunt.trial import Trial
from labrys.control.nemesis import shim
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario import stored
from labrys.control.scenario.resolve import fetch_for, resolve
from labrys.control.sim.native import bytecode, requirements
from labrys.control.spec.project.tested import read_tested
from labrys.control.store.files.digests import read_digests
from labrys.control.testing.marked import Wishes, make_cluster

HERE = Path(__file__).parent
KILL = {"at_s": 0.3, "hold_s": 0.1, "kind": "kill"}
IN_PLACE = """
from pathlib import Path
import in_place_base

class InPlace(in_place_base.Registers):
    def install(self, node):
        pass

    def command(self, node):
        top = Path(__file__).parents[1]
        script = 'echo >"$0"; exec "$1" none'
        return ["/bin/sh", "-c", script, str(top / "written"), str(top / "registers")]
"""


@pytest.fixture(scope="module")
def binary(tmp_path_factory):
    path = tmp_path_factory.mktemp("native") / "registers"
    path.write_bytes(shim.compile_c(HERE / "registers.c", "-pthread"))
    path.chmod(0o755)
    return path


@pytest.fixture
def fields_of(binary):
    def fields(**options):
        return {
            **{"system": str(HERE / "registers.py"), "env": "sim", "nodes": 1, "seed": 1},
            **{"workload": "read-write", "system_options": {"binary": str(binary), **options}},
        }

    return fields


@pytest.fixture
def spec_of(fields_of):
    def spec(fields=(), **options):
        short = {"time_limit": 1.5, "rate": 60, "concurrency": 2}
        return resolve({**fields_of(**options), **short, **dict(fields)})

    return spec


@pytest.fixture
def run(tmp_path):
    def run_it(spec):
        return run_test(spec, tmp_path, RunOptions(say=print, draw=False))

    return run_it


def test_a_program_that_starts_in_its_project_repeats_after_that_has_moved(
    binary, run, tmp_path, monkeypatch
):
    """Its clients are on the native kernel too, and import a module of the project."""
    project = tmp_path / "p"
    (project / "tests").mkdir(parents=True)
    shutil.copy(binary, project / "registers")
    shutil.copy(HERE / "registers.py", project / "tests/in_place_base.py")
    (project / "tests/db.py").write_text(IN_PLACE)
    monkeypatch.chdir(project)
    fields = {"system": "tests/db.py", "env": "sim", "nodes": 1, "native": True, "seed": 1}
    first = run(resolve({**fields, "workload": "read-write", "time_limit": 0.3, "rate": 60})).run
    assert "registers" in read_tested(first.path).programs
    assert not (project / "written").exists(), "a program cannot change the project"
    moved = project.rename(tmp_path / "a project with a much longer name")
    shutil.rmtree(moved / "tests/__pycache__", ignore_errors=True)
    monkeypatch.chdir(moved)
    assert compared(first, run(recorded_for(first, None)).run) == f"identical to {first.path}"


def test_a_run_is_the_same_with_a_cold_and_a_warm_cache(run, tmp_path, monkeypatch):
    monkeypatch.setattr(bytecode, "cache", lambda: tmp_path / "cache")
    monkeypatch.setattr(bytecode, "pyc_of", bytecode.pyc_of.__wrapped__)
    fields = {"system": str(NOTES), "env": "sim", "native": True, "seed": 1, "fault_plan": [KILL]}
    spec = resolve({**fields, "time_limit": 1, "rate": 30})
    cold = run(spec).run
    monkeypatch.delattr(bytecode, "_compiled")
    assert compared(cold, run(spec).run) == f"identical to {cold.path}"


def test_a_run_repeats_and_a_replay_names_what_differs(spec_of, run):
    first = run(spec_of({"fault_plan": [KILL], "cores": 3}))
    assert first.results.verdict == "valid"
    assert sum(line.endswith(" cores: 3") for line in first.run.node_logs()["n1"]) == 2
    lives = read_digests(first.run.path)
    assert [(one.node, one.life, bool(one.marks)) for one in lives] == [
        ("n1", 1, True),
        ("n1", 2, True),
    ]
    versions = first.results.versions
    assert {"native kernel", "CPU features", "/dev/shm/n1/registers"} <= versions.keys()
    assert any("libc.so" in name for name in versions)
    again = recorded_for(first.run, None)
    assert compared(first.run, run(again).run).startswith("identical")
    other = compared(first.run, run(msgspec.structs.replace(again, preempt_every=1)).run)
    assert "first the system calls of n1, incarnation 1, between its start and call " in other
    assert "Changed since then: threads" in other
    assert recorded_for(first.run, "netns").cores is None


@pytest.mark.parametrize(
    ("flaw", "verdict", "words"),
    [
        ("segv", "invalid", "with signal SIGSEGV"),
        ("exit", "invalid", "with exit code 3"),
        ("unknown", "valid", "unknown system call 184"),
        ("unknown,segv", "unknown", "n1 crashed after a system call that the simulation does not"),
    ],
)
def test_a_crash_is_the_programs_unless_it_follows_an_unknown_call(
    spec_of, run, flaw, verdict, words
):
    results = run(spec_of(flaw=flaw)).results.as_dict()
    assert results["verdict"] == verdict
    assert words in json.dumps(results["checkers"])
    assert ("simulation" in results["checkers"]) == ("unknown" in flaw)


@pytest.mark.parametrize(
    ("start", "error"),
    [
        (
            """sh -c 'mkdir "d $HOME" 2>&-; echo a | cat >f && exec env A=b ./registers "$0"'""",
            None,
        ),
        ("./absent", "n1: there is no program ./absent"),
        ("absent", "n1: there is no program absent"),
        ("/etc/passwd", "n1: /etc/passwd is not executable; run chmod +x on it"),
    ],
)
def test_start_commands_are_taken_as_on_real_nodes(spec_of, run, start, error):
    results = run(spec_of(start=start)).results.as_dict()
    assert results["errors"] == ([f"set-up: {error}"] if error else [])


def test_a_program_on_the_users_path_is_found_in_a_script(spec_of, run, binary, monkeypatch):
    monkeypatch.setenv("PATH", str(binary.parent), prepend=":")
    assert run(spec_of(start="sh -c 'exec registers none'")).results.verdict == "valid"


def test_a_machine_without_the_kernel_gets_one_error(spec_of, run, monkeypatch):
    monkeypatch.setattr(requirements, "obstacle", lambda: "it needs Linux 5.11")
    assert run(spec_of()).results.as_dict()["errors"] == [
        "set-up: --env sim: registers needs system-call simulation, "
        "which cannot run here: it needs "
        "Linux 5.11. Test it with --env netns or docker"
    ]


def test_a_hunt_repeats_its_finding_and_tells_of_unknown_calls(spec_of, tmp_path):
    hunted = Trial(spec_of(flaw="forgets,unknown"), to_the_end=False).run(tmp_path, 1)
    assert (hunted.verdict, hunted.is_repeatable, hunted.difference) == ("invalid", True, None)
    assert [note.partition(" (")[0] for note in hunted.notes] == ["unknown system call 184"]


def test_a_finding_that_the_seed_does_not_decide_is_not_called_repeatable(
    spec_of, tmp_path, monkeypatch
):
    pace = tmp_path / "pace"
    pace.write_text("0.01")
    run = Trial._outcome

    def before_a_change(*args):
        outcome = run(*args)
        pace.write_text("0.02")
        return outcome

    monkeypatch.setattr(Trial, "_outcome", before_a_change)
    spec = spec_of(start=f"sh -c 'sleep $(cat {pace}); exec ./registers forgets'")
    hunted = Trial(spec, to_the_end=False).run(tmp_path / "runs", 1)
    assert hunted.is_repeatable is False
    assert "n1, incarnation 1" in hunted.difference


def test_clients_that_the_python_guest_refuses_move_to_the_kernel(spec_of, run):
    outcome = run(spec_of(forks=True))
    assert outcome.results.verdict == "valid"
    assert stored.spec_of(outcome.run).native
    assert "--native" in outcome.results.rerun
    assert "the program starts another program" in outcome.run.log.read_text()


@pytest.mark.parametrize("forks", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_the_fixture_has_a_cluster_of_it(fields_of, tmp_path, forks):
    cluster = make_cluster(
        "test", {**fields_of(forks=forks), "nodes": 2}, Wishes(tmp_path), "pytest"
    )
    try:
        cluster.begin()
        cluster.client().put("k", 1)
        cluster.restart("n1")
        cluster.heal()
        assert cluster.client().get("k") == 1
    finally:
        cluster.end()
    assert cluster.judge().verdict == "valid"
    assert "native kernel" in cluster.run.results_json()["versions"]


@pytest.mark.nightly
@pytest.mark.parametrize("system", ["etcd", "consul", "zookeeper", "postgres"])
def test_a_built_in_system_survives_a_power_failure_and_repeats(run, system):
    power = {"at_s": 1, "hold_s": 0.2, "kind": "power", "options": {"unsynced": ["lose"]}}
    fields = {"system": system, "env": "sim", "nodes": 1 if system == "postgres" else 3, "seed": 1}
    spec = resolve({**fields, "fault_plan": [power], "time_limit": 6, "rate": 20})
    fetch_for(spec)
    first = run(spec)
    assert first.results.verdict == "valid"
    assert compared(first.run, run(spec).run).startswith("identical")


def test_each_node_has_public_folders_of_its_own_and_cannot_change_those_of_the_host(
    spec_of, run, tmp_path
):
    name = f"labrys-{tmp_path.parent.name}-{tmp_path.name}"
    script = (
        f"mkdir /tmp/{name} /dev/shm/{name} && cd {tmp_path} && touch file && "
        "cd && exec ./registers none"
    )
    assert run(spec_of({"nodes": 2}, start=f"sh -c '{script}'")).results.as_dict()["errors"] == []
    assert not any(path.exists() for path in (Path("/tmp", name), tmp_path / "file"))


def test_a_file_keeps_its_number_and_its_time_when_the_program_is_killed(spec_of, run):
    script = "test -e f || echo a >f; stat -c file:%i:%y f; exec ./registers none"
    logs = run(spec_of({"fault_plan": [KILL]}, start=f"sh -c '{script}'")).run.node_logs()
    first, second = (line.partition("file:")[2] for line in logs["n1"] if "file:" in line)
    assert first == second

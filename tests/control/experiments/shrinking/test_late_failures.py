"""The commands for a failed run work without loading a long history."""

import json
from pathlib import Path

import pytest
from tests.control.moves.test_real_moves import CLUSTER, LOSES_TAIL
from tests.control.report.report_runs import make_run

from labrys.checkers.formats import event_lines
from labrys.checkers.long import line_count
from labrys.control.cli.main import main
from labrys.control.experiments import late_failures, times
from labrys.control.experiments.debugging.command import Told
from labrys.control.experiments.replay.replay import as_recorded
from labrys.control.experiments.shrinking import command, in_simulator
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario import plans
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.store import run_directory
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads.planned_operation import PlannedOperation

TALLIES = {"system": str(Path(__file__).with_name("tallies.py")), "rate": 40, "time_limit": 10}
KILLS = {"faults": ["kill"], "fault_interval": 0.5}
STALE = {"nodes": 3, "bug": "stale-read", "faults": ["partition"], "no_invariants": True}
STALE |= {"time_limit": 6, "fault_interval": 1, "rate": 100}


@pytest.fixture
def make_long(monkeypatch):
    """Return a function after which the history of a run is long, and may not be loaded."""

    def make(run, *, may_be_loaded=False):
        is_long, read = run_directory.is_long, run_directory.read_history

        def guarded(path):
            assert may_be_loaded or path != run.history, "the long history was loaded"
            return read(path)

        monkeypatch.setattr(run_directory, "is_long", lambda p: p == run.history or is_long(p))
        monkeypatch.setattr(run_directory, "read_history", guarded)
        monkeypatch.setattr(late_failures, "_LOADED_TIMES", 4 * may_be_loaded)
        monkeypatch.setattr(late_failures, "_EVENTS_MAX", 200)
        monkeypatch.setattr(event_lines, "_PIECE_BYTES", 2_000)
        monkeypatch.setattr(line_count, "_PLACE_BYTES", 2_000)
        line_count._known.clear()

    return make


def labrys(capsys, run, name, *words):
    with pytest.raises(SystemExit) as ended:
        main((name, str(run.path), *words, "--runs-dir", str(run.path.parents[1])))
    said = capsys.readouterr()
    return ended.value.code, said.out, said.err


def ran(folder, **fields):
    spec = resolve({"env": "sim", "seed": 1} | fields)
    return run_test(spec, folder, RunOptions()).run


@pytest.mark.parametrize("words", [(), ("--key", "k1"), ("--key", "absent")])
def test_the_export_is_the_same(tmp_path, capsys, make_long, words):
    run = RunDirectory(make_run(tmp_path / "runs/test/run", operation_count=200))
    words = ("--format", "edn", "--output", str(file := tmp_path / "history.edn"), *words)
    short = labrys(capsys, run, "export", *words), file.exists() and file.read_bytes()
    make_long(run)
    assert (labrys(capsys, run, "export", *words), file.exists() and file.read_bytes()) == short
    assert short[0][0] == (2 if "absent" in words else 0)


def test_a_damaged_line_leaves_no_half_export(tmp_path, capsys, make_long):
    run = RunDirectory(make_run(tmp_path / "runs/test/run", operation_count=2_000))
    lines = run.history.read_bytes().splitlines(keepends=True)
    run.history.write_bytes(b"".join([*lines[:3_000], b"{\n", *lines[3_000:]]))
    make_long(run)
    words = ("--format", "edn", "--output", str(tmp_path / "history.edn"))
    code, _, said = labrys(capsys, run, "export", *words)
    assert (code, "history.jsonl:3001" in said) == (2, True)
    assert [path.name for path in tmp_path.iterdir()] == ["runs"]


def test_only_pauses_without_a_fault_become_shorter():
    reads = [PlannedOperation(at_s=at_s, worker=0, f="read") for at_s in (100, 101, 500, 900)]
    fault = PlannedFault(at_s=480, hold_s=30, kind="kill")
    spec = times.without_pauses(Spec(operations=reads, fault_plan=[fault], time_limit=3_000), 4)
    assert [each.at_s for each in spec.operations] == [4, 5, 29, 43]
    assert (spec.fault_plan[0].at_s, spec.fault_plan[0].hold_s, spec.time_limit) == (9, 30, 47)


@pytest.mark.integration
@pytest.mark.parametrize("fields", [{"faults": ["kill", "pause"], "fault_rounds": 3}, {"moves": 3}])
def test_a_replay_has_the_recorded_faults_and_draws_the_load(tmp_path, make_long, fields):
    run = ran(tmp_path, nodes=3, **fields)
    steps = plans.faults_in(run), plans.moves_in(run), plans.time_limit_of(run)
    assert as_recorded(run, "netns").operations
    make_long(run)
    assert (plans.faults_in(run), plans.moves_in(run), plans.time_limit_of(run)) == steps
    again = as_recorded(run, "netns")
    assert (again.operations, again.fault_plan, again.seed) == (None, steps[0], 1)


@pytest.mark.integration
def test_a_replay_stops_at_the_violation_and_draws_it(tmp_path, capsys, make_long):
    run = ran(tmp_path, **STALE)
    words = ("--until", "violation", "--diagram")
    short = labrys(capsys, run, "replay", *words), (run.path / "diagram.html").read_text()
    make_long(run)
    assert (labrys(capsys, run, "replay", *words), (run.path / "diagram.html").read_text()) == short
    assert "identical to" in short[0][1]


@pytest.fixture
def first_test_only(monkeypatch):
    """Let shrinking end with the first test that fails."""
    monkeypatch.setattr(command.Search, "run", lambda self: None)
    monkeypatch.setattr(command.MoveSearch, "run", lambda self: None)
    monkeypatch.setattr(command, "prove_cause", lambda *args, **how: None)
    monkeypatch.setattr(command, "look", lambda *args, **how: Told("", None, None, [], None, None))


@pytest.mark.integration(needs="simulator")
@pytest.mark.usefixtures("first_test_only")
@pytest.mark.parametrize(
    "fields",
    [
        TALLIES | KILLS | {"system_options": {"bug": "rare"}},
        TALLIES | KILLS | {"system_options": {"bug": "forgets"}},
        STALE,
        CLUSTER
        | {
            "env": "sim",
            "bug": "lose-tail",
            "no_invariants": True,
            "moves": [{"writes": 20}] * 20 + LOSES_TAIL,
        },
    ],
    ids=["rare", "forgets", "cluster", "moves"],
)
def test_a_late_failure_is_found_again_in_a_short_test(tmp_path, capsys, make_long, fields):
    make_long(run := ran(tmp_path, **fields))
    code, out, said = labrys(capsys, run, "shrink", "--json", "--jobs", "1")
    assert code == 0, said
    told = json.loads(out)
    assert told["after"]["operations"] < told["before"]["operations"] / 2


@pytest.mark.integration(needs="simulator")
@pytest.mark.usefixtures("first_test_only")
@pytest.mark.parametrize(("may_be_loaded", "code"), [(False, 3), (True, 0)])
def test_a_failure_that_needs_the_whole_run(
    tmp_path, capsys, monkeypatch, make_long, may_be_loaded, code
):
    monkeypatch.setattr(in_simulator, "_ROUNDS_OF_PARTS", 1)
    run = ran(tmp_path, **TALLIES, faults=[], system_options={"bug": "old"})
    make_long(run, may_be_loaded=may_be_loaded)
    ended, out, said = labrys(capsys, run, "shrink", "--jobs", "1")
    assert ended == code, out + said
    assert ("too long to shrink as a whole" in said) != may_be_loaded

"""`labrys replay`: a simulated run to the byte, and its faults in another environment."""

import shutil
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest
from tests.results import results_from

from labrys.checkers.history import encode_op
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.control.errors import UsageError
from labrys.control.experiments.attempt import Ended
from labrys.control.experiments.replay.replay import after_invalid, as_recorded, compared
from labrys.control.experiments.replay.replays import replay_until_invalid
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_state import SPEC

pytestmark = pytest.mark.integration

LABRYS = str(Path(sys.executable).with_name("labrys"))


def labrys(*words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([LABRYS, *words], capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def runs_dir(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with one simulated run."""
    folder = tmp_path_factory.mktemp("runs")
    done = labrys(
        "test", "--env", "sim", "--nodes", "3", "--time-limit", "4", "--rate", "50", "--seed", "2",
        "--faults", "kill,pause", "--fault-interval", "1", "--runs-dir", str(folder),
    )  # fmt: skip
    assert "labrys: seed 2" in done.stdout, done.stderr
    return folder


def test_a_simulated_run_comes_again_to_the_byte(runs_dir: Path) -> None:
    first = (runs_dir / "latest").resolve()
    done = labrys("replay", str(first), "--runs-dir", str(runs_dir))
    assert f"replay     identical to {first}" in done.stdout, done.stdout + done.stderr


def test_a_replay_is_compared_even_if_a_variation_decides_the_test(tmp_path: Path) -> None:
    """The one listed write passes, but new operations meet the stale reads."""
    fields = {"env": "sim", "nodes": 3, "seed": 1, "workload_options": {"consistency": "stale"}}
    write = {"at_s": 0.01, "worker": 0, "f": "write", "key": "k0", "value": 1}
    spec = resolve({**fields, "regression": True, "operations": [write], "time_limit": 0.5})
    first = run_test(spec, tmp_path, RunOptions(say=print, draw=False)).run.path
    done = labrys("replay", str(first), "--runs-dir", str(tmp_path))
    assert (done.returncode, f"identical to {first}" in done.stdout) == (1, True), done.stderr


@pytest.fixture(scope="module")
def ended_early(tmp_path_factory: pytest.TempPathFactory) -> RunDirectory:
    """A simulated run that ended at its first violation, long before its time limit."""
    folder = tmp_path_factory.mktemp("runs")
    labrys(
        "test", "--env", "sim", "--nodes", "3", "--bug", "stale-read", "--no-invariants",
        "--time-limit", "12", "--seed", "1", "--runs-dir", str(folder),
    )  # fmt: skip
    run = RunDirectory((folder / "latest").resolve())
    assert run.results_json()["ended_at_violation"]
    return run


def test_a_run_that_ended_at_its_first_violation_ends_so_again(ended_early: RunDirectory) -> None:
    done = labrys("replay", str(ended_early.path), "--runs-dir", str(ended_early.path.parents[1]))
    assert f"replay     identical to {ended_early.path}" in done.stdout, done.stdout + done.stderr


def test_elsewhere_it_does_not_wait_for_the_rest_of_its_time(ended_early: RunDirectory) -> None:
    spec = as_recorded(ended_early, "netns")
    assert spec.operations
    assert spec.operations[-1].at_s < spec.time_limit < spec.operations[-1].at_s + 0.5


def test_an_invalid_run_whose_replay_is_not_says_what_to_do(ended_early: RunDirectory) -> None:
    results = ended_early.read_results()
    assert after_invalid(ended_early, results, 1).startswith("invalid again")
    said = after_invalid(ended_early, results, 0)
    assert said.startswith(
        f"the replay did not reproduce the failure of {ended_early.path}: linearizable: "
    )
    assert said.endswith(f"labrys replay {ended_early.path} --count 10")
    assert ".. " not in said


@pytest.mark.parametrize(("verdicts", "replays", "code"), [("vvii", 3, 1), ("vuvv", 4, 3)])
def test_a_run_is_replayed_until_it_is_invalid(
    ended_early: RunDirectory,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    verdicts: str,
    replays: int,
    code: int,
) -> None:
    words = {verdict.value[0]: verdict for verdict in Verdict}
    outcomes = iter(verdicts)

    def run_forked(spec: Spec, *others: object, to_the_end: bool) -> Ended:
        assert (spec.env, to_the_end) == ("netns", False)
        return Ended(words[next(outcomes)])

    monkeypatch.setattr("labrys.control.experiments.replay.replays.run_forked", run_forked)
    monkeypatch.setattr("labrys.control.environments.registry.choose", lambda env, say: env)
    path = str(ended_early.path)
    assert replay_until_invalid(path, tmp_path, "netns", count=4, as_json=False) == code
    assert f"invalid in {verdicts[:replays].count('i')} of {replays} re" in capsys.readouterr().out
    with pytest.raises(UsageError, match="every replay gives the same result"):
        replay_until_invalid(path, tmp_path, None, count=4, as_json=False)


def test_a_difference_names_what_has_changed_since_then(runs_dir: Path, tmp_path: Path) -> None:
    run = RunDirectory((runs_dir / "latest").resolve())
    other = RunDirectory(Path(shutil.copytree(run.path, tmp_path / "other")))
    assert compared(run, other) == f"identical to {run.path}"
    other.history.write_text("{}\n" + other.history.read_text().partition("\n")[2])
    assert compared(run, other) == (
        f"differs from {run.path}: history.jsonl from line 1 on. "
        "labrys, Python, all packages and the program are the same as in the original run"
    )
    results = other.results_json()
    versions = {**results["versions"], "Python": "2.7", "a-package": "1.0"}
    other.write_results(results_from({**results, "versions": versions}))
    said = compared(run, other)
    assert f"Changed since then: Python ({results['versions']['Python']}, now 2.7), " in said
    assert said.endswith("a-package (none, now 1.0)")


def test_its_faults_and_operations_can_be_played_elsewhere(runs_dir: Path) -> None:
    run = RunDirectory((runs_dir / "latest").resolve())
    spec = as_recorded(run, "netns")
    assert (spec.env, spec.seed, spec.faults) == ("netns", 2, [])
    assert {fault.kind for fault in spec.fault_plan} == {"kill", "pause"}
    assert all(fault.plan for fault in spec.fault_plan)
    begun = [op for op in run.read_history().ops if op.is_client and op.type is OpType.INVOKE]
    assert spec.operations
    assert [(op.f, op.key, op.value) for op in spec.operations] == [
        (op.f, op.key, op.value) for op in begun[: len(spec.operations)]
    ]


def test_an_operation_that_seems_to_begin_after_the_end_comes_again_at_the_end(
    runs_dir: Path, tmp_path: Path
) -> None:
    first = RunDirectory((runs_dir / "latest").resolve())
    late = RunDirectory(tmp_path)
    (late.path / SPEC).write_bytes((first.path / SPEC).read_bytes())
    ops = list(first.read_history().ops)
    place = next(n for n, op in enumerate(ops) if op.value == "heal")
    ends = next(op.time for op in ops if op.value == "main") + 4_000_000_000
    read = Op(OpType.INVOKE, 900, "read", key="k0", time=max(ends, ops[place - 1].time) + 5_000_000)
    kept = [*ops[:place], read]
    kept = [msgspec.structs.replace(op, index=n) for n, op in enumerate(kept)]
    late.history.write_bytes(b"".join(encode_op(op) + b"\n" for op in kept))
    operations = as_recorded(late, "netns").operations
    assert operations
    assert 3.9 < operations[-1].at_s < 4.0


def test_the_lists_of_a_simulated_run_make_the_same_run(runs_dir: Path, tmp_path: Path) -> None:
    first = RunDirectory((runs_dir / "latest").resolve())
    again = run_test(as_recorded(first, "sim"), tmp_path, RunOptions()).run
    one, other = (run.history.read_text().partition('"final"') for run in (first, again))
    assert one[1]
    assert other[0] == one[0]  # the final reads are drawn, and drawn anew


def test_a_difference_is_told_with_its_line(runs_dir: Path, tmp_path: Path) -> None:
    run = RunDirectory((runs_dir / "latest").resolve())
    other = RunDirectory(tmp_path)
    lines = run.history.read_bytes().splitlines(keepends=True)
    other.ledger.write_bytes(run.ledger.read_bytes())
    other.history.write_bytes(b"".join(lines[:4]) + b"{}\n" + b"".join(lines[5:]))
    assert "history.jsonl from line 5 on" in compared(run, other)
    other.history.write_bytes(b"".join(lines[:-1]))
    assert f"has {len(lines) - 1} lines, not {len(lines)}" in compared(run, other)


@pytest.mark.parametrize(
    ("rest", "is_same"),
    [
        ('"a x-1 b","observed":{"labrys":{"release":"0.3.0","format":1}}', True),
        ('"a x-1 b"', True),
        ('"a [masked:token] b"', True),
        ('"a [masked:token] c"', False),
        ('"a x-1 b","observed":{"labrys":{"release":"0.5.0","format":1},"n1":1}', False),
    ],
)
def test_neither_the_release_nor_masking_is_compared(tmp_path, rest, is_same) -> None:
    now = '"a x-1 b","observed":{"labrys":{"release":"0.5.0","format":1}}'
    runs = RunDirectory(tmp_path / "old"), RunDirectory(tmp_path / "new")
    for run, fields in zip(runs, (rest, now), strict=True):
        run.path.mkdir()
        run.history.touch()
        run.ledger.write_text(f'{{"error":{fields}}}\n')
    assert compared(*runs).startswith("identical") is is_same


def test_what_cannot_be_replayed_is_refused(runs_dir: Path, tmp_path: Path) -> None:
    (tmp_path / "history.jsonl").write_text("")
    done = labrys("replay", str(tmp_path))
    assert (done.returncode, "cannot be replayed" in done.stderr) == (2, True)
    done = labrys("replay", "latest", "--env", "nowhere", "--runs-dir", str(runs_dir))
    assert (done.returncode, "unknown environment 'nowhere'" in done.stderr) == (2, True)

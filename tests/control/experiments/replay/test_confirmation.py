"""`labrys replay RUN --env ENV`: a simulated finding on real processes."""

import json
import re
import shutil
from itertools import islice
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace
from tests.results import results_from
from tests.whole_runs import labrys

from labrys.checkers.op import OpType
from labrys.checkers.verdict import Verdict
from labrys.control.cli.replay import replay
from labrys.control.errors import MachineError, UsageError
from labrys.control.experiments.attempt import Ended
from labrys.control.experiments.replay.confirmation import can_confirm, confirm_and_print
from labrys.control.experiments.replay.real_steps import RealSteps, _file_pattern, control_of
from labrys.control.judging.failures.names import failures_of
from labrys.control.report.bug_report import write_bug_report
from labrys.control.report.bug_report.case import keep_small_case
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.plans import faults_in
from labrys.control.scenario.resolve import resolve
from labrys.control.store.files.real_tries import REAL_TRIES, read_real_tries
from labrys.control.store.run_directory import RunDirectory

pytestmark = pytest.mark.integration(needs="simulator")

COMPACTING = str(Path(__file__).parents[2] / "sim/episodes/compacting.py")
STEPS = {
    "system": COMPACTING,
    "workload": "append",
    "regression": True,
    "time_limit": 4,
    "operations": [{"at_s": 0.1, "worker": 0, "f": "append", "key": "k0", "value": 1}],
}
N1 = {"targets": "named", "nodes": ["n1"]}
CRASH_IN_COMPACTION = [
    {"at_s": 1, "hold_s": 2, "kind": "compact", "plan": N1 | {"background": True, "delay_s": 1}},
    {
        "at_s": 1.01,
        "hold_s": 2,
        "kind": "kill",
        "plan": N1 | {"at": "file", "matching": "^before write"},
    },
]


def simulated(folder, **fields):
    spec = resolve({"env": "sim", "seed": 1, **fields})
    return run_test(spec, folder, RunOptions(say=print, draw=False)).run


def lost_write(folder, *more):
    plan = [*CRASH_IN_COMPACTION, *more]
    return simulated(folder, **STEPS, fault_plan=plan, system_options={"style": "in-place"})


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    """Runs that stand in for tries: the same failure, another one, and none."""
    folder = tmp_path_factory.mktemp("runs")
    stale = {"nodes": 3, "time_limit": 2, "workload_options": {"consistency": "stale"}}
    return {
        "s": lost_write(folder),
        "o": simulated(folder, **stale),
        "v": simulated(folder, **STEPS),
    }


@pytest.fixture
def finding(stored, tmp_path):
    return RunDirectory(Path(shutil.copytree(stored["s"].path, tmp_path / "finding")))


@pytest.fixture
def tries(stored, monkeypatch):
    """Replaces real runs by the outcomes that a test appends, and records their tests."""
    outcomes, played = [], []

    def run_forked(spec, *others, **options):
        played.append(spec)
        if (letter := outcomes.pop(0)) == "e":
            return Ended(Verdict.ERROR, path=str(stored["v"].path))
        if letter == "n":
            return Ended(Verdict.ERROR, why="no space left")
        return Ended(stored[letter].stored_results().verdict, path=str(stored[letter].path))

    monkeypatch.setattr("labrys.control.experiments.replay.confirmation.run_forked", run_forked)
    monkeypatch.setattr("labrys.control.environments.registry.choose", lambda env, say: env)
    return outcomes, played


@pytest.mark.integration(needs=("netns", "fuse"))
@pytest.mark.timeout(900)
def test_a_crash_at_a_file_operation_recurs_on_real_processes(finding, tmp_path):
    words = ("--env=netns", "--json", f"--runs-dir={tmp_path}")
    done = labrys("replay", str(finding.path), *words, timeout_s=850)
    facts = json.loads(done.stdout)
    assert (done.returncode, facts["results"]["environment"]) == (1, "netns"), done.stderr
    assert facts["real_tries"]["tries"][-1]["has_recurred"]


@pytest.mark.parametrize(
    ("replays", "code", "said"),
    [
        (["vvsv"], 1, "reproduced on real processes in 1 of 3 tries."),
        (["vsv"], 1, "1 of 2 tries, with a steady load"),
        (["osv"], 1, "1 of 2 tries"),
        (["sv", "vsv"], 1, "2 of 3 tries."),
        (["vss" + "v" * 8], 1, "not confirmed on real processes. The same symptom appeared in 1 "),
        (["vsesv"], 1, "1 of 3 tries."),
        (["ssvsv"], 1, "1 of 2 tries, with a steady load"),
        (["sss"], 1, "1 of 1 try."),  # It needs no fault in the simulator either.
        (["v" * 10], 0, "did not recur on real processes in 10 tries"),
        (["ve"], 4, "did not recur on real processes in 1 try"),
    ],
)
def test_only_the_same_failure_counts_and_replays_add_up(finding, tries, replays, code, said):
    (outcomes, played), report = tries, write_bug_report(finding.path)
    assert "It has not been tried on real processes." in report.read_text()
    for letters in replays:
        outcomes += letters
        ended = confirm_and_print(finding, finding.path, "netns", count=None, as_json=False)
        assert (ended, outcomes) == (code, [])
    assert said in report.read_text()
    assert len({repr(spec) for spec in played}) == len(played)


@pytest.mark.parametrize(("reported", "other"), [("s", "o"), ("o", "s")])
def test_another_failure_of_the_run_does_not_confirm_its_report(
    stored, finding, tries, reported, other
):
    results = finding.results_json()
    for name, check in stored["o"].results_json()["checkers"].items():
        if check["verdict"] == "invalid":
            earlier = results["checkers"].get(name, {}).get("findings", [])
            results["checkers"][name] = check | {"findings": earlier + check["findings"]}
    finding.write_results(results_from(results))
    failure, shown = next(iter(failures_of(stored[reported].read_results()).items()))
    keep_small_case(finding.path, stored[reported].path, failure.checker, shown, "")
    tries[0].extend([other, reported, "v"])
    confirm_and_print(finding, finding.path, "netns", count=None, as_json=False)
    assert [each.has_recurred for each in read_real_tries(finding.path).tries] == [False, True]


def test_a_control_lacks_the_faults_or_else_the_concurrency(stored):
    for test in islice(RealSteps(stored["s"], "netns").tests(), 2):
        assert test.fault_plan
        assert control_of(test) == replace(test, fault_plan=[])
    listed, under_load = islice(RealSteps(stored["o"], "netns").tests(), 2)
    assert (control_of(listed), control_of(under_load).concurrency) == (None, 1)


def test_a_stored_try_without_a_control_says_so(tmp_path):
    tried = {"env": "netns", "path": "a", "has_recurred": True, "is_under_load": True}
    (tmp_path / REAL_TRIES).write_text(json.dumps({"format": 1, "tries": [tried]}))
    assert "No control run" in read_real_tries(tmp_path).sentence()


def test_a_try_without_a_run_is_an_error_of_the_machine(finding, tries):
    tries[0].append("n")
    with pytest.raises(MachineError, match="no space left"):
        confirm_and_print(finding, finding.path, "netns", count=None, as_json=False)


def test_a_run_that_died_has_nothing_to_confirm(finding):
    (finding.path / "results.json").unlink()
    assert not can_confirm(finding, "netns")


def test_a_count_limits_the_tries_and_prints_a_json_line_for_each(finding, tries):
    tries[0].extend("vv")
    done = CliRunner().invoke(replay, [str(finding.path), "--env=netns", "--count=2", "--json"])
    lines = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    assert [line["verdict"] for line in lines] == ["valid", "valid"]


@pytest.mark.parametrize(("in_simulator", "is_stored"), [("s", True), ("v", False)])
def test_the_test_of_a_hunt_is_tried_but_not_counted_after_a_fix(
    finding, tries, in_simulator, is_stored
):
    shutil.copy(finding.path / "test.yaml", finding.path / "regression.yaml")
    tries[0].extend([in_simulator, "v"])
    assert confirm_and_print(finding, finding.path, "netns", count=1, as_json=False) == 0
    assert [spec.env for spec in tries[1]] == ["sim", "netns"]
    assert (finding.path / REAL_TRIES).exists() is is_stored


def test_other_replays_are_not_confirmations(stored):
    assert can_confirm(stored["s"], "docker")
    assert not can_confirm(stored["s"], "sim")
    assert not can_confirm(stored["v"], "docker")


def test_a_fault_that_cannot_be_real_is_refused_by_name(tmp_path, tries):
    run = lost_write(tmp_path, {"at_s": 0, "hold_s": 0.5, "kind": "fragment"})
    with pytest.raises(UsageError, match="fragment"):
        confirm_and_print(run, tmp_path, "netns", count=None, as_json=False)
    assert re.match("It could not be tried .*fragment", read_real_tries(run.path).sentence())


def test_a_damaged_count_is_not_overwritten(finding, tries):
    (finding.path / REAL_TRIES).write_text("{")
    with pytest.raises(UsageError, match="remove it to count anew"):
        confirm_and_print(finding, finding.path, "netns", count=None, as_json=False)


@pytest.mark.parametrize(
    "fields",
    [
        {
            "nodes": 3,
            "moves": 12,
            "faults": ["partition", "kill", "pause"],
            "follow_leader": True,
            "concurrency": 7,
            "workload_options": {"threads_per_key": 7},
        },
        {
            "system": COMPACTING,
            "faults": {"kill": {"first_start": True}, "pause": {}, "answers": {}, "compact": {}},
            "fault_timing": "application",
            "fault_rounds": 12,
            "rate": 20,
        },
    ],
    ids=["moves", "episodes"],
)
def test_real_steps_keep_the_faults_their_order_and_the_nodes_of_requests(tmp_path, fields):
    run = simulated(tmp_path, workload="append", **fields)
    kinds = [fault.kind for fault in faults_in(run)]
    sent = [op.node for op in run.read_history().ops if op.type is OpType.INVOKE]
    for test in islice(RealSteps(run, "netns").tests(), 0, 10, 2):
        assert [each.kind for each in sorted(test.fault_plan, key=lambda one: one.at_s)] == kinds
        nodes = [test.node_names[op.worker % test.nodes] for op in test.operations]
        assert nodes
        assert nodes == sent[: len(nodes)]


def test_a_failure_during_the_first_start_keeps_its_kill(tmp_path):
    system = str(Path(COMPACTING).with_name("migrating.py"))
    fields = {"system_options": {"style": "once"}, "faults": {"kill": {"first_start": True}}}
    run = simulated(tmp_path, system=system, time_limit=1, **fields)
    assert can_confirm(run, "netns")
    for test in islice(RealSteps(run, "netns").tests(), 2):
        assert {fault.plan["during"] for fault in test.fault_plan} == {"first-start"}


def test_a_place_of_the_python_guest_matches_that_of_a_real_disk():
    place = "before change a name, after write db and change a name"
    exact, loose = (_file_pattern(place, is_loose=each) for each in (False, True))
    assert re.search(exact, "before create db-journal, after write db and remove db-journal")
    assert not re.search(exact, "before create db-journal")
    assert re.search(loose, "before create db-journal")
    assert not re.search(loose, "before write db")

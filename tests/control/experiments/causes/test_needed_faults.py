"""Experiments find out which faults a failure needs."""

import json
import re
import threading
from unittest.mock import Mock

import pytest
from msgspec.structs import replace
from tests.promises.promise_runs import run_service
from tests.promises.test_bugs import CASES, call, fault
from tests.promises.test_final_phase import DURING_CREATION, checkouts
from tests.whole_runs import labrys

from labrys.control.experiments import haste
from labrys.control.experiments.causes.cause import Needs
from labrys.control.experiments.causes.cause_search import work_allowed
from labrys.control.experiments.causes.needed_faults import needs_of, prove_cause, runner_of
from labrys.control.experiments.runner import Runner, Tried
from labrys.control.experiments.sightings import Sighting, failure_of
from labrys.control.experiments.work import work_of
from labrys.control.judging.failures.names import failures_of, sentences_of
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.control.store.run_directory import RunDirectory

SEEN = Sighting("", None, 0.0)
CANCEL = [call(0.01, 0, "create"), call(0.05, 0, "cancel")]


def test_moves_lose_only_the_faults_that_are_not_needed():
    moves = [{"away": ["partition", "pause"], "restart": "kill", "also": "clock", "burst": 2}]
    spec = resolve({"env": "sim", "nodes": 3, "moves": moves})
    assert Needs(("pause",), 7).applied_to(spec).moves == [Move(away=("pause",), burst=2)]
    assert Needs((), 7).applied_to(spec).moves == [Move()]


def test_the_number_of_experiments_follows_from_the_simulated_work_of_the_run():
    assert [work_allowed(work, 2) for work in (500, 5_000, 50_000)] == [8_000, 30_000, 150_000]


@pytest.mark.integration
def test_work_counts_restarts_but_not_hours_of_waiting(tmp_path):
    def played(kind):
        fields = {"env": "sim", "nodes": 1, "seed": 1, "time_limit": 1, "rate": 10}
        spec = resolve(fields | {"fault_plan": [fault(0.1, kind)]})
        return run_test(spec, tmp_path, RunOptions(say=print, draw=False))

    def work(outcome, waited_s=0):
        results = outcome.results
        longer = {"duration_s": results.duration_s + waited_s, "timings": {"final_s": waited_s}}
        return work_of(outcome.run, replace(results, **longer))

    killed = played("kill")
    assert work(killed) > work(played("pause")) + 50
    assert work(killed, 600) == work(killed, 36_000)


@pytest.mark.integration
@pytest.mark.parametrize("label", ["after-kill", "in-a-race"])
def test_a_half_made_object_is_examined_without_the_wait_for_late_changes(
    tmp_path, monkeypatch, label
):
    monkeypatch.setattr(haste, "has_background_work", lambda *_: False)
    run = RunDirectory(checkouts(tmp_path, "halves", DURING_CREATION).path)
    results, stop = run.read_results(), threading.Event()
    failure = next(iter(failures_of(results)))
    with runner_of(results, failure, stop, None) as runner:
        monkeypatch.setattr(runner, "examine", examine := Mock(wraps=runner.examine))
        given = [f"{failure.name}:{label}"]
        assert "a kill of" in prove_cause(run, failure.name, stop, runner, given=given)
    has_burst = any(each.args[0].operations is None for each in examine.call_args_list)
    assert has_burst == (label == "in-a-race")
    assert {each.kwargs["is_hasty"] for each in examine.call_args_list} == {True}


@pytest.mark.integration
def test_the_headline_blames_the_kill_and_not_the_pause_after_it(tmp_path):
    faults = [fault(0.1, "kill"), fault(0.6, "pause")]
    fields = {"operations": CANCEL, "fault_plan": faults, "time_limit": 1, "concurrency": 1}
    run = RunDirectory(run_service(tmp_path, "orders", "cancel", **fields).path)
    name, before = next(iter(sentences_of(run.read_results()).items()))
    assert "pause" in before
    headline = prove_cause(run, name, threading.Event())
    assert headline.endswith("This happens with a kill of n1 or a graceful restart of n1.")
    assert "pause" not in headline
    assert sentences_of(run.read_results())[name] == headline


@pytest.mark.integration
@pytest.mark.parametrize(
    ("control", "ending"),
    [({"sighting": SEEN}, "This also fails without any fault."), ({}, None)],
    ids=["fails", "undecided"],
)
def test_no_fault_is_blamed_unless_a_control_with_the_same_checks_passes(
    tmp_path, monkeypatch, control, ending
):
    def examine(runner, spec, **_):
        is_injected = any(each.at_s < spec.time_limit for each in spec.fault_plan)
        if not spec.fault_kinds:  # Such a run gets fewer checks.
            return Tried(1, has_passed=True)
        return Tried(1, SEEN) if is_injected else Tried(1, **control)

    fields = {"env": "sim", "nodes": 3, "seed": 1, "workload_options": {"consistency": "stale"}}
    spec = resolve({**fields, "fault_plan": [fault(0, "pause")], "time_limit": 0.5, "rate": 300})
    outcome = run_test(spec, tmp_path, RunOptions(say=print, draw=False))
    monkeypatch.setattr(Runner, "examine", examine)
    name = next(iter(sentences_of(outcome.results)))
    headline = prove_cause(outcome.run, name, threading.Event())
    assert headline.endswith(ending) if ending else headline is None


@pytest.mark.integration
def test_a_run_that_ends_at_a_failed_assertion_has_no_error(tmp_path):
    """An error would end the experiments, so that no cause is found."""
    case = CASES["bank", "halves"]
    calls = [*case.operations, call(1, 0, "nothing_is_lost")]
    fields = {"operations": calls, "fault_plan": case.faults, "time_limit": 2, "concurrency": 3}
    results = RunDirectory(run_service(tmp_path, "bank", "halves", **fields).path).stored_results()
    assert (results.ended_at_violation, results.errors) == (True, ())


@pytest.mark.integration
def test_the_headline_names_the_sides_of_the_one_partition_that_is_needed(tmp_path):
    cut = {"at_s": 1, "hold_s": 2, "kind": "partition", "options": {"shapes": ["isolate-leader"]}}
    fields = {"env": "sim", "nodes": 3, "seed": 1, "bug": "early-ack", "no_invariants": True}
    spec = resolve({**fields, "fault_plan": [cut], "time_limit": 4, "rate": 100})
    outcome = run_test(spec, tmp_path, RunOptions(say=print, draw=False))
    name = next(iter(sentences_of(outcome.results)))
    headline = prove_cause(outcome.run, name, threading.Event())
    assert re.search(r"This (needs|happens with) a partition \([n1-3,]+ \| [n1-3,]+\)", headline), (
        headline
    )


@pytest.mark.integration
def test_a_shrunk_test_that_fails_only_with_its_own_seed_keeps_the_known_causes(
    tmp_path, monkeypatch
):
    def examine(runner, spec, **_):
        is_injected = any(
            each.kind == "pause" and each.at_s < spec.time_limit for each in spec.fault_plan
        )
        return Tried(1, SEEN) if is_injected and spec.seed == 1 else Tried(1, has_passed=True)

    fields = {"env": "sim", "nodes": 3, "seed": 1, "workload_options": {"consistency": "stale"}}
    spec = resolve({**fields, "fault_plan": [fault(0, "pause")], "time_limit": 0.5, "rate": 300})
    outcome = run_test(spec, tmp_path, RunOptions(say=print, draw=False))
    monkeypatch.setattr(Runner, "examine", examine)
    name = next(iter(sentences_of(outcome.results)))
    assert prove_cause(outcome.run, name, threading.Event()) is None
    known = Needs(("pause",), 1, also_with=("kill",))  # A kill passes here, but has failed before.
    headline = prove_cause(outcome.run, name, threading.Event(), is_variant=True, known=known)
    assert re.search("This happens with a pause.* or a kill", headline), headline


@pytest.mark.integration
def test_a_short_list_of_moves_clears_the_faults_that_only_happened_to_be_there(tmp_path):
    moves = [{"away": ["partition", "pause"], "restart": "kill"}, {"restart": "lose"}]
    moves += [{"away": ["partition"], "burst": 3, "read_last": True}] * 2
    fields = {"env": "sim", "nodes": 3, "seed": 1, "bug": "early-ack", "no_invariants": True}
    spec = resolve({**fields, "moves": moves, "follow_leader": True})
    outcome = run_test(spec, tmp_path, RunOptions(say=print, draw=False))
    name = next(iter(sentences_of(outcome.results)))
    assert prove_cause(outcome.run, name, threading.Event())
    needs = needs_of(outcome.run.read_results(), failure_of(outcome.results))
    assert needs.kinds == ("partition",)
    assert "kill" in needs.also_with


@pytest.mark.integration
def test_a_hunt_says_that_a_failure_needs_no_fault(tmp_path):
    (tmp_path / "stale.yaml").write_text(
        "{nodes: 3, time_limit: 3, rate: 300, workload_options: {consistency: stale},"
        " fault_plan: [{at_s: 0, hold_s: 0.1, kind: pause}]}"
    )
    words = (str(tmp_path / "stale.yaml"), "--seed", "1", "--to-the-end", "--findings", "2")
    done = labrys("hunt", *words, "--jobs", "1", "--json", "--runs-dir", str(tmp_path / "runs"))
    groups = json.loads(done.stdout.splitlines()[-1])["groups"]
    results = (tmp_path / "runs").glob("*/*Z-*/results.json")
    assert groups
    assert any("This also fails without any fault." in each.read_text() for each in results)

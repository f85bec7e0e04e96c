"""A kill interrupts the first start of a program."""

import threading
from pathlib import Path

import msgspec
import pytest
from tests.control.nemesis.test_application import played
from tests.whole_runs import labrys

from labrys.control.errors import UsageError
from labrys.control.experiments.causes.needed_faults import prove_cause
from labrys.control.experiments.listed import with_listed_steps
from labrys.control.experiments.regression.variations import variations_of
from labrys.control.hunt.search.covered import Covered
from labrys.control.judging.failures.names import sentences_of
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.scenario.resolve import resolve

TEST = {
    "env": "sim",
    "system": str(Path(__file__).with_name("migrating.py")),
    "workload": "append",
    "faults": {"kill": {"first_start": True}},
    "fault_timing": "application",
    "fault_rounds": 1,
    "rate": 10,
    "concurrency": 2,
    "seed": 1,
}
IN_FIRST_START = {"targets": "one", "nodes": ["n1"], "during": "first-start"}
simulated = pytest.mark.integration(needs="native")


def places(outcome):
    return [event.at["place"] for event in read_ledger(outcome.run.ledger) if "place" in event.at]


@simulated
@pytest.mark.parametrize(
    ("style", "verdict", "failures"),
    [("once", "invalid", ["liveness:not-recovered"]), ("repeatable", "valid", [])],
)
def test_the_verdict_is_the_same_when_drawn_listed_and_checked_again(
    tmp_path, style, verdict, failures
):
    drawn = played(resolve({**TEST, "system_options": {"style": style}}), tmp_path)
    listed = played(resolve(msgspec.to_builtins(with_listed_steps(drawn.run))), tmp_path)
    for each in drawn, listed:
        assert (each.results.verdict, [*sentences_of(each.results)]) == (verdict, failures)
    assert places(drawn) == places(listed)
    covered = Covered.of_run(None, drawn.results, read_ledger(drawn.run.ledger))
    assert any(covered.activities["first-start"].values())
    assert labrys("check", str(drawn.run.path)).returncode == drawn.exit_code


@simulated
def test_the_search_for_the_cause_does_not_find_the_failure_without_a_fault(tmp_path):
    outcome = played(resolve({**TEST, "system_options": {"style": "once"}}), tmp_path)
    headline = prove_cause(outcome.run, "liveness:not-recovered", threading.Event())
    assert "without any fault" not in (headline or "")


def test_the_wide_variations_of_a_regression_test_interrupt_the_first_start_too():
    faults = [{"at_s": 0, "hold_s": 1, "kind": "kill", "plan": IN_FIRST_START}]
    fields = {"faults": [], "fault_rounds": None, "fault_plan": faults, "operations": []}
    wide = next(variations_of(resolve(TEST | fields | {"fault_timing": None})))
    assert wide.faults["kill"]["first_start"]


def test_moves_are_refused():
    fields = {name: TEST[name] for name in ("env", "system", "workload", "faults")}
    with pytest.raises(UsageError, match=r"first_start: .*--moves"):
        resolve(fields | {"moves": 3})


@pytest.mark.parametrize("targets", [["worker"], ["worker.one"], [["worker"]]])
def test_targets_without_the_serving_role_are_refused_before_the_run(targets):
    fields = {**TEST, "system": str(Path(__file__).with_name("working.py"))}
    del fields["workload"]
    with pytest.raises(UsageError, match="leave out app"):
        resolve(fields | {"faults": {"kill": {"first_start": True, "targets": targets}}})
    assert resolve(
        fields | {"faults": {"kill": {"first_start": True, "targets": [*targets, "app"]}}}
    )


@simulated
def test_a_program_that_never_starts_is_an_error_and_not_a_finding(tmp_path):
    outcome = played(resolve({**TEST, "system_options": {"style": "broken"}}), tmp_path)
    assert places(outcome)
    assert outcome.results.verdict == "error"


@simulated
def test_a_later_role_is_not_started_before_its_turn(tmp_path):
    fields = {**TEST, "system": str(Path(__file__).with_name("working.py"))}
    del fields["workload"]
    faults = [{"at_s": 0, "hold_s": 1, "kind": "kill", "plan": IN_FIRST_START | {"nodes": ["app"]}}]
    fields |= {"faults": [], "fault_rounds": None, "fault_plan": faults, "time_limit": 2}
    outcome = played(resolve(fields), tmp_path)
    assert outcome.results.verdict == "valid"
    undo = next(op for op in outcome.run.read_history().ops if op.f == "start" and op.value)
    assert not undo.value["done"]["worker"].startswith("is running")


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        ({"kind": "pause", "plan": IN_FIRST_START}, "only a kill"),
        ({"kind": "kill", "options": {"first_start": True}}, "during: first-start"),
    ],
)
def test_a_listed_fault_that_cannot_meet_the_first_start_is_refused(fault, said):
    fields = {"faults": [], "fault_rounds": None, "fault_plan": [{"at_s": 0, "hold_s": 1} | fault]}
    with pytest.raises(UsageError, match=said):
        resolve(TEST | fields)

"""A retry that sells a second ticket has one name, whichever fault has shown it first."""

import re
import threading
from pathlib import Path

import pytest

from labrys.checkers.fault import FaultEvent
from labrys.control.experiments.causes.cause import Cause, Needs, Trigger
from labrys.control.experiments.causes.cause_search import variant_of
from labrys.control.experiments.causes.needed_faults import needs_of, prove_cause
from labrys.control.experiments.causes.strikes import Strike
from labrys.control.experiments.excerpts import _at_first_exchange
from labrys.control.experiments.listed import with_listed_steps
from labrys.control.experiments.regression.variations import with_other_faults
from labrys.control.judging.failures.names import failures_of, named_failures
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.scenario.resolve import resolve
from labrys.workloads.planned_operation import PlannedOperation

TEST = {
    "env": "sim",
    "system": str(Path(__file__).with_name("tickets.py")),
    "seed": 1,
    "time_limit": 12,
    "operations": [{"at_s": n / 2, "worker": 0, "f": "buy", "key": f"k{n}"} for n in range(7)],
}
AT_REPLY = {"at": "reply", "matching": "from store", "draw": ""}


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize(
    ("kind", "plan"),
    [
        ("kill", {"targets": "named", "nodes": ["store"]}),
        ("partition", {"shape": "isolate-one", "grudge": {"front": ["store"], "store": ["front"]}}),
    ],
)
def test_the_bug_is_examined_after_a_warm_up_and_named_after_the_lost_response(
    kind, plan, tmp_path
):
    fault = {"at_s": 2.9, "hold_s": 6, "kind": kind, "plan": plan | AT_REPLY}
    spec = resolve(TEST | {"fault_plan": [fault]})
    run = run_test(spec, tmp_path, RunOptions(say=print)).run
    ((failure, finding),) = failures_of(run.read_results()).items()
    assert "a lost or late response of store" in prove_cause(run, failure.name, threading.Event())
    assert named_failures(run.read_results())[0].label == "after-answers"
    needs = needs_of(run.read_results(), failure)
    smallest = variant_of(run, with_listed_steps(run), finding, needs)
    assert [op.key for op in smallest.operations] == ["k0", "k6"]


@pytest.mark.parametrize(
    ("hit", "label"),
    [
        ({"kill": "store"}, "after-kill"),
        ({"kill": "store", "answers": "store"}, "after-answers"),
        ({"kill": "front", "answers": "store"}, "after-kill"),
    ],
)
def test_a_kill_of_a_dependency_names_a_bug_only_if_a_lost_response_is_not_enough(hit, label):
    triggers = [Trigger(kind, [node]) for kind, node in hit.items()]
    assert Cause(Needs(("kill",), 1), [triggers], called=["store"]).label() == label


@pytest.mark.integration(needs="native")
def test_a_regression_test_tries_another_fault_in_place_of_each_of_its_kinds():
    kinds = ["pause", "restart", "reset", "delay", "loss"]
    faults = [{"at_s": n, "hold_s": 0.1, "kind": kind} for n, kind in enumerate(kinds)]
    strikes = [Strike(kind, ("store",), n, has_missed=False) for n, kind in enumerate(kinds)]
    *swapped, last = with_other_faults(resolve(TEST | {"fault_plan": faults}), strikes, ())
    assert sum("partition" in each.fault_kinds for each in swapped) == len(kinds)
    assert {*last.fault_kinds} == {"kill", "answers", "partition"}


def test_a_fault_at_a_reply_does_not_move_to_one_that_only_begins_alike():
    place = "reply from db to app: statement"
    fault = PlannedFault(at_s=0, hold_s=1, kind="kill", plan=AT_REPLY)
    at = {"event": "reply", "place": place}
    event = FaultEvent(id=1, stage="applied", time=0, kind="kill", at=at)
    pattern = at_their_places([fault], [event])[0].plan["matching"]
    assert re.search(pattern, place)
    assert not re.search(pattern, f"{place} INSERT INTO")


@pytest.mark.parametrize(("at", "aims"), [("time", ["reply", "call"]), ("file", [])])
def test_only_a_timed_fault_is_aimed_at_the_first_exchange_of_its_request(at, aims):
    fault = PlannedFault(at_s=2.5, hold_s=1, kind="kill", plan={"nodes": ["store"], "at": at})
    aimed = [*_at_first_exchange(fault, PlannedOperation(at_s=2, worker=0, f="buy"))]
    assert [each.plan["at"] for each in aimed] == aims
    assert all(each.at_s < 2 and each.until_s == pytest.approx(3.5) for each in aimed)

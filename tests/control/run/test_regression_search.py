"""A regression test plays its exact steps, and then searches around them."""

import json
from itertools import islice

import pytest
from tests.promises.promise_runs import run_service
from tests.promises.test_bugs import call

from labrys.control.run._experiments.variations import variations_of
from labrys.control.spec.spec import resolve

READ = {"at_s": 0.1, "worker": 0, "f": "read", "key": "k0"}
CLUSTER = {"env": "sim", "nodes": 3, "seed": 4, "regression": True, "time_limit": 1}
KILL = {"at_s": 0.2, "hold_s": 0.1, "kind": "kill", "plan": {"targets": "one", "nodes": ["n1"]}}
PLACE = {"at": "request", "within_s": 0.1, "draw": "a/kill/0", "optional": True}
LOST_KILL = {**KILL, "plan": {**KILL["plan"], **PLACE, "matching": "^renamed$"}}


@pytest.mark.parametrize(
    "steps",
    [
        {"operations": [READ]},
        {"operations": [READ], "fault_plan": [LOST_KILL]},
        {"moves": [{"away": ["partition"]}, {"restart": "kill"}]},
    ],
    ids=["no faults", "a fault plan", "moves"],
)
def test_variations_are_fixed_and_have_only_the_faults_of_the_test(steps):
    spec = resolve({**CLUSTER, **steps})
    first = [*islice(variations_of(spec), 9)]
    assert first == [*islice(variations_of(spec), 9)]
    assert len({each.seed for each in [spec, *first]}) == 10
    assert {frozenset(each.fault_kinds) for each in first} == {frozenset(spec.fault_kinds)}
    assert [each.regression for each in first[:3]] == [False, True, False]


def test_a_wide_variation_keeps_the_targets_and_a_long_outage():
    fault = {**KILL, "hold_s": 40, "plan": {"targets": "majority", "nodes": ["n1", "n2"]}}
    spec = resolve({**CLUSTER, "operations": [READ], "fault_plan": [fault], "time_limit": 50})
    options = next(variations_of(spec)).faults["kill"]
    assert (options["targets"], options["hold_s"]) == ([["n1", "n2"]], 80)


def _run(folder, bug, **more):
    steps = [call(0.01, 0, "create"), call(0.02, 0, "status")]
    fields = {"operations": steps, "regression": True, "time_limit": 0.5, "concurrency": 1}
    return run_service(folder, "orders", bug, searches=True, **fields | more)


@pytest.mark.integration
@pytest.mark.parametrize(("bug", "verdict"), [("cancel", "invalid"), ("none", "valid")])
def test_a_fault_that_misses_its_place_is_replaced_by_a_search(tmp_path, bug, verdict):
    run = _run(tmp_path, bug, fault_plan=[LOST_KILL])
    assert "the kill never met its place" in run.output
    assert run.verdict == verdict
    assert json.loads((run.path / "results.json").read_text())["seed"] != 1


@pytest.mark.integration
def test_a_slow_program_still_gets_all_listed_operations(tmp_path):
    run = _run(tmp_path, "none", operations=[call(0, 0, f) for f in ("create", *["status"] * 5)],
               time_limit=0.001)  # fmt: skip
    results = json.loads((run.path / "results.json").read_text())
    assert (results["seed"], results["checkers"]["stats"]["data"]["main"]["ok"]) == (1, 6)

"""A finding on the object that a hunt has grown says how to turn the growth off."""

from types import SimpleNamespace

import pytest
from tests.results import results_from

from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.control.hunt.search import growth
from labrys.control.hunt.search.growth import growth_hints
from labrys.control.spec.spec import Spec


@pytest.mark.parametrize(
    ("key", "options", "is_hinted"),
    [("large", {"grow_to": 3}, True), ("small", {"grow_to": 3}, False), ("large", {}, False)],
)
def test_only_a_finding_on_the_grown_object_gets_the_hint(key, options, is_hinted, monkeypatch):
    steps = [
        (each, end) for each in ("small", *["large"] * 3) for end in (OpType.INVOKE, OpType.OK)
    ]
    ops = [
        Op(index=index, time=index, type=end, process=0, f="add", key=each)
        for index, (each, end) in enumerate(steps)
    ]
    run = SimpleNamespace(read_history=lambda: History(ops))
    monkeypatch.setattr(growth, "spec_of", lambda run: Spec(workload_options=options))
    check = {"verdict": "invalid", "findings": [{"message": "wrong", "key": key, "ops": [0]}]}
    hints = growth_hints(run, results_from({"checkers": {"assertions": check}}))
    assert ("--option grow_to=0" in "".join(hints)) is is_hinted

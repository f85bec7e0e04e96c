"""Every workload convicts the runs that its promise forbids, and no others."""

from collections.abc import Sequence
from typing import Any, cast

import pytest
from msgspec.structs import replace
from tests.mutation.lies import LIES
from tests.mutation.model import BUILT_IN, DONE, FAILED, NOT_FOUND, UNKNOWN
from tests.mutation.oracle import UNREPORTED, During, Exchange, is_possible
from tests.mutation.promises import PROMISES
from tests.mutation.runs import Run
from tests.mutation.score import measure

from labrys.checkers.op import Op
from labrys.workloads.store import KeyValueClient


def assert_no_problem(name: str, seeds: Sequence[int], per_lie: int) -> None:
    problems = measure(PROMISES[name], seeds, per_lie).problems
    again = f"python -m tests.mutation {name} --per-lie {per_lie} --seeds"
    assert not problems, "\n".join([*problems, " ".join([again, *map(str, seeds)])])


@pytest.mark.parametrize("name", PROMISES)
def test_sample_of_impossible_runs_is_convicted(name: str) -> None:
    assert_no_problem(name, seeds=[2], per_lie=1)


@pytest.mark.integration
@pytest.mark.parametrize("name", PROMISES)
def test_sample_is_also_convicted_as_long_histories(name: str, monkeypatch) -> None:
    monkeypatch.setattr(Run, "is_long", True)
    assert_no_problem(name, seeds=[2], per_lie=1)


@pytest.mark.nightly
@pytest.mark.parametrize("name", PROMISES)
def test_impossible_runs_are_convicted(name: str) -> None:
    assert_no_problem(name, seeds=[1, 2, 3, 4], per_lie=6)


def test_each_allowed_lie_exists() -> None:
    allowed = {lie.partition(":")[0] for promise in PROMISES.values() for lie in promise.allows}
    assert allowed <= LIES.keys()


def test_workload_that_the_store_cannot_serve_fails() -> None:
    with pytest.raises(AssertionError, match=r"the store cannot serve \('spend'"):
        measure(PROMISES["counter"]._replace(renamed={"add": "spend"}), [1], 1)


def test_workload_without_a_mutant_fails() -> None:
    lenient = PROMISES["maelstrom-echo"]._replace(allows=dict.fromkeys(LIES, "anything goes"))
    assert "No mutant was kept" in measure(lenient, [1], 1).problems[0]


def test_client_that_ignores_responses_leaves_survivors() -> None:
    class Trusting(KeyValueClient):
        def perform(self, op: Op) -> Any:
            cast(Any, self.kv).request({"type": "echo", "echo": op.value})
            return op.value

    echo = PROMISES["maelstrom-echo"]
    score = measure(echo._replace(workload=replace(echo.workload, client=Trusting)), [1], 1)
    assert score.kept.total() == len(score.problems) > 0
    assert not score.convicted.total()


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("name", "check"),
    [
        ("marked/products", "results._InAnyOrder.__eq__"),
        ("marked/pools", "model._agrees"),
        ("marked/vouchers", "kept._Kept._see_id"),
    ],
)
def test_promise_checker_that_accepts_anything_leaves_survivors(
    name: str, check: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(f"labrys.checkers.promises.{check}", lambda *arguments: True)
    score = measure(PROMISES[name], [1], 2)
    assert score.convicted.total() < score.kept.total()


PUT, GET, CAS = ("put", "k", 1), ("get", "k"), ("cas", "k", 2, 3)


@pytest.mark.parametrize(
    ("calls", "expected"),
    [
        ([(PUT, DONE, 0, 1), (GET, ("ok", 1), 2, 3)], True),
        ([(PUT, DONE, 0, 1), (GET, ("ok", True), 2, 3)], False),
        ([(PUT, DONE, 0, 1), (GET, NOT_FOUND, 2, 3)], False),
        ([(PUT, DONE, 0, 3), (GET, NOT_FOUND, 1, 2)], True),
        ([(PUT, DONE, 0, 3), (GET, DONE, 0, 3)], False),  # the calls of one operation
        ([(PUT, FAILED, 0, 1), (GET, ("ok", 1), 2, 3)], False),
        ([(PUT, UNKNOWN, 0, 1), (GET, DONE, 2, 3), (GET, ("ok", 1), 4, 5)], True),
        ([(PUT, UNKNOWN, 0, 1), (GET, ("ok", 1), 2, 3), (GET, DONE, 4, 5)], False),
        ([(PUT, DONE, 0, 1), (CAS, ("mismatch", 7), 2, 3)], False),
        ([(PUT, DONE, 0, 1), (CAS, ("mismatch", UNREPORTED), 2, 3)], True),
    ],
)
def test_oracle_accepts_only_linearizable_calls(calls: list[Any], expected: bool) -> None:
    exchanges = [
        Exchange(call, response, During(began, began, ended, "k"))
        for call, response, began, ended in calls
    ]
    assert is_possible(BUILT_IN, exchanges) is expected

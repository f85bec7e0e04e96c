"""The compiled search finds an order wherever there is one, and nobody believes it unproven."""

import os
import random
import subprocess
import sys
from collections.abc import Callable, Sequence
from types import SimpleNamespace
from typing import Any

import pytest
from tests.checkers.generate import (
    as_history,
    as_steps,
    messy,
    messy_of,
    simulated,
    with_stale_read,
)
from tests.checkers.oracle import Act, is_linearizable_wgl, is_possible
from tests.checkers.searched import crashed, medium

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import History
from labrys.checkers.linearizability import kernel, subject_verdict
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.linearizability.register_search import Registers
from labrys.checkers.linearizability.search import Search, Survived
from labrys.checkers.linearizability.steps import Steps
from labrys.checkers.models import MODELS, CasRegister, Mutex
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict

compiled = pytest.mark.skipif(
    kernel.native is None and (kernel.is_turned_off() or not os.environ.get("CI")),
    reason="labrys was installed without a C compiler",
)

_MODEL = CasRegister()


def as_register(acts: Sequence[Act]) -> tuple[Steps, Registers]:
    steps, table = as_steps(_MODEL, acts), Registers.empty()
    assert table.extend(_MODEL, steps.classes)
    return steps, table


def found(acts: Sequence[Act], moves_max: int | None = None) -> bool:
    outcome = kernel.explore(_MODEL, *as_register(acts), Budget(Limits(), moves_max))
    return isinstance(outcome, Survived)


KINDS: dict[str, Callable[[random.Random], list[Act]]] = {
    "tiny": messy,
    "medium": lambda rng: medium(rng)[0],
    "crashed": lambda rng: crashed(rng)[0],
}


@compiled
@pytest.mark.parametrize("kind", KINDS)
def test_finds_an_order_exactly_where_there_is_one(kind: str, histories: range) -> None:
    verdicts = []
    for seed in histories if kind == "tiny" else histories[::5]:  # the oracle takes its time
        acts = KINDS[kind](random.Random(f"kernel {seed}"))
        expected = is_linearizable_wgl(None, acts)
        assert found(acts) is expected, (
            f"seed {seed}"
        )  # a wrong order is a warning, and so an error
        verdicts.append(expected)
    assert 0.1 < sum(verdicts) / len(verdicts) < 0.9


@compiled
@pytest.mark.parametrize("family", ["mutex", "owned-mutex", "fenced-lock", "set", "append"])
def test_finds_an_order_for_other_models_with_few_states(family: str, histories: range) -> None:
    model, verdicts = MODELS[family](), []
    for seed in histories[::5]:
        acts = messy_of(random.Random(f"kernel {seed}"), family)
        search = Search(model, as_steps(model, acts), Budget(Limits()))
        outcome = kernel.explore_states(model, search, Budget(Limits()))
        assert outcome is not None
        expected = is_possible(family, acts)
        assert isinstance(outcome, Survived) is expected, f"seed {seed}"
        verdicts.append(expected)
    assert 0.1 < sum(verdicts) / len(verdicts) < 0.9


def test_an_order_has_to_please_the_model() -> None:
    model = Mutex()
    acts = [Act("acquire", None, 0, 4), Act("release", None, 1, 5), Act("acquire", None, 2, 3)]
    steps = as_steps(model, acts)
    assert kernel.is_order_of(model, [0, 1, 2], steps)
    assert kernel.is_order_of(model, [2, 1, 0], steps)
    assert not kernel.is_order_of(model, [0, 2, 1], steps)
    assert not kernel.is_order_of(model, [0, 1], steps)


@compiled
def test_long_histories_with_many_clients_and_crashes_need_no_other_search() -> None:
    for seed in range(3):
        acts = simulated(random.Random(seed), 3_000, 30, values=5, crash_rate=0.05)
        assert found(acts), f"seed {seed}"


def stale() -> History:
    """1,500 operations with a stale read near the end."""
    acts = with_stale_read(simulated(random.Random(3), 1_500, 5, values=200), 5)
    assert acts is not None
    return as_history(acts)


@compiled
def test_stale_read_in_a_long_history_is_proven_by_what_was_just_before(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    expected = Linearizable("cas-register")
    with monkeypatch.context() as without:
        without.setattr(kernel, "native", None)
        (plain,) = expected.check(stale(), Evidence()).findings
    monkeypatch.setattr(subject_verdict, "decide", None)  # nobody looks at the whole history
    result = Linearizable("cas-register").check(stale(), Evidence())
    assert result.verdict is Verdict.INVALID
    assert result.findings[0].message == plain.message


def test_place_where_the_kernel_got_stuck_is_no_verdict(monkeypatch: pytest.MonkeyPatch) -> None:
    def stuck(*_: object) -> tuple[int, list[Any]]:
        return 1_100, [(None, [1_100])]

    monkeypatch.setattr(kernel, "native", SimpleNamespace(find_order=stuck))
    fine = as_history(simulated(random.Random(3), 1_500, 5, values=20))
    assert Linearizable("cas-register").check(fine, Evidence()).verdict is Verdict.VALID


GOOD = [Act("write", 1, 0, 5), Act("read", 1, 1, 2), Act("write", 2, 3, None), Act("read", 1, 6, 7)]


@pytest.mark.parametrize(
    ("order", "expected"),
    [
        ([0, 1, 3], True),
        ([0, 1, 3, 2], True),
        ([0, 1], False),  # a read is missing
        ([0, 1, 3, 3], False),
        ([0, 1, 3, -2], False),
        ([0, 1, 3, 9], False),
        ([1, 0, 3], False),  # nobody had written 1
        ([0, 3, 1], False),  # the last read was called after the other had returned
        ([0, 1, 2, 3], False),  # 2 was there
    ],
)
def test_an_order_is_believed_only_if_it_is_one(order: list[int], expected: bool) -> None:
    steps, table = as_register(GOOD)
    assert kernel.is_order(order, steps, table, table.numbers[_MODEL.initial]) is expected


def wrong(*_: object) -> list[int]:
    return [0, 1]


def broken(*_: object) -> list[int]:
    raise ValueError("not a column")


def lost(*_: object) -> tuple[int, list[Any]]:
    return 99, []


@pytest.mark.parametrize("find_order", [wrong, broken, lost])
@pytest.mark.parametrize(("last", "verdict"), [(1, Verdict.VALID), (2, Verdict.INVALID)])
def test_mistake_of_the_kernel_is_told_and_changes_no_verdict(
    monkeypatch: pytest.MonkeyPatch,
    find_order: Callable[..., list[int]],
    last: int,
    verdict: Verdict,
) -> None:
    monkeypatch.setattr(kernel, "native", SimpleNamespace(find_order=find_order))
    acts = [Act("write", 1, 0, 1), Act("write", 1, 2, 3), Act("read", last, 4, 5)]
    with pytest.warns(RuntimeWarning, match="bug in labrys"):
        result = Linearizable("cas-register").check(as_history(acts), Evidence())
    assert result.verdict is verdict


@compiled
def test_search_ends_with_its_budget() -> None:
    acts = simulated(random.Random(1), 2_000, 30, values=5)
    assert not found(acts, moves_max=100)

    def late() -> float:
        return next(times)

    times = iter([0.0, *[1e9] * 9])
    budget = Budget(Limits(clock=late))
    assert kernel.explore(_MODEL, *as_register(acts), budget) is None


COLUMNS: list[Any] = [[0, 1], [0, 2], [1, 3], [0, 1], [-1, 0], [0, -1], 5, 100, int, None]
"""`write 0`, then `read -> 0`."""


@compiled
def test_columns_are_checked_before_they_are_used() -> None:
    assert kernel.native is not None
    assert kernel.native.find_order(*COLUMNS) == [0, 1]
    for place, column in [
        (0, [0]), (0, [0, 7]), (0, {0, 1}), (1, 2), (1, [2, 0]), (1, [0, -1]), (2, [1, 1 << 61]),
        (2, [1, None]), (3, [0]), (3, [0, 0, 0]), (4, [-1, 1 << 40]), (5, [0, -7]),
    ]:  # fmt: skip
        with pytest.raises((ValueError, TypeError)):
            kernel.native.find_order(*COLUMNS[:place], column, *COLUMNS[place + 1 :])
    for after in ([], [0], [0, 1, 2], [0, 5, -1, 1], [0, -2, 0, 0], (0, 0)):
        with pytest.raises((ValueError, TypeError)):
            kernel.native.find_order(*COLUMNS[:6], 0, 100, int, after)


@pytest.mark.integration
def test_environment_turns_the_kernel_off() -> None:
    code = "from labrys.checkers.linearizability.kernel import native; print(native)"
    done = subprocess.run(
        [sys.executable, "-c", code],
        env={**os.environ, kernel.PURE: "1"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout == "None\n"


def test_an_object_with_nothing_but_an_open_read_needs_no_search() -> None:
    """Elements of a set are judged one by one."""
    ops = [
        Op(OpType.INVOKE, 0, "contains", value=1),
        Op(OpType.INVOKE, 1, "contains", value=2),
        Op(OpType.OK, 1, "contains", value=False),
    ]
    result = Linearizable("set").check(History(ops), Evidence())
    assert result.verdict is Verdict.VALID

"""A mistake in a user's `Model` is blamed neither on the service nor on labrys."""

import itertools
import json
import re
from collections.abc import Callable
from typing import Any

import pytest

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence, run_checker
from labrys.checkers.history import History
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.models import MODELS, Action, Illegal, Model
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Verdict

TIMEOUT = object()
HERE = r"test_own_models\.py:\d+: "


def history(*calls: tuple[str, Any, Any]) -> History:
    """Return a history of (function, argument, result), one call after the other."""
    ops = []
    for process, (f, argument, result) in enumerate(calls):
        ops.append(Op(OpType.INVOKE, process, f, value=argument))
        outcome, value = (OpType.INFO, argument) if result is TIMEOUT else (OpType.OK, result)
        ops.append(Op(outcome, process, f, value=value))
    return History(ops)


def check(model: type[Model], *calls: tuple[str, Any, Any]) -> CheckResult:
    return run_checker(checker_for(model), history(*calls), Evidence())


class Card(Model):
    functions = {"spend": "spend", "balance": "balance"}  # noqa: RUF012 - as users write it
    pure = observers = frozenset({"balance"})
    initial: Any = 100

    def action(self, operation: Any) -> Any:
        return Action(operation.f, operation.invoke.value, operation.value)

    def step(self, state: Any, action: Any) -> Any:
        after = state if action.f == "balance" else state - action.arg
        if after < 0:
            return Illegal(f"only {state} is left")
        return after if after == action.result else Illegal(f"the balance is {after}")


def card(**members: Any) -> type[Model]:
    return type("Card", (Card,), {"__module__": __name__, **members})


def none_if_unknown(self: Any, operation: Any) -> Action:
    return Action(operation.f, operation.invoke.value, operation.value if operation.is_ok else None)


def as_text(self: Any, state: Any, action: Any) -> Any:
    after = state if action.f == "balance" else state - json.loads(action.arg)
    return after if str(after) == action.result else Illegal(f"the balance is {after}")


def reads_a_field(self: Any, state: Any, action: Any) -> Any:
    if action.f == "spend" and action.arg > state:
        return Illegal(f"only {state} is left")
    after = state if action.f == "balance" else state - action.arg
    if action.result is not None and action.result + 0 != after:
        return Illegal(f"the balance is {after}")
    return after


@pytest.mark.parametrize(
    "model",
    [
        Card,
        card(action=none_if_unknown),
        card(action=none_if_unknown, step=reads_a_field),
        card(action=Model.action, step=as_text, observers=frozenset({"spend", "balance"})),
        card(action=lambda self, op: Action(op.f, op.invoke.value, op.completion.value)),
    ],
)
def test_timed_out_operation_may_have_had_its_effect_and_no_other(model: type[Model]) -> None:
    spends = [("spend", 10, 90), ("spend", 30, TIMEOUT), ("spend", 200, TIMEOUT)]
    for balance, verdict in ((60, "valid"), (90, "valid"), (30, "invalid"), (80, "invalid")):
        assert check(model, *spends, ("balance", None, balance)).verdict == verdict


class Jobs(Model):
    """`take` has no argument, so its made-up result looks like that of an empty queue."""

    observers = frozenset({"take"})
    initial: Any = (1, 2)

    def action(self, operation: Any) -> Any:
        return Action(operation.f, None, operation.value)

    def step(self, state: Any, action: Any) -> Any:
        if action.result is None:
            return Illegal("it is not empty") if state else state
        return state[1:] if state[:1] == (action.result,) else Illegal("it is not the first")


class AnyJob(Jobs):
    def step(self, state: Any, action: Any) -> Any:
        if action.result not in state:
            return Illegal("it is not there")
        return tuple(job for job in state if job != action.result)


def test_timed_out_operation_without_an_argument_may_have_had_its_effect() -> None:
    assert check(Jobs, ("take", None, TIMEOUT), ("take", None, 2)).verdict is Verdict.VALID
    assert check(Jobs, ("take", None, TIMEOUT), ("take", None, 3)).verdict is Verdict.INVALID


def packs_the_result(self: Any, operation: Any) -> Action:
    return Action(operation.f, (operation.invoke.value, operation.value))


def unpacks_the_result(self: Any, state: Any, action: Any) -> Any:
    return Card.step(self, state, Action(action.f, *action.arg))


@pytest.mark.parametrize(
    "model",
    [
        card(step=reads_a_field),
        card(action=lambda self, op: Card.action(self, op) if op.is_ok else None),
        card(action=packs_the_result, step=unpacks_the_result),
    ],
)
def test_model_that_cannot_apply_a_timed_out_operation_convicts_nobody(model: type[Model]) -> None:
    result = check(model, ("spend", 10, 90), ("spend", 30, TIMEOUT), ("balance", None, 60))
    assert result.verdict is Verdict.UNKNOWN
    assert re.search(f"{HERE}Card.*op 2 .spend 30., whose outcome", result.findings[0].message)
    assert "operation.is_ok" in str(result.hint)
    assert check(model, ("spend", 10, 90), ("balance", None, 60)).verdict is Verdict.INVALID


def test_timed_out_operation_with_several_possible_effects_convicts_nobody() -> None:
    class Left(AnyJob):
        def step(self, state: Any, action: Any) -> Any:
            if action.f == "left":
                return state if state == (action.result,) else Illegal("others are left")
            return super().step(state, action)

    for job in (1, 2):
        result = check(Left, ("take", None, TIMEOUT), ("left", None, job))
        assert result.verdict is not Verdict.INVALID


@pytest.mark.parametrize("pack", [lambda n: {"n": n}, lambda n: [n], lambda n: [{"n": [n]}]])
def test_arguments_and_results_need_not_be_hashable(pack: Callable[[int], Any]) -> None:
    def step(self: Any, state: Any, action: Any) -> Any:
        amount = next((n for n in range(100) if pack(n) == action.arg), 0)
        return state - amount if pack(state - amount) == action.result else Illegal("no")

    spends = [("spend", pack(10), pack(90)), ("spend", pack(30), TIMEOUT)]
    assert check(card(step=step), *spends, ("balance", None, pack(60))).verdict is Verdict.VALID
    result = check(card(step=step), *spends, ("balance", None, pack(7)))
    assert result.verdict is Verdict.INVALID
    assert json.dumps(pack(7), separators=(",", ":")) in result.findings[0].message


def test_headline_has_the_reason_of_the_model() -> None:
    result = check(Card, ("spend", 60, 40), ("spend", 60, -20))
    assert "only 40 is left" in result.findings[0].message.splitlines()[0]


def test_two_arguments_are_not_shown_as_an_argument_and_a_result() -> None:
    def step(self: Any, state: Any, action: Any) -> Any:
        _order, amount = action.arg
        return state - amount if amount <= state else Illegal(f"only {state} is left")

    model = card(action=lambda self, op: Action(op.f, tuple(op.invoke.value)), step=step)
    spends = [("spend", [order, 70], [order, 70]) for order in (81, 82)]
    message = check(model, *spends).findings[0].message
    assert "spend([82,70]) succeeded" in message.splitlines()[0]
    assert "82 -> 70" not in message


class Purse:
    left = 100


def changes_in_place(self: Any, state: Any, action: Any) -> Any:
    state.left -= action.arg or 0
    return state


def keeps_the_state_itself(self: Any, state: Any, action: Any) -> Any:
    self.left = getattr(self, "left", 100) - (action.arg or 0)
    return self.left


def asserts(self: Any, state: Any, action: Any) -> Any:
    raise AssertionError("overdrawn")


def without_return(self: Any, state: Any, action: Any) -> Any:
    return Card.step(self, state, action) if action.f == "balance" else None


_TICKS = itertools.count()
MISTAKES: dict[str, dict[str, Any]] = {
    "changed its state in place": {"step": changes_in_place, "initial": Purse()},
    "returned first 90 and then 80": {"step": keeps_the_state_itself},
    "must depend only on its arguments": {"step": lambda *_: next(_TICKS)},
    "raised AssertionError: overdrawn": {"step": asserts},
    "raised KeyError": {"action": lambda self, operation: {}[operation.f]},
    "returned None for Action(f='spend'": {"step": without_return},
    "returned the unhashable state [100]": {"step": lambda self, state, action: [state]},
    "return the state unchanged": {"step": lambda self, state, action: action.f == "spend"},
    "remove it from `pure`": {"pure": frozenset({"spend", "balance"})},
    "return Action(f, argument, result)": {"action": lambda self, op: (op.f, op.value)},
    "set `initial` in Card": {"initial": Model.initial},
    "decode them with json.loads": {"action": Model.action},
    "add 'spend' to `observers`": {"action": Model.action, "step": as_text},
    "compares the result '90' with 90": {
        "action": Model.action,
        "observers": frozenset({"spend", "balance"}),
        "step": lambda self, state, action: Card.step(self, state, action._replace(arg=10)),
    },
    "a list never equals a tuple": {
        "action": lambda self, op: Action(op.f, None, [op.value]),
        "step": lambda self, state, action: state if action.result == (90,) else Illegal("no"),
    },
    "Card.observes raised TypeError": {"observes": lambda self: True},
}


@pytest.mark.parametrize("words", MISTAKES)
def test_mistake_is_reported_with_its_line(words: str) -> None:
    result = check(card(**MISTAKES[words]), ("spend", 10, 90), ("balance", None, 90))
    assert result.verdict is Verdict.ERROR
    assert re.search(f"{HERE}Card", result.summary)
    assert str(result.hint).startswith("the mistake is in the model")
    assert words in f"{result.summary} {result.hint}"


def test_forgotten_return_convicts_nobody_but_none_can_be_a_state() -> None:
    def step(self: Any, state: Any, action: Any) -> Any:
        if action.f == "balance":
            return state if state == action.result else Illegal(f"the balance is {state}")
        return None

    spend = ("spend", 10, 90)
    assert check(card(step=step), spend, ("balance", None, 90)).verdict is Verdict.UNKNOWN
    assert check(card(step=step), spend, ("balance", None, None)).verdict is Verdict.VALID
    reads = [("balance", None, None), ("balance", None, 90)]
    assert check(card(step=step), spend, *reads).verdict is Verdict.INVALID


def test_action_need_not_cope_with_a_read_that_timed_out() -> None:
    model = card(action=lambda self, op: Action(op.f, op.invoke.value, int(op.value)))
    result = check(model, ("balance", None, TIMEOUT), ("balance", None, 100))
    assert result.verdict is Verdict.VALID


@pytest.mark.parametrize(
    ("members", "words"),
    [
        ({"initial": {"left": 100}}, "is not hashable"),
        ({"step": Model.step}, "has no method step"),
        ({"observers": frozenset()}, "`observers` is empty"),
        ({"pure": frozenset("balance")}, "holds the letters of 'balance'"),
        ({"observers": {"balanse"}}, "did you mean 'balance'"),
        ({"pure": None}, "must be a set of names"),
        ({"functions": {"spend", "balance"}, "action": Model.action}, "must map each operation"),
        ({"__init__": lambda self: 1 / 0}, "cannot be instantiated: division by zero"),
    ],
)
def test_wrong_definition_is_refused_at_once(members: dict[str, Any], words: str) -> None:
    with pytest.raises(ValueError, match=f"{HERE}Card.*{words}"):
        checker_for(card(**members))


def test_built_in_models_are_not_guarded() -> None:
    for name in MODELS:
        checker = Linearizable(name)
        assert checker._guarded is checker.model

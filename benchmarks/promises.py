"""A plain class as the model, beside the same rules as a hand-written `Model`.

    python -m benchmarks.promises

Each history has 10,000 operations of 10 clients that are busy all the time, and 1 % of them time
out. The figures are CPU seconds from the history in memory to the verdict, the least of three. The
command fails if the plain class takes more than twice as long, or if a check is not valid.

The second table shows that the default keys keep the check decidable, also with many clients and
many timeouts, and with models that no `Model` can express.
"""

import gc
import sys
import time
from collections.abc import Callable, Hashable
from functools import partial
from typing import Any

from msgspec.structs import replace
from tests.workloads.promises import examples
from tests.workloads.promises.in_memory import Run

from labrys.checkers.checker import Checker, Evidence
from labrys.checkers.history import History, Operation
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.models import Action, Illegal, Model
from labrys.checkers.verdict import Verdict
from labrys.control.judging.judge import no_collection
from labrys.workloads import generator
from labrys.workloads.promises.main_phase import MainPhase
from labrys.workloads.promises.planner import Planning

_OPERATIONS = 10_000
_LONG_KEYS = 150
_RATIO_MAX = 2.0
_TURNS = 3


class _ByHand(Model):
    """Checks refusals too, as the plain class does."""

    asserts_failures = True

    def action(self, operation: Operation) -> Action | None:
        end, result = operation.completion, None
        if operation.is_ok:
            value = operation.value["returned"]
            result = ("returned", tuple(value) if isinstance(value, list) else value)
        elif operation.is_fail:
            if end is None or end.error == "timeout":
                return None
            result = ("refused", end.error[0])
        return Action(operation.f, tuple(operation.invoke.value.values()), result)

    def step(self, state: Hashable, action: Action) -> Hashable | Illegal:
        after, result = self.apply(state, action.f, *action.arg)
        return after if action.result in (None, result) else Illegal("another result")

    def apply(self, state: Any, f: str, *arguments: Any) -> tuple[Hashable, Any]:
        raise NotImplementedError


class _Card(_ByHand):
    pure = observers = frozenset({"balance"})
    initial = 100

    def apply(self, left: int, f: str, amount: int = 0) -> tuple[Hashable, Any]:
        if f == "spend" and amount > left:
            return left, ("refused", "no-funds")
        left += -amount if f == "spend" else amount
        return left, ("returned", left)


class _Accounts(_ByHand):
    pure = observers = frozenset({"balances"})
    initial = (100, 100, 100)

    def apply(
        self, state: tuple[int, ...], f: str, source: int = 0, target: int = 0, amount: int = 0
    ) -> tuple[Hashable, Any]:
        if f == "balances":
            return state, ("returned", state)
        if amount > state[source]:
            return state, ("refused", "no-funds")
        money = list(state)
        money[source] -= amount
        money[target] += amount
        return tuple(money), ("returned", None)


class _Queue(_ByHand):
    pure = observers = frozenset({"size"})
    initial = ()

    def apply(self, items: tuple[int, ...], f: str, item: int = 0) -> tuple[Hashable, Any]:
        if f == "push":
            return (*items, item), ("returned", None)
        if f == "pop":
            return items[1:], ("returned", items[0] if items else None)
        return items, ("returned", len(items))


_BY_HAND = {"cards": _Card, "transfers": _Accounts, "queues": _Queue}


def main() -> int:
    """Print both tables."""
    is_met = True
    print(f"{'model':10} {'per key':>8} {'plain':>7} {'Model':>7} {'ratio':>6}")
    for per_key in (None, _LONG_KEYS):
        for name, by_hand in _BY_HAND.items():
            if per_key and name == "queues":
                continue  # neither kind of model can decide that in minutes
            run = _run(name, clients=10, timeouts=0.01, per_key=per_key)
            checkers = partial(run.workload.checker, run.options), partial(_usual, by_hand)
            turns = [[_timed(make, run.history) for make in checkers] for _ in range(_TURNS)]
            keys = per_key or "default"
            plain, usual = map(min, zip(*turns, strict=True))
            print(
                f"{name:10} {keys:>8} {plain:7.2f} {usual:7.2f} {plain / usual:6.2f}",
                flush=True,
            )
            is_met &= plain <= _RATIO_MAX * usual < float("inf")
    print(f"\n{'model':10} {'clients':>8} {'timeouts':>9} {'plain':>7}")
    for name in examples.ALL:
        for clients, timeouts in ((10, 0.01), (100, 0.2)):
            run = _run(name, clients=clients, timeouts=timeouts)
            seconds = _timed(partial(run.workload.checker, run.options), run.history)
            print(f"{name:10} {clients:8} {timeouts:9.0%} {seconds:7.2f}", flush=True)
            is_met &= seconds < float("inf")
    return 0 if is_met else 1


def _run(name: str, per_key: int | None = None, **how: Any) -> Run:
    """Return a run with the default keys, or with about `per_key` calls on each key."""
    workload = examples.ALL[name]
    run = Run(workload, workload.marked(), seed=1, **how)
    if per_key is None:
        return run.main(_OPERATIONS)
    unlimited = MainPhase(replace(workload.promise, model=None), workload.marks, per_key, 10)
    run.play(generator.limit(_OPERATIONS, Planning(unlimited)))
    return run


def _usual(model: type[Model]) -> Checker:
    """Return the check without the guard for users' models, which would only make it slower."""
    checker = Linearizable(made := model())
    checker._guarded = made
    return checker


def _timed(make: Callable[[], Checker], history: History) -> float:
    """Return the CPU seconds of a check; infinity unless it is valid."""
    gc.collect()
    with no_collection():
        began = time.process_time()
        verdict = make().check(history, Evidence()).verdict
        return time.process_time() - began if verdict is Verdict.VALID else float("inf")


if __name__ == "__main__":
    sys.exit(main())

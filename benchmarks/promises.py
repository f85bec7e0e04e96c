"""A plain class as the model, beside the same rules as a hand-written `Model`.

    python -m benchmarks.promises [--ops-per-key N ...]

Each history has 10,000 operations of 10 clients that are busy all the time, and 1 % of them time
out. The figures are CPU seconds from the history in memory to the verdict, the least of three. The
command fails if the plain class takes more than twice as long, or if a check is not valid.

The second table shows that the default keys keep the check decidable, also with many clients and
many timeouts, and with models that no `Model` can express.
"""

import argparse
import gc
import sys
import time
from collections.abc import Callable, Hashable
from functools import partial
from typing import Any

from tests.workloads.promises import examples
from tests.workloads.promises.in_memory import Run

from labrys.checkers.checker import Checker, Evidence
from labrys.checkers.history import History, Operation
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.models import Action, Illegal, Model
from labrys.checkers.verdict import Verdict
from labrys.control.judging.judge import no_collection

_OPERATIONS = 10_000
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


def main(args: list[str]) -> int:
    """Print both tables."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ops-per-key", type=int, nargs="+", default=[20])
    is_met = True
    print(f"{'model':10} {'per key':>8} {'plain':>7} {'Model':>7} {'ratio':>6}")
    for per_key in parser.parse_args(args).ops_per_key:
        for name, by_hand in _BY_HAND.items():
            run = _run(name, clients=10, timeouts=0.01, ops_per_key=per_key)
            checkers = partial(run.workload.checker, run.options), partial(_usual, by_hand)
            turns = [[_timed(make, run.history) for make in checkers] for _ in range(_TURNS)]
            plain, usual = map(min, zip(*turns, strict=True))
            print(f"{name:10} {per_key:8} {plain:7.2f} {usual:7.2f} {plain / usual:6.2f}", flush=True)
            is_met &= plain <= _RATIO_MAX * usual < float("inf")
    print(f"\n{'model':10} {'clients':>8} {'timeouts':>9} {'plain':>7}")
    for name in examples.ALL:
        for clients, timeouts in ((10, 0.01), (100, 0.2)):
            run = _run(name, clients=clients, timeouts=timeouts)
            seconds = _timed(partial(run.workload.checker, run.options), run.history)
            print(f"{name:10} {clients:8} {timeouts:9.0%} {seconds:7.2f}", flush=True)
            is_met &= seconds < float("inf")
    return 0 if is_met else 1


def _run(name: str, **how: Any) -> Run:
    workload = examples.ALL[name]
    return Run(workload, workload.marked(), seed=1, **how).main(_OPERATIONS)


def _usual(model: type[Model]) -> Checker:
    return Linearizable(model())


def _timed(make: Callable[[], Checker], history: History) -> float:
    """Return the CPU seconds of a check; infinity unless it is valid."""
    gc.collect()
    with no_collection():
        began = time.process_time()
        verdict = make().check(history, Evidence()).verdict
        return time.process_time() - began if verdict is Verdict.VALID else float("inf")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

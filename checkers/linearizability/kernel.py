"""The compiled search, which is not trusted: it returns an order, and that is proven here.

`_kernel.c` walks the same beam as `Search`, many times faster, and returns the order of operations
that it found. Whether it is one is easy to see, in one pass over it. If it found none it says where
it got stuck, which is only a place to look at. So a mistake in compiled code costs time and never a
verdict: without a proof, `Search` decides.

The extension is optional. It is missing where labrys was installed without a C compiler, and left
alone with `LABRYS_PURE=1`.
"""

import os
import warnings
from collections.abc import Callable, Sequence
from itertools import compress
from types import ModuleType
from typing import Final

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.history import FOREVER
from labrys.checkers.linearizability.register_search import Registers
from labrys.checkers.linearizability.search import DeadEnd, Search, Stuck, Survived
from labrys.checkers.linearizability.steps import Steps
from labrys.checkers.models.model import Illegal, Model

PURE: Final = "LABRYS_PURE"
"""The environment variable that turns the extension off."""
_MOVES_PER_STEP: Final = 1_000
_MOVES: Final = 100_000
_STATES: Final = 256
"""So many entries a table of states may have, and one more for each step."""


def is_turned_off() -> bool:
    """Whether the user wants none of the extension."""
    return os.environ.get(PURE, "0") != "0"


def _loaded() -> ModuleType | None:
    if is_turned_off():
        return None
    try:
        from labrys.checkers.linearizability import _kernel
    except ImportError:
        return None
    return _kernel


native = _loaded()
"""The extension, if it is there."""


def explore(
    model: Model, steps: Steps, table: Registers, budget: Budget
) -> Survived | Stuck | None:
    """Let the kernel look for an order of the steps of a register.

    `Survived` is proven. `Stuck` is not, and says only where to look; None says nothing.
    """
    if native is None:
        return None
    classes = sorted(set(steps.of_class))
    needs = [table.needs[of_class] for of_class in classes]
    leaves = [table.leaves[of_class] for of_class in classes]
    initial = table.numbers[model.initial]
    return _explored(
        steps,
        (classes, needs, leaves, initial),
        None,
        lambda order: is_order(order, steps, table, initial),
        budget,
    )


def explore_states(model: Model, search: Search, budget: Budget) -> Survived | Stuck | None:
    """Do the same for any other model whose states are few enough to be numbered."""
    steps = search.steps
    if not len(steps):
        return Survived(None)
    table = None if native is None else search.table(_STATES + len(steps))
    if table is None:
        return None
    classes, after = table
    functions = [steps.classes.actions[of_class].f for of_class in classes]
    needs = [-1 if f in model.blind else 0 for f in functions]
    leaves = [-1 if f in model.pure else 0 for f in functions]
    return _explored(
        steps,
        (classes, needs, leaves, 0),
        after,
        lambda order: is_order_of(model, order, steps),
        budget,
    )


def _explored(
    steps: Steps,
    actions: tuple[list[int], list[int], list[int], int],
    after: list[int] | None,
    is_proof: Callable[[list[int]], bool],
    budget: Budget,
) -> Survived | Stuck | None:
    assert native is not None
    moves = min(budget.moves_left, _MOVES + _MOVES_PER_STEP * len(steps))
    columns = steps.of_class, steps.call, steps.ret
    try:
        found = native.find_order(*columns, *actions, moves, budget.poll, after)
        if found is None:
            return None
        if isinstance(found, tuple):
            step, ends = found
            dead_ends = tuple(DeadEnd(None, path, tuple(owed)) for path, owed in ends)
            return Stuck(step, steps.ret[step], False, dead_ends)
    except (BudgetSpent, MemoryError):
        return None  # the search that comes now will say so
    except (TypeError, ValueError, IndexError) as error:
        fault = str(error)
    else:
        if is_proof(found):
            return Survived(None)
        fault = "it returned an invalid order"
    warnings.warn(
        f"the compiled search failed, which is a bug in labrys: {fault}. The verdict comes from "
        f"the Python search instead and is not affected; set {PURE}=1 to disable the compiled "
        "search",
        RuntimeWarning,
        stacklevel=2,
    )
    return None


def is_order(order: Sequence[int], steps: Steps, table: Registers, initial: int) -> bool:
    """Whether `order` proves that the steps of a register are linearizable.

    It names every step that returned once, and crashed ones at most once; none of them returned
    before one that stands further in front was called; and each finds the value that it needs.
    """
    of_class, call, ret = steps.of_class, steps.call, steps.ret
    needs, leaves = table.needs, table.leaves
    count, value, latest = len(steps), initial, -1
    is_left_out = bytearray(b"\1") * count
    for number in order:
        if latest < number < count:  # steps are numbered in order of call
            latest = number
        elif not 0 <= number < count or ret[number] < call[latest]:
            return False
        is_left_out[number] = 0
        action = of_class[number]
        needed, left = needs[action], leaves[action]
        if needed != value and needed >= 0:
            return False
        if left >= 0:
            value = left
    left_out = list(compress(ret, is_left_out)) if 1 in is_left_out else []
    return len(order) + len(left_out) == count and left_out.count(FOREVER) == len(left_out)


def is_order_of(model: Model, order: Sequence[int], steps: Steps) -> bool:
    """Whether `order` proves the same for the steps of any model."""
    free = [-1] * len(steps.classes.actions)
    if not is_order(order, steps, Registers(free, free, free, [], {}), 0):
        return False  # already real time forbids it
    state = model.initial
    for number in order:
        after = model.step(state, steps.action(number))
        if isinstance(after, Illegal):
            return False
        state = after
    return True

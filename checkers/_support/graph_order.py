"""An order for the nodes of a graph, or a cycle that rules out any."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from labrys.checkers.budget import Budget


class Sorted(NamedTuple):
    """One of the two is empty."""

    order: list[int]
    """Each node before its successors."""
    cycle: list[int]
    """Each node before the next one, and the last before the first."""


def sort_graph(successors: Mapping[int, Iterable[int]], budget: Budget) -> Sorted:
    """Sort a graph topologically. Unlike `graphlib` it can be stopped: raises `BudgetSpent`."""
    finished: dict[int, None] = {}
    for root in successors:
        path = {} if root in finished else {root: iter(successors[root])}
        while path:
            budget.spend()
            node, rest = path.popitem()
            after = next(rest, None)
            if after is None:
                finished[node] = None
                continue
            path[node] = rest
            if after in path:
                nodes = list(path)
                return Sorted([], nodes[nodes.index(after) :])
            if after not in finished:
                path[after] = iter(successors.get(after, ()))
    return Sorted(list(reversed(finished)), [])

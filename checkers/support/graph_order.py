"""An order for the nodes of a graph, or a cycle that rules out any."""

from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from labrys.checkers.budget import Budget
from labrys.checkers.support.pace import polled

Edges = Callable[[int], Iterable[int]]
"""Returns the nodes that the edges of a node lead to."""


class Sorted(NamedTuple):
    """One of the two is empty."""

    order: list[int]
    cycle: list[int]
    """Each node comes before the next one. The last node is the first one again."""


def sort_graph(successors: Mapping[int, Collection[int]], budget: Budget) -> Sorted:
    """Sort a graph topologically. Unlike `graphlib` it can be stopped: raises `BudgetSpent`."""
    finished, cycle = _depth_first(successors, spending(successors, budget), defaultdict(int))
    return Sorted(finished[::-1], cycle)


def sort_by_predecessors(earlier: Sequence[Sequence[int]], budget: Budget) -> Sorted:
    """Sort the nodes 0, 1, ..., each after its predecessors and otherwise by number.

    The cycle is a shortest one through its first node. Raises `BudgetSpent`, but counts no moves.
    """
    roots = polled(range(len(earlier)), budget)
    order, cycle = _depth_first(roots, earlier.__getitem__, bytearray(len(earlier)))
    return Sorted(order, cycle and shortest_way(cycle[0], cycle[0], earlier.__getitem__))


def shortest_way(start: int, end: int, earlier: Edges) -> list[int]:
    """Return the nodes of a shortest way of at least one step, which has to exist."""
    towards: dict[int, int] = {}
    queue = deque([end])
    while start not in towards:
        node = queue.popleft()
        for other in earlier(node):
            if other not in towards:
                towards[other] = node
                queue.append(other)
    way = [start, towards[start]]
    while way[-1] != end:
        way.append(towards[way[-1]])
    return way


def spending(graph: Mapping[int, Collection[int]], budget: Budget) -> Edges:
    """Return the edges of a graph; each look-up spends a move for the node and for each edge."""

    def edges(node: int) -> Iterable[int]:
        others = graph.get(node, ())
        budget.spend(1 + len(others))
        return others

    return edges


def _depth_first(roots: Iterable[int], edges: Edges, stage: bytearray | dict[int, int]) -> Sorted:
    """Return the nodes, each after those that its edges lead to; or a cycle along the edges.

    `stage` is 0 for every node at first, 1 while it is on the stack, and 2 once it has its place.
    """
    order: list[int] = []
    for root in roots:
        if stage[root]:
            continue
        stage[root] = 1
        stack = [(root, iter(edges(root)))]
        while stack:
            node, rest = stack[-1]
            for other in rest:
                if stage[other] == 2:
                    continue
                if stage[other] == 1:
                    path = [each for each, _ in stack]
                    return Sorted([], [*path[path.index(other) :], other])
                stage[other] = 1
                stack.append((other, iter(edges(other))))
                break
            else:
                stack.pop()
                stage[node] = 2
                order.append(node)
    return Sorted(order, [])

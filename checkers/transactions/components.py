"""Strongly connected components (Tarjan 1972), by a loop."""

from collections.abc import Iterable, Sequence
from itertools import repeat

from labrys.checkers.budget import Budget
from labrys.checkers.support.pace import polled


def components(
    successors: Sequence[Sequence[tuple[int, int]]],
    nodes: Iterable[int],
    budget: Budget,
    without: tuple[int, ...] = (),
) -> list[list[int]]:
    """Return the components of more than one node, by edges (target, kind) of all other kinds."""
    turns = polled(repeat(None), budget)
    among = set(nodes)
    index: dict[int, int] = {}
    low: dict[int, int] = {}
    waiting: list[int] = []
    is_waiting: set[int] = set()
    found: list[list[int]] = []
    for root in sorted(among):
        if root in index:
            continue
        index[root] = low[root] = len(index)
        waiting.append(root)
        is_waiting.add(root)
        stack = [(root, iter(successors[root]))]
        while stack:
            next(turns)
            node, edges = stack[-1]
            for target, kind in edges:
                if target not in among or kind in without:
                    continue
                if target not in index:
                    index[target] = low[target] = len(index)
                    waiting.append(target)
                    is_waiting.add(target)
                    stack.append((target, iter(successors[target])))
                    break
                if target in is_waiting:
                    low[node] = min(low[node], index[target])
            else:
                stack.pop()
                if stack:
                    parent = stack[-1][0]
                    low[parent] = min(low[parent], low[node])
                if low[node] == index[node]:
                    component = []
                    while True:
                        one = waiting.pop()
                        is_waiting.discard(one)
                        component.append(one)
                        if one == node:
                            break
                    if len(component) > 1:
                        found.append(sorted(component))
    return found

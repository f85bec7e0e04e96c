"""Who has to commit before whom, as lists of predecessors: an order of them, or a cycle."""

from collections import deque
from collections.abc import Callable, Iterable, Sequence

from labrys.checkers.budget import Budget
from labrys.checkers.transactions._polling import _polled
from labrys.checkers.transactions.dependencies import Graph
from labrys.checkers.transactions.levels import PROCESS, REALTIME


def _follows(graph: Graph, form: str, budget: Budget) -> list[Sequence[int]]:
    """Return by node what comes right before it in its process, or in time, as `form` heeds that.

    Real time adds nodes after those of the graph: moments, which follow what had ended by then. So
    it takes two edges a transaction, however many run at once.
    """
    follows: list[Sequence[int]] = [()] * len(graph.successors)
    if form == PROCESS:
        for first, second in _polled(graph.process_edges(), budget):
            follows[second] = (first,)
    elif form == REALTIME:
        call, ret = graph.call, graph.ret
        by_ret = sorted(range(graph.size), key=ret.__getitem__)
        ended = 0
        moment: tuple[int, ...] = ()
        for txn in _polled(range(graph.size), budget):
            before = ended
            while ret[by_ret[ended]] < call[txn]:
                ended += 1
            if before < ended:
                follows.append((*moment, *by_ret[before:ended]))
                moment = (len(follows) - 1,)
            follows[txn] = moment
    return follows


def _in_order(earlier: Sequence[Sequence[int]], budget: Budget) -> tuple[list[int], list[int]]:
    """Return the nodes, each after its predecessors and else by number; or else a cycle.

    The cycle is a shortest one through its first node, with which it also ends.
    """
    order: list[int] = []
    stage = bytearray(len(earlier))  # 1: it waits for its predecessors; 2: it has its place
    for root in _polled(range(len(earlier)), budget):
        if stage[root]:
            continue
        stage[root] = 1
        stack = [(root, iter(earlier[root]))]
        while stack:
            node, rest = stack[-1]
            for other in rest:
                if stage[other] == 1:
                    return [], _way(other, other, earlier.__getitem__)
                if not stage[other]:
                    stage[other] = 1
                    stack.append((other, iter(earlier[other])))
                    break
            else:
                stack.pop()
                stage[node] = 2
                order.append(node)
    return order, []


def _way(start: int, end: int, earlier: Callable[[int], Iterable[int]]) -> list[int]:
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

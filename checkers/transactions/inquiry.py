"""What is looked for in one history, and in which order.

A strong level needs all dependencies and their cycles, which tell of the other levels on the way.
A weak one is decided at a fraction of that cost. So in a long history the stronger levels are then
left undecided, and only the place where it first goes wrong is searched for their anomalies.
"""

from collections.abc import Callable, Iterable
from typing import Final

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.transactions.cycles import Cycle, find_cycles
from labrys.checkers.transactions.dependencies import Direct, Edge, Graph, disorder
from labrys.checkers.transactions.describe import without_unknown
from labrys.checkers.transactions.isolation import Isolation, Levels, settle
from labrys.checkers.transactions.levels import FORMS, LEVELS, REALTIME, STRONGEST
from labrys.checkers.transactions.txn import Txns
from labrys.checkers.transactions.version_order import Unexplained
from labrys.checkers.transactions.weak_levels import WEAK

_SURVEYED_MAX = 100
"""So many transactions are searched for what a weak level allows."""
_SAMPLE_MOVES: Final = 50_000
_MILDEST: Final = {
    "read-atomic": "fractured-read",
    "causal": "causal-violation",
    "snapshot-isolation": "G-nonadjacent",
    "repeatable-read": "G2-item",
    "serializable": "G2-item",
}
"""What a history that breaks a level has at least."""
_BEHIND: Final = "is part of a dependency cycle, or depends on one"


class Inquiry:
    """Finds the anomalies of a history, and decides a level."""

    def __init__(self, graph: Graph, level: str, budget: Budget, *, is_timed: bool) -> None:
        """Unless the history `is_timed`, only the order within each process is heeded."""
        base, form = FORMS[level]
        self._wanted = level if is_timed or form != REALTIME else f"strong-session-{base}"
        self._graph, self._budget, self._is_timed = graph, budget, is_timed
        self.levels = Levels(set())
        self.cycles: list[Cycle] = []
        self.spent: BudgetSpent | None = None
        """The limit that ended it early."""
        self.is_inferred = False
        """Whether the dependencies that were seen showed nothing wrong."""

    @property
    def holds(self) -> bool:
        """Whether the level was shown to hold."""
        return self._wanted in self.levels.held

    def run(self, connect: Callable[[Budget], None]) -> None:
        """Add the edges by `connect`, and look. What is found before a limit stays found."""
        graph, levels = self._graph, self.levels
        cyclic: list[int] = []
        late: list[int] = []
        try:
            try:
                connect(self._budget)
            finally:
                levels.anomalies.update(direct.name for direct in graph.direct)
            cyclic, late = disorder(graph, self._budget)
            if graph.is_complete and not (levels.anomalies or cyclic or late):
                levels.hold(STRONGEST)
            elif FORMS[self._wanted][0] in WEAK and graph.size > _SURVEYED_MAX:
                self._decide_weak(cyclic or late)
            else:
                self._decide_all(cyclic=bool(cyclic), late=bool(late))
        except BudgetSpent as spent:
            self.spent = spent
            if isinstance(spent, Unexplained):
                base, form = FORMS[self._wanted]
                self._note_unnamed(_MILDEST[base] + form, spent.txn, _BEHIND)
            if cyclic:
                self._note_unnamed("not-serializable", cyclic[0], _BEHIND)
            if late:
                what = "depends on a transaction that began only after it had returned"
                self._note_unnamed("not-strict-serializable", late[0], what)
        if not self._is_timed:  # its events were put into some order, which proves nothing
            self.cycles = [cycle for cycle in self.cycles if not cycle.name.endswith(REALTIME)]
            levels.anomalies = {name for name in levels.anomalies if not name.endswith(REALTIME)}
            levels.held = {name for name in levels.held if FORMS[name][1] != REALTIME}

    def _decide_all(self, *, cyclic: bool, late: bool) -> None:
        graph, levels, budget = self._graph, self.levels, self._budget
        self._note(find_cycles(graph, budget, cyclic=cyclic, late=late, undecided=levels.undecided))
        self.is_inferred = not levels.anomalies
        self._note(settle(graph, self._wanted, levels, budget))

    def _decide_weak(self, disordered: list[int]) -> None:
        """Decide the level, and where it is broken, whether `read-committed` is as well."""
        graph, levels = self._graph, self.levels
        graph.notes.append(f"the levels above {self._wanted} were not decided")
        for level in (self._wanted, "read-committed"):
            if levels.is_decided(level) or not LEVELS[level] <= LEVELS[self._wanted]:
                continue
            # Without any disorder there is no cycle for the levels that forbid nothing else.
            if disordered or "fractured-read" in LEVELS[level]:
                self._note(Isolation(graph).refuted(level, self._budget))
            if not levels.is_decided(level):
                levels.hold(level)
        if disordered:
            known = set(levels.anomalies)
            sample = _cycles_near(graph, min(disordered), self._budget.part(_SAMPLE_MOVES))
            self._note(cycle for cycle in sample if cycle.name not in known)

    def _note(self, cycles: Iterable[Cycle]) -> None:
        for cycle in cycles:
            self.cycles.append(cycle)
            self.levels.anomalies.add(cycle.name)

    def _note_unnamed(self, name: str, txn: int, what: str) -> None:
        """Note a cycle that is proven to exist, if no search came to show one in time."""
        if name in LEVELS[self._wanted] and not self.levels.is_decided(self._wanted):
            assert self.spent is not None, "the search would have found it"
            call = self._graph.call[txn]
            message = f"op {call} {what}; no explanation is available: reached {self.spent.limit}"
            self._graph.direct.append(Direct(name, message, ((call, what),)))
            self.levels.anomalies.add(name)


def _cycles_near(graph: Graph, txn: int, budget: Budget) -> Iterable[Cycle]:
    """Yield a cycle of each kind among the transactions around one. Raises `BudgetSpent`."""
    start = max(0, min(txn - _SURVEYED_MAX // 4, graph.size - _SURVEYED_MAX))
    span = slice(start, start + _SURVEYED_MAX)
    operations, micros, call, ret, _ = graph.txns
    part = Graph(Txns(operations[span], micros[span], call[span], ret[span], []))
    nodes = list(range(start, start + part.size))
    number = {node: place for place, node in enumerate(nodes)}
    for node in nodes:
        for target, kind in graph.edges(node):
            if target in graph.after and target not in number:
                number[target] = part.add_after(graph.after[target])
                nodes.append(target)
            if target in number:
                part.add(number[node], kind, number[target])
    cyclic, late = disorder(part, budget)
    for cycle in find_cycles(part, budget, cyclic=bool(cyclic), late=bool(late)):
        edges = without_unknown(part, cycle)
        yield Cycle(cycle.name, tuple(Edge(nodes[a], kind, nodes[b]) for a, kind, b in edges))

"""G0 in registers, for a store whose writes follow its reads.

A register does not show in which order it was written. But suppose that what a transaction writes
comes after what it has read of the same key. Then each such pair is a ww edge, even where the
value was read in the middle of another transaction. The stronger levels need no such assumption:
there these edges are wr edges, whose cycles they forbid anyway.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.checker import Evidence
from labrys.checkers.history import FOREVER, History
from labrys.checkers.support.causes import at_limit
from labrys.checkers.support.pace import polled
from labrys.checkers.text import as_key, counted, told
from labrys.checkers.transactions.dependencies import WW, Edge, Graph, Why
from labrys.checkers.transactions.findings import cycle_findings
from labrys.checkers.transactions.rw_register import UPDATES, versions_of
from labrys.checkers.transactions.txn import READS, Micro, collect
from labrys.checkers.transactions.weak_levels import Precedence
from labrys.checkers.verdict import CheckResult, Verdict


class WriteCycles:
    """Invalid if transactions on registers each overwrote what the other one wrote."""

    name = "write-cycles"

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Judge the transactions of `history`."""
        budget = Budget(evidence.limits)
        try:
            graph = _graph(history, budget)
            cycles = Precedence(graph, "read-uncommitted", budget).cycles()
        except BudgetSpent as spent:
            return at_limit(spent)
        edges = counted(sum(map(len, graph.successors)), "write")
        return CheckResult(
            Verdict.INVALID if cycles else Verdict.VALID,
            f"{'G0' if cycles else 'no G0'} among {edges} that overwrote a previously read value",
            findings=tuple(cycle_findings(graph, cycles, _reason, budget)),
        )


def _graph(history: History, budget: Budget) -> Graph:
    txns = collect(polled(history.operations, budget), UPDATES)
    graph = Graph(txns)
    writers = {
        version: number
        for number, micros in enumerate(polled(txns.micros, budget))
        for _, version in versions_of(micros, reads=False)
    }
    for number, micros in enumerate(polled(txns.micros, budget)):
        for _, version in _overwritten(micros) if txns.ret[number] != FOREVER else ():
            if version in writers:
                graph.add(writers[version], WW, number)
    return graph


def _overwritten(micros: Sequence[Micro]) -> Iterator[tuple[int, tuple[Any, Any]]]:
    """Yield each key and value that a transaction read and then overwrote, with where it did."""
    read: dict[Any, list[Any]] = {}
    for place, (f, key, value) in enumerate(micros):
        if f in READS:
            read.setdefault(as_key(key), []).append(as_key(value))
        else:
            yield from ((place, (as_key(key), old)) for old in read.pop(as_key(key), ()))


def _reason(graph: Graph, edge: Edge, one: str, other: str) -> Why:
    source, target = graph.txns.micros[edge.source], graph.txns.micros[edge.target]
    wrote = {version: place for place, version in versions_of(source, reads=False)}
    place, (key, old) = next(pair for pair in _overwritten(target) if pair[1] in wrote)
    text = f"{one} wrote {told(old)} to key {told(key)}, {other} read that and then wrote "
    return Why(text + told(as_key(target[place][2])), wrote[key, old], place)

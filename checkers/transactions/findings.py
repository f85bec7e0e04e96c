"""The anomalies of a history as findings: a few of each kind, with where and when they ran."""

from collections import Counter
from collections.abc import Iterable, Mapping
from itertools import chain, count
from typing import Final

import msgspec

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.history import Operation
from labrys.checkers.transactions.cycles import Cycle
from labrys.checkers.transactions.dependencies import Direct, Edge, Graph, Why
from labrys.checkers.transactions.describe import Reason, tell
from labrys.checkers.verdict import Finding, reworded, with_sentence
from labrys.checkers.wording import ended, place

_TOLD_PER_KIND: Final = 3
_PLACED_MAX: Final = 4
"""Transactions of which the first line of a finding says where they ran."""
_SPECIAL: Final = ("fractured-read", "causal-violation")
"""Kinds of cycles that are special cases of others."""
_ALWAYS_TOLD: Final = 20
"""A cycle of so many edges is told in full even when no time is left."""


def cycle_findings(
    graph: Graph, cycles: Iterable[Cycle], reason: Reason, budget: Budget
) -> list[Finding]:
    """Return what is wrong without a cycle, and then the cycles."""
    findings = [*_direct(graph.direct), *_cycles(graph, cycles, reason, budget)]
    if not findings:
        return []
    named = {op for finding in findings for op in finding.ops}
    txns = chain(graph.txns.operations, graph.txns.failed)
    operations = {txn.call: txn for txn in txns if txn.call in named}
    return [_placed(finding, operations) for finding in findings]


def _direct(found: Iterable[Direct]) -> Iterable[Finding]:
    told: Counter[str] = Counter()
    for direct in sorted(found, key=lambda one: one.ops):
        told[direct.name] += 1
        if told[direct.name] <= _TOLD_PER_KIND:
            yield Finding(
                f"{direct.name}: {direct.message}",
                ops=direct.ops,
                data={
                    "anomaly": direct.name,
                    "core": list(direct.ops),
                    "window": [min(direct.ops, default=0), max(direct.ops, default=0)],
                    "proof": [{"op": op, "says": says} for op, says in direct.says],
                },
            )


def _placed(finding: Finding, operations: Mapping[int, Operation]) -> Finding:
    """Let the first line end with the node and the time of each transaction."""
    txns = [operations[op] for op in sorted(set(finding.ops))]
    where = ", ".join(f"op {txn.call}{place(txn)}" for txn in txns[:_PLACED_MAX])
    more = f" and {len(txns) - _PLACED_MAX} more" if len(txns) > _PLACED_MAX else ""
    placed = with_sentence(finding, f"({where}{more}).")
    return msgspec.structs.replace(placed, moment=max(ended(txn).index for txn in txns))


def _cycles(
    graph: Graph, cycles: Iterable[Cycle], reason: Reason, budget: Budget
) -> Iterable[Finding]:
    """Tell every cycle once, even where it is an anomaly of several kinds."""
    names: dict[tuple[Edge, ...], str] = {}
    for cycle in sorted(cycles, key=lambda one: one.name.startswith(_SPECIAL)):
        finding = _told(graph, cycle, reason, budget)
        if cycle.edges in names:
            headline = f"{finding.headline}: the same cycle as {names[cycle.edges]}"
            finding = reworded(finding, headline=headline, details=())
        names.setdefault(cycle.edges, cycle.name)
        yield finding


def _told(graph: Graph, cycle: Cycle, reason: Reason, budget: Budget) -> Finding:
    """Tell a cycle, but never let a limit or a fault of the telling hide it."""
    asked = count()

    def within_budget(graph: Graph, edge: Edge, one: str, other: str) -> Why:
        if next(asked) >= _ALWAYS_TOLD:
            budget.poll()
        return reason(graph, edge, one, other)

    try:
        if len(cycle.edges) > _ALWAYS_TOLD:
            budget.poll()
        return tell(graph, cycle, within_budget)
    except BudgetSpent as spent:
        why = f"reached {spent.limit}"
    except Exception as fault:
        why = f"{type(fault).__name__}: {fault}; this is a bug in labrys"
    ops = tuple(sorted({graph.call[e.source] for e in cycle.edges if e.source < graph.size}))
    return Finding(
        f"{cycle.name}: a cycle of {len(ops)} transactions; no explanation is available: {why}",
        ops=ops,
        data={"anomaly": cycle.name, "core": list(ops), "window": [min(ops), max(ops)]},
    )

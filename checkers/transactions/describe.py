"""Cycles told edge by edge, as text, as data and as a drawing."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final, NamedTuple

from labrys.checkers.history import FOREVER
from labrys.checkers.text import as_key, json_text, told
from labrys.checkers.transactions.cycles import Cycle
from labrys.checkers.transactions.dependencies import (
    KINDS,
    PROCESS,
    REALTIME,
    RW,
    Edge,
    Graph,
    Why,
)
from labrys.checkers.transactions.txn import READS
from labrys.checkers.transactions.version_order import Inferred
from labrys.checkers.verdict import Finding
from labrys.checkers.wording import at

Reason = Callable[[Graph, Edge, str, str], Why]
"""Takes the names of the two transactions."""

_MEANINGS: Final = {
    "G0": "transactions overwrote each other's writes in a cycle",
    "G1c": "transactions read or overwrote each other's writes in a cycle",
    "fractured-read": "a transaction saw only some of another transaction's writes",
    "causal-violation": "a transaction saw a write but missed a write that causally precedes it",
    "G-single": "a transaction missed a write of a transaction that must have come before it",
    "G-nonadjacent": "transactions saw writes in conflicting orders, which snapshot isolation "
    "forbids",
    "G2-item": "transactions missed each other's writes (write skew)",
}


_INFERRED_MAX: Final = 8
"""So many inferred orders of versions are told; a proof by cases can have hundreds."""


def without_unknown(graph: Graph, cycle: Cycle) -> tuple[Edge, ...]:
    """Return the edges of a cycle, leading past the nodes that stand for an unknown version."""
    if cycle.known:
        return cycle.edges
    edges = list(cycle.edges)
    while edges[0].source in graph.after:
        edges.append(edges.pop(0))
    kept: list[Edge] = []
    for edge in edges:
        if kept and kept[-1].target in graph.after:
            kept[-1] = kept[-1]._replace(target=edge.target)
        else:
            kept.append(edge)
    return tuple(edge for edge in kept if edge.source != edge.target)


def tell(graph: Graph, cycle: Cycle, reason: Reason) -> Finding:
    """Return the finding for a cycle: who came before whom, and why that cannot be."""
    edges = without_unknown(graph, cycle)
    known = cycle.known or (None,) * len(edges)
    inferred = _inferred(known)
    nodes = dict.fromkeys(edge.source for edge in edges)  # a cycle may come through one twice
    on_cycle = len(nodes)
    for one in inferred:
        nodes |= dict.fromkeys((one.first, one.second))
        nodes |= dict.fromkeys(step.edge.source for step in one.otherwise)
    names = {node: f"T{number}" for number, node in enumerate(nodes, 1)}
    base = cycle.name.removesuffix("-process").removesuffix("-realtime")
    lines = [
        f"{cycle.name}: {_MEANINGS[base]}{_FORMS[cycle.name[len(base) :]]}",
        "  " + drawn(edges, names),
    ]
    for node, name in names.items():
        lines.append(f"  {name} = {_txn(graph, node)}")
    steps: list[dict[str, Any]] = []
    for number, (edge, order) in enumerate(zip(edges, known, strict=True), 1):
        why = _why(graph, edge, names, reason, order)
        last = number == len(edges)
        lines.append(
            f"  {names[edge.source]} {'came' if not last else 'also came'} before "
            f"{names[edge.target]} ({KINDS[edge.kind]}): {why.text}"
            f"{': a contradiction' if last else ''}"
        )
        steps.append(
            {
                "from": graph.call[edge.source],
                "to": graph.call[edge.target],
                "kind": KINDS[edge.kind],
                "why": why.text,
                "micros": [why.source, why.target],
            }
        )
    lines += _orders(graph, inferred, names, reason)
    ops = tuple(graph.call[edge.source] for edge in edges)
    return Finding(
        "\n".join(lines),
        ops=ops,
        data={
            "anomaly": cycle.name,
            "cycle": steps,
            "txns": [
                {"name": name, "op": graph.call[node], "value": graph.txns.micros[node]}
                for node, name in [*names.items()][:on_cycle]
            ],
            "inferred": [
                {
                    "key": told(one.key),
                    "first": graph.call[one.first],
                    "second": graph.call[one.second],
                    "otherwise": [
                        [graph.call[source], KINDS[kind], graph.call[target]]
                        for (source, kind, target), _ in one.otherwise
                    ],
                }
                for one in inferred
            ],
            "core": sorted(graph.call[node] for node in nodes),
            "window": [
                min(ops),
                max((r for e in edges if (r := graph.ret[e.source]) < FOREVER), default=max(ops)),
            ],
            "dot": dot(graph, edges, dict([*names.items()][:on_cycle])),
        },
    )


_FORMS: Final = {
    "": "",
    "-process": ", given the order of each process's transactions",
    "-realtime": ", given the real-time order of the transactions",
}


def _inferred(known: Iterable[Inferred | None]) -> list[Inferred]:
    """Return the orders of versions that a cycle rests on, and those that these rest on."""
    found: dict[int, Inferred] = {}
    waiting = deque(known)
    while waiting and len(found) < _INFERRED_MAX:
        one = waiting.popleft()
        if one is not None and one.otherwise and id(one) not in found:
            found[id(one)] = one
            waiting.extend(step.known for step in one.otherwise)
    return list(found.values())


def _orders(
    graph: Graph, inferred: Iterable[Inferred], names: dict[int, str], reason: Reason
) -> Iterator[str]:
    """Tell how each inferred order of two versions is known: by the cycle without it."""
    for one in inferred:
        edges = tuple(step.edge for step in one.otherwise)
        wrote = _wrote(graph, one, names)
        yield f"  {wrote}; otherwise {drawn(edges, names)}:"
        for edge, order in one.otherwise[1:]:
            why = _why(graph, edge, names, reason, order)
            yield f"    {names[edge.source]} before {names[edge.target]}: {why.text}"


def _wrote(graph: Graph, order: Inferred, names: dict[int, str]) -> str:
    """Return in words which of two versions came first."""
    first, second = (_written(graph, node, order.key) for node in (order.first, order.second))
    return (
        f"{names[order.first]} wrote {json_text(first.value)} to key {told(order.key)} before "
        f"{names[order.second]} wrote {json_text(second.value)}"
    )


class _Place(NamedTuple):
    """A micro-operation: its place in the transaction, and its value."""

    number: int
    value: Any


def _written(graph: Graph, node: int, key: Any) -> _Place:
    """Return the last write of a key."""
    return _places(graph, node, key, reads=False)[-1]


def _missing(graph: Graph, node: int, order: Inferred) -> _Place:
    """Return the read of the first version, where the transaction may have read others as well."""
    seen = _written(graph, order.first, order.key).value
    reads = _places(graph, node, order.key, reads=True)
    ends = (read.value[-1:] if type(read.value) is list else [read.value] for read in reads)
    return next((read for read, end in zip(reads, ends, strict=True) if seen in end), reads[0])


def _places(graph: Graph, node: int, key: Any, *, reads: bool) -> list[_Place]:
    return [
        _Place(number, value)
        for number, (f, other, value) in enumerate(graph.txns.micros[node])
        if as_key(other) == key and (f in READS) is reads
    ]


def drawn(edges: tuple[Edge, ...], names: dict[int, str]) -> str:
    """Return a cycle as one line: `T1 --rw--> T2 --wr--> T1`."""
    text = names[edges[0].source]
    for edge in edges:
        text += f" --{KINDS[edge.kind]}--> {names[edge.target]}"
    return text


def dot(graph: Graph, edges: tuple[Edge, ...], names: dict[int, str]) -> str:
    """Return a cycle in the language of Graphviz."""
    lines = ["digraph {", "  node [shape=box fontname=monospace]"]
    for node, name in names.items():
        lines.append(f"  {name} [label={json_text(f'{name}: {_txn(graph, node)}')}]")
    for edge in edges:
        style = " style=dashed" if edge.kind == RW else ""
        lines.append(
            f"  {names[edge.source]} -> {names[edge.target]} [label={KINDS[edge.kind]}{style}]"
        )
    return "\n".join([*lines, "}"])


def _txn(graph: Graph, node: int) -> str:
    operation = graph.txns.operations[node]
    end = "" if operation.completion is None else at(operation.completion.time)
    text = f"op {graph.call[node]} process {operation.process} "
    return text + json_text(graph.txns.micros[node]) + end


def _why(
    graph: Graph, edge: Edge, names: dict[int, str], reason: Reason, order: Inferred | None
) -> Why:
    one, other = names[edge.source], names[edge.target]
    if order is not None:
        assumed = "" if order.otherwise else ", as assumed"
        target = _written(graph, edge.target, order.key)
        if edge.kind == RW:
            source = _missing(graph, edge.source, order)
            text = f"{one} read {json_text(source.value)} from key {told(order.key)}, before "
            text += f"{other} wrote {json_text(target.value)}"
        else:
            source = _written(graph, edge.source, order.key)
            text = _wrote(graph, order, names)
        return Why(text + assumed, source.number, target.number)
    if edge.kind == REALTIME:
        completion = graph.txns.operations[edge.source].completion
        invoke = graph.txns.operations[edge.target].invoke
        returned = "" if completion is None else at(completion.time)
        return Why(
            f"{one} had returned{returned} (op {graph.ret[edge.source]}) before {other} was "
            f"invoked{at(invoke.time)} (op {graph.call[edge.target]})"
        )
    if edge.kind == PROCESS:
        process = graph.txns.operations[edge.source].process
        return Why(f"process {process} did {one} first and then {other}")
    return reason(graph, edge, one, other)

"""Anomalies told in words for the terminal: the same facts as on the page, from the same data."""

from collections.abc import Callable, Collection, Iterator
from itertools import groupby
from typing import Any, Final

import msgspec

from labrys.checkers.text import counted
from labrys.checkers.verdict import Finding
from labrys.control.report.anomaly import Anomaly, Candidate, Cycle, Fact, Way
from labrys.control.report.labels import one_line
from labrys.control.report.schema import INFO, OPEN, ReportData
from labrys.control.report.terminal.lanes import lanes
from labrys.control.report.terminal.text import finding_lines

STEPS_PRINTED_MAX: Final = 12
"""Last steps of a linearizable prefix that are listed."""
OTHERS_PRINTED_MAX: Final = 9
"""Anomalies of a kind beside the first one that are named."""
_WIDTH: Final = 100
_ROWS: Final = ("core", "alone", "ops")
"""What names operations by their rows in the schema."""


def stories(data: ReportData, told_elsewhere: Collection[str] = ()) -> list[str]:
    """Return all anomalies as lines: the first of each kind at length, the others in one line.

    That line is left out if the message is among those that are `told_elsewhere`.
    """
    return _by_kind(
        data, lambda first: [first.title, headline(first), *story(data, first)], told_elsewhere
    )


def explanations(data: ReportData) -> list[str]:
    """Return the anomalies like `stories`, but with the checker's own proof where it has one."""
    return _by_kind(data, lambda first: _explanation(data, first))


def _explanation(data: ReportData, anomaly: Anomaly) -> list[str]:
    title, *proof = finding_lines(Finding(anomaly.message), "--json prints them all")
    if anomaly.ways and proof:
        legend = "numbers show the longest valid order; X marks an operation that cannot come next"
        return [title, *proof, headline(anomaly), *_lanes(data, anomaly, _WIDTH), legend]
    details = proof if anomaly.cycle is None else []  # the story spells out the cycle
    return [title, *details, headline(anomaly), *story(data, anomaly)]


def _by_kind(
    data: ReportData, explain: Callable[[Anomaly], list[str]], skipped: Collection[str] = ()
) -> list[str]:
    lines: list[str] = []
    for _, kind in groupby(data.anomalies, key=lambda one: (one.checker, one.kind)):
        first, *rest = kind
        others = [anomaly for anomaly in rest if anomaly.message not in skipped]
        lines += map(one_line, explain(first))
        lines += [f"also: {one_line(anomaly.title)}" for anomaly in others[:OTHERS_PRINTED_MAX]]
        if (more := len(others) - OTHERS_PRINTED_MAX) > 0:
            lines.append(f"... and {more} more of this kind; --json prints them all")
    return lines


def headline(anomaly: Anomaly) -> str:
    """Return what an anomaly is, of what, and when: one line."""
    of = "the history" if anomaly.key is None else f"key {one_line(anomaly.key)}"
    start, end = anomaly.start / 1e6, anomaly.end / 1e6
    return f"anomaly of {of}, {start:.3f} s to {end:.3f} s, {_kind(anomaly)}"


def story(data: ReportData, anomaly: Anomaly, *, width: int = _WIDTH) -> list[str]:
    """Return an anomaly as lines: its operations as lanes, then why they cannot be.

    The number in front of a label is the operation's place in the linearizable prefix; an X marks
    one that has to come next and cannot, a T one of the transactions of a cycle.
    """
    lines = _lanes(data, anomaly, width)
    if anomaly.origin is not None:
        lines.append(_origin(data, anomaly))
    for number, way in enumerate(anomaly.ways):
        lines += _way(data, way) if number == 0 else _other_way(data, way, number)
    if anomaly.ways_cut is not None:
        lines.append(f"other valid orders of this length: {anomaly.ways_cut}")
    if anomaly.cycle is not None:
        lines += _cycle(data, anomaly.cycle)
    lines += _levels(anomaly)
    lines += [_fact(data, fact) for fact in anomaly.facts]
    if anomaly.alone:
        ops = ", ".join(_op(data, row) for row in anomaly.alone)
        is_one = len(anomaly.alone) == 1
        these, are, them = (
            ("this operation", "is", "it") if is_one else ("these operations", "are", "them")
        )
        lines.append(f"{these} alone {are} invalid (--json prints {them} as a history): {ops}")
        if anomaly.recheck is not None:
            lines.append(f"  {anomaly.recheck}")
    return lines


def as_json(data: ReportData, anomaly: Anomaly) -> dict[str, Any]:
    """Return an anomaly as JSON values in which operations are named by their history index."""
    index = data.ops.index

    def renamed(value: Any) -> Any:
        if isinstance(value, list):
            return [renamed(item) for item in value]
        if not isinstance(value, dict):
            return value
        told: dict[str, Any] = {}
        for name, item in value.items():
            if name in _ROWS:
                told[name] = [index[row] for row in item]
            elif name == "op" and item is not None:
                told[name] = index[item]
            else:
                told[name] = renamed(item)
        return told

    result: dict[str, Any] = renamed(msgspec.to_builtins(anomaly))
    return result


def _lanes(data: ReportData, anomaly: Anomaly, width: int) -> list[str]:
    marks: dict[int, str] = {}
    rows = {*anomaly.ops, *anomaly.core, *(one.op for one in anomaly.witness if one.op is not None)}
    if anomaly.ways:
        way = anomaly.ways[0]
        marks = {step.op: str(way.steps_cut + i) for i, step in enumerate(way.steps, 1)}
        marks |= {entry.op: "X" for entry in way.rejected}
        rows |= {entry.op for entry in way.rejected}
    if anomaly.cycle is not None:
        marks = {txn.op: txn.name for txn in anomaly.cycle.txns if txn.op is not None}
    brief = anomaly.cycle is not None  # their records are printed below
    labels = {one.op: one.label for one in anomaly.witness if one.op is not None and one.label}
    return lanes(
        data,
        sorted(rows),
        marks,
        anomaly.end,
        width,
        brief=brief,
        proof=anomaly.core,
        labels=labels,
    )


def _levels(anomaly: Anomaly) -> list[str]:
    if anomaly.levels is None:
        return []
    violated = ", ".join(anomaly.levels.rules_out)
    allowed = ", ".join(anomaly.levels.survives) or "none that was checked"
    return [f"rules out: {violated}; the strongest levels that allow this anomaly: {allowed}"]


def _kind(anomaly: Anomaly) -> str:
    if anomaly.ways or anomaly.kind == anomaly.checker:
        return anomaly.kind
    return f"{anomaly.checker}: {anomaly.kind}"


def _op(data: ReportData, row: int) -> str:
    return f"{data.ops.index[row]} {data.ops.label[row]}"


def _origin(data: ReportData, anomaly: Anomaly) -> str:
    origin = anomaly.origin
    assert origin is not None, "asked for only where there is one"
    if origin.op is not None:
        return (
            f"this part of the history starts in state {origin.state}, set by "
            f"{_op(data, origin.op)}"
        )
    set_by = "as it was before any operation" if origin.is_initial else "set long before"
    return f"this part of the history starts in state {origin.state}, {set_by}"


def _way(data: ReportData, way: Way) -> Iterator[str]:
    count = way.steps_cut + len(way.steps)
    if way.steps:
        steps = way.steps[-STEPS_PRINTED_MAX:]
        last = f"; these are the last {len(steps)}" if len(steps) < count else ""
        yield f"the longest valid order has {counted(count, 'operation')}{last}:"
        for number, step in enumerate(steps, count - len(steps) + 1):
            state = "" if step.state is None else f"  state {step.state}"
            yield f"  {number}: {_op(data, step.op)}{state}"
    for entry in way.rejected:
        yield f"  X: {_op(data, entry.op)} rejected: {entry.reason}"
    yield from _open_beside(data, way)


def _open_beside(data: ReportData, way: Way) -> Iterator[str]:
    """Tell what else was open at the dead end: those of an unknown outcome."""
    told = {entry.op for entry in way.rejected}
    for candidate in way.next[-1] if way.next else ():
        if candidate.op not in told:
            yield f"  ?: {_op(data, candidate.op)} {_possible(data, candidate)}"


def _possible(data: ReportData, candidate: Candidate) -> str:
    unknown = data.ops.outcome[candidate.op] in (INFO, OPEN)
    outcome = " (outcome unknown)" if unknown else ""
    if candidate.reason is not None:
        return f"cannot come next{outcome}: {candidate.reason}"
    return (
        f"could come next{outcome} and change the state to {candidate.leaves}, but the rejected "
        "operations would still be impossible"
    )


def _other_way(data: ReportData, way: Way, number: int) -> Iterator[str]:
    count = way.steps_cut + len(way.steps)
    end = ", ".join(_op(data, step.op) for step in way.steps[-3:])
    yield (
        f"valid order {number + 1} has {count} operations and ends with {end}, in state {way.state}"
    )
    for entry in way.rejected:
        yield f"  X: {_op(data, entry.op)} rejected: {entry.reason}"


def _cycle(data: ReportData, cycle: Cycle) -> Iterator[str]:
    for txn in cycle.txns:
        op = "" if txn.op is None else f" op {data.ops.index[txn.op]}"
        yield f"  {txn.name}{op}: {', '.join(txn.micros)}"
    for edge in cycle.edges:
        source, target = cycle.txns[edge.source].name, cycle.txns[edge.target].name
        yield f"  {source} --{edge.kind}--> {target}: {edge.why}"
    if cycle.also:
        yield f"  the same cycle is {', '.join(cycle.also)} as well"


def _fact(data: ReportData, fact: Fact) -> str:
    at = "" if fact.at is None else f"{fact.at / 1e6:.3f} s"
    who = []
    if fact.op is not None:
        who.append(f"op {data.ops.index[fact.op]} process {data.ops.process[fact.op]}")
    if fact.node is not None:
        who.append(fact.node if fact.line is None else f"{fact.node} log line {fact.line}")
    text = "" if fact.text is None else f"  | {fact.text}"
    return f"  {at:>11}  {' '.join(who)}: {fact.says}{text}"

"""The facts that prove a finding: events of the history and lines of logs, in order of time."""

from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace

from labrys.checkers.verdict import Finding
from labrys.control.report.anomaly import Fact
from labrys.control.report.data.linearizations import integers
from labrys.control.report.data.logs import line_at
from labrys.control.report.data.operations import OUTCOME_NAMES, Operation, Timeline
from labrys.control.report.schema import OK, OPEN
from labrys.control.store.timed_logs import NodeLog


def facts(
    finding: Finding, timeline: Timeline, drawn: Sequence[Operation], logs: Sequence[NodeLog]
) -> list[Fact]:
    """Return what a finding rests on: the facts that it tells, or else what its operations did."""
    told = finding.data.get("proof")
    if told is None and "line" in finding.data:
        told = [{**finding.data, "says": "logged"}]
    if isinstance(told, list):
        found = [_fact(one, timeline, drawn, logs) for one in told if isinstance(one, dict)]
    else:
        found = [_of(row, drawn) for row in timeline.rows(finding.ops)]
    if isinstance(ended_ns := finding.data.get("ended_ns"), int):
        ended = Fact("exited", ended_ns // 1000, node=str(finding.data.get("node")))
        found = [*(_not_after(fact, ended) for fact in found), ended]
    return sorted(found, key=lambda fact: (fact.at is None, fact.at))


def _not_after(fact: Fact, ended: Fact) -> Fact:
    """The last lines of a process can arrive after it has exited."""
    is_late = fact.line and fact.node == ended.node and (fact.at or 0) > (ended.at or 0)
    return replace(fact, at=ended.at) if is_late else fact


def _fact(
    told: dict[str, Any],
    timeline: Timeline,
    drawn: Sequence[Operation],
    logs: Sequence[NodeLog],
) -> Fact:
    says = str(told.get("says", ""))
    event, node, line = told.get("event"), told.get("node"), told.get("line")
    rows = timeline.rows(integers([told.get("op")]))
    if rows:
        return Fact(says, _done_at(drawn[rows[0]]), op=rows[0])
    if isinstance(event, int):
        rows = timeline.rows([event])
        return Fact(says, timeline.time_us(event), op=rows[0] if rows else None)
    if not isinstance(line, int):
        at_us = next((at_ns // 1000 for at_ns in integers([told.get("at_ns")])), None)
        return Fact(says, at_us, node=None if node is None else str(node))
    text = told.get("text")
    there = line_at(node, line, logs)
    at_ns = None if there is None else logs[there[0]].lines[there[1]][0]
    return Fact(
        says,
        None if at_ns is None else at_ns // 1000,
        node=str(node),
        line=line,
        text=None if text is None else str(text),
        log_line=there,
    )


def _of(row: int, drawn: Sequence[Operation]) -> Fact:
    operation = drawn[row]
    outcome = operation.outcome
    if outcome == OPEN:
        says = "never completed"
    elif outcome == OK:
        says = "succeeded"
    else:
        says = {"fail": "failed", "info": "may have happened"}[OUTCOME_NAMES[outcome]]
    return Fact(says, _done_at(operation), op=row)


def _done_at(operation: Operation) -> int:
    """Return when an operation had succeeded; when it was invoked if it did not."""
    if operation.outcome == OK and operation.ret_us is not None:
        return operation.ret_us
    return operation.call_us

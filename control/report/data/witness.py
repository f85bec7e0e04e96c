"""The few operations and log lines that the picture of a finding shows, and which are wrong."""

from collections.abc import Mapping, Sequence
from typing import Final

from labrys.checkers import kinds
from labrys.checkers.run.assertions import is_failed_assert
from labrys.checkers.verdict import Finding
from labrys.control.report.anomaly import Exhibit, Fact, Way
from labrys.control.report.data.linearizations import integers
from labrys.control.report.data.operations import Operation, Timeline
from labrys.control.report.schema import INFO, OPEN

EXHIBITS_MAX: Final = 7
"""So many fit side by side."""
_OPEN_CALLS_MAX: Final = 3


def of_order(finding: Finding, ways: Sequence[Way], timeline: Timeline) -> list[Exhibit]:
    """Return the operations that have no valid order, with the writes of what they read."""
    data = finding.data
    core = timeline.rows([*integers(data.get("core")), *finding.ops])
    rejected = [entry.op for way in ways[:1] for entry in way.rejected]
    last_steps = [step.op for way in ways[:1] for step in way.steps[-2:]]
    wrong = (
        _wrong_answer(finding, timeline)
        or [row for row in rejected if row in core]
        or rejected[:1]
        or sorted(core)[-1:]
    )
    alone = timeline.rows(integers(data.get("alone")))
    sources = alone if len(alone) > 1 else last_steps
    if finding.kind == kinds.DUPLICATED and len({*core}) > 1:
        sources = []  # The writes of the other elements would hide the repeated one.
    rows = [*dict.fromkeys([*wrong, *core, *reversed(sources)])][:EXHIBITS_MAX]
    return [Exhibit(op=row, is_wrong=row in wrong) for row in sorted(rows)]


def of_facts(finding: Finding, facts: Sequence[Fact], timeline: Timeline) -> list[Exhibit]:
    """Return the facts of a proof; several about one operation are the last of them."""
    last = {
        (fact.op, fact.node, fact.line): place
        for place, fact in enumerate(facts)
        if fact.op is not None or fact.at is not None
    }
    places = sorted(last.values())
    if not places:
        return []
    rows = _wrong_answer(finding, timeline)
    node, line = finding.data.get("node"), finding.data.get("line")

    def is_named(fact: Fact) -> bool:
        return fact.op in rows if fact.line is None else (fact.node, fact.line) == (node, line)

    wrong = next((place for place in places if is_named(facts[place])), places[-1])
    shown = [*dict.fromkeys([wrong, places[0], *reversed(places)])][:EXHIBITS_MAX]
    return [Exhibit(facts[p].op, fact=p, is_wrong=p == wrong) for p in sorted(shown)]


def with_open_calls(
    exhibits: list[Exhibit],
    finding: Finding,
    drawn: Sequence[Operation],
    rows_by_key: Mapping[str | None, Sequence[int]],
) -> tuple[list[Exhibit], int]:
    """Add the timed-out calls of marked methods on the finding's key, which may have changed it.

    Also returns how many earlier operations on that key are still left out.
    """
    shown = [each.op for each in exhibits if each.op is not None]
    if not shown or finding.key is None:
        return exhibits, 0
    end_us = max(drawn[row].ret_us or drawn[row].call_us for row in shown)
    earlier = [row for row in rows_by_key.get(finding.key, ()) if drawn[row].call_us <= end_us]
    timed_out = [row for row in earlier if _is_open_call(drawn[row]) and row not in shown]
    # Those that have arguments are more likely to be writes.
    timed_out.sort(key=lambda row: (bool(drawn[row].invoke.value), row))
    added = [Exhibit(op=row) for row in timed_out[-_OPEN_CALLS_MAX:]]
    others = [each for each in exhibits if not each.is_wrong]
    dropped = others[: max(0, len(exhibits) + len(added) - EXHIBITS_MAX)]
    exhibits = [*(each for each in exhibits if each not in dropped), *added]
    return exhibits, len({*earlier} - {each.op for each in exhibits})


def _is_open_call(operation: Operation) -> bool:
    end = operation.completion
    is_unknown = operation.outcome in (INFO, OPEN) and not (end and is_failed_assert(end))
    return operation.is_call and is_unknown


def _wrong_answer(finding: Finding, timeline: Timeline) -> list[int]:
    """Return the operation at the moment of a finding. Of a loss that is the innocent write."""
    is_loss = finding.kind in (kinds.LOST, kinds.MISSING)
    return [] if is_loss else timeline.rows(integers([finding.moment]))

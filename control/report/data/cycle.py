"""The cycle of a finding about transactions: who came before whom, and how that is known."""

from collections.abc import Mapping
from typing import Any, Final

from labrys.checkers.transactions.levels import LEVELS, ruled_out, survivors
from labrys.control.report.anomaly import Cycle, Edge, Levels, Txn
from labrys.control.report.data.linearizations import integers
from labrys.control.report.data.operations import Timeline
from labrys.control.report.labels import value_text

_LISTED_MAX: Final = 8
"""Elements of a list that are shown: the last ones, as in the reasons of the checker."""
_KNOWN: Final = frozenset().union(*LEVELS.values())
"""Every anomaly that some level forbids."""


def cycle(data: Mapping[str, Any], timeline: Timeline) -> Cycle | None:
    """Return the cycle that a finding tells of; None if there is none, or it is damaged."""
    told, edges = data.get("txns"), data.get("cycle")
    if not isinstance(told, list) or not isinstance(edges, list):
        return None
    try:
        place = {one["op"]: number for number, one in enumerate(told)}
        return Cycle(
            txns=[_txn(one, timeline) for one in told],
            edges=[_edge(one, place) for one in edges],
            also=[],
        )
    except (KeyError, TypeError, ValueError):
        return None


def levels(kind: str, survives: list[str] | None = None) -> Levels | None:
    """Return what an anomaly of this name rules out; None if no level is about it.

    The name alone does not tell what allows it, since one cycle can be several anomalies:
    `survives` are the levels that the checker has shown the history to keep.
    """
    if kind not in _KNOWN:
        return None
    kept = survivors([kind]) if survives is None else survives
    return Levels(rules_out=ruled_out([kind]), survives=kept)


def _txn(told: Mapping[str, Any], timeline: Timeline) -> Txn:
    rows = timeline.rows(integers([told["op"]]))
    micros = [_micro(*micro) for micro in told["value"]]
    return Txn(name=str(told["name"]), op=rows[0] if rows else None, micros=micros)


def _micro(f: str, key: Any, value: Any) -> str:
    name = key if isinstance(key, str) else value_text(key)
    if f in ("r", "read"):
        if isinstance(value, list) and len(value) > _LISTED_MAX:
            return f"read {name} → [..,{value_text(value[-_LISTED_MAX:])[1:]}"
        return f"read {name} → {value_text(value)}"
    return (
        f"append {value_text(value)} to {name}"
        if f == "append"
        else f"{name} := {value_text(value)}"
    )


def _edge(told: Mapping[str, Any], place: Mapping[int, int]) -> Edge:
    micros = told.get("micros")
    source, target = micros if isinstance(micros, list) else (None, None)
    return Edge(
        source=place[told["from"]],
        target=place[told["to"]],
        kind=str(told["kind"]),
        why=str(told["why"]),
        source_micro=source if isinstance(source, int) else None,
        target_micro=target if isinstance(target, int) else None,
    )

"""The longest linearizable prefixes of a finding, with what could have come at each place."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.control.report.anomaly import Candidate, Origin, Rejected, Step, Way
from labrys.control.report.data.operations import Operation, Timeline
from labrys.control.report.labels import value_text

STEPS_SHOWN_MAX: Final = 40
"""Steps of a linearizable prefix that are listed: the last ones."""


def ways(data: Mapping[str, Any], timeline: Timeline, drawn: Sequence[Operation]) -> list[Way]:
    """Return the ways that a finding tells of, its first one first; none if it tells of none."""
    if not isinstance(data.get("rejected"), list):
        return []
    others = data.get("others")
    told = [data, *(others if isinstance(others, list) else [])]
    found = [_way(one, timeline, drawn) for one in told if isinstance(one, dict)]
    return [way for way in found if way.steps or way.rejected]


def ways_cut(data: Mapping[str, Any]) -> str | None:
    """Say that there are more ways than the finding tells of; None if these are all."""
    more = data.get("more")
    if not isinstance(more, int):
        return None
    if data.get("at_least") is not True:
        return f"{more} more"
    return f"at least {more} more" if more else "there may be more"


def origin(data: Mapping[str, Any], timeline: Timeline) -> Origin | None:
    """Return the state that the window began with; None if the finding does not say."""
    told = data.get("origin")
    if not isinstance(told, dict) or "state" not in told:
        return None
    rows = timeline.rows(integers([told.get("op")]))
    op = rows[0] if rows else None
    return Origin(str(told["state"]), op, is_initial=told.get("initial") is True)


def integers(value: Any) -> list[int]:
    """Return the integers of a list of JSON values; of anything else nothing."""
    return [item for item in value if isinstance(item, int)] if isinstance(value, list) else []


def refused(data: Mapping[str, Any]) -> list[tuple[int, str]]:
    """Return the operations that a finding says cannot come next, with the reasons."""
    entries = data.get("rejected")
    return [
        (entry["op"], str(entry.get("reason", "")))
        for entry in (entries if isinstance(entries, list) else ())
        if isinstance(entry, dict) and isinstance(entry.get("op"), int)
    ]


def _way(data: Mapping[str, Any], timeline: Timeline, drawn: Sequence[Operation]) -> Way:
    prefix = timeline.rows(integers(data.get("prefix")))
    # The checker may itself have kept only the end of a long prefix.
    stated = data.get("prefix_length")
    length = max(len(prefix), stated if isinstance(stated, int) else 0)

    # Somewhere inside each operation there is a moment at which it took effect. Taking the
    # earliest one that does not run backwards gives a line that can be drawn through the prefix.
    moments: list[int] = []
    at = 0
    for row in prefix:
        at = max(at, drawn[row].call_us)
        moments.append(at)

    # The checker tells of the last places only: there is one more of them than steps.
    texts = data.get("states")
    states = list(map(str, texts)) if isinstance(texts, list) else []
    if len(states) > len(prefix) + 1:
        states = []
    listed = min(len(prefix), STEPS_SHOWN_MAX, len(states) - 1 if states else STEPS_SHOWN_MAX)
    states = states[-listed - 1 :]
    after: Sequence[str | None] = states[1:] or [None] * listed
    first = len(prefix) - listed
    steps = [
        Step(op=row, at=moment, state=state)
        for row, moment, state in zip(prefix[first:], moments[first:], after, strict=True)
    ]
    places = data.get("next")
    told = places if isinstance(places, list) else []
    candidates = [_candidates(place, timeline) for place in told if isinstance(place, list)]
    return Way(
        steps=steps,
        steps_cut=length - listed,
        begins=states[0] if states else None,
        state=states[-1] if states else value_text(data["state"]) if "state" in data else None,
        rejected=[
            Rejected(op=row, at=max(at, drawn[row].call_us), reason=reason)
            for index, reason in refused(data)
            for row in timeline.rows([index])
        ],
        next=candidates[-listed - 1 :] if len(candidates) > listed else [],
    )


def _candidates(told: Sequence[Any], timeline: Timeline) -> list[Candidate]:
    return [
        Candidate(op=row, leaves=_text(one.get("leaves")), reason=_text(one.get("reason")))
        for one in told
        if isinstance(one, dict)
        for row in timeline.rows(integers([one.get("op")]))
    ]


def _text(value: Any) -> str | None:
    return None if value is None else str(value)

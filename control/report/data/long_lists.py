"""Labels that show a long list around the place where it is wrong, instead of its beginning."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from labrys.checkers.verdict import Finding
from labrys.control.report.anomaly import Exhibit
from labrys.control.report.data.operations import Operation
from labrys.control.report.labels import value_text

_LIST_CHARS_MAX: Final = 26
"""With the name of a read, this fits a lane in the terminal."""


def with_excerpts(
    exhibits: Sequence[Exhibit], finding: Finding, drawn: Sequence[Operation]
) -> list[Exhibit]:
    """Give each read of a long list a label with the elements around the place that matters."""
    named = [drawn[each.op] for each in exhibits if each.op is not None]
    named.sort(key=lambda operation: operation.invoke.index not in finding.ops)
    written = [each.invoke.value for each in named if each.invoke.value is not None]

    def labelled(exhibit: Exhibit) -> Exhibit:
        if exhibit.op is None or not isinstance(values := drawn[exhibit.op].result, list):
            return exhibit
        operation = drawn[exhibit.op]
        if operation.invoke.f == "txn" or len(value_text(values)) <= _LIST_CHARS_MAX:
            return exhibit
        place = _place(values, finding.data.get("state"), written)
        shown = _both_copies(values, written) or excerpt(values, place)
        label = f"{operation.label.partition('→')[0]}→{shown}"
        return msgspec.structs.replace(exhibit, label=label)

    return [*map(labelled, exhibits)]


def excerpt(values: Sequence[Any], place: int) -> str:
    """Return the elements on both sides of the gap before `place`, as many as fit."""

    def text(begin: int, end: int) -> str:
        shown = ",".join(map(value_text, values[begin:end]))
        return f"[{'…' * (begin > 0)}{shown}{'…' * (end < len(values))}]"

    texts = [text(max(0, place - reach), place + reach) for reach in range(1, _LIST_CHARS_MAX)]
    return next((each for each in reversed(texts) if len(each) <= _LIST_CHARS_MAX), texts[0])


def _both_copies(values: Sequence[Any], written: Sequence[Any]) -> str | None:
    """Return the part of a list between two copies of the finding's element, if it has them."""
    places = [place for place, each in enumerate(values) if each in written[:1]]
    if len(places) < 2:
        return None
    first, second = places[:2]
    texts = [*map(value_text, values[first : second + 1])]
    if texts[2:] and len(f"[…{','.join(texts)}…]") > _LIST_CHARS_MAX:
        texts[1:-1] = ["…"]
    return f"[{'…' * (first > 0)}{','.join(texts)}{'…' * (second + 1 < len(values))}]"


def _place(values: Sequence[Any], expected: object, written: Sequence[Any]) -> int:
    """Return where a list differs from the expected one, or where a written element belongs."""
    if isinstance(expected, list):
        pairs = enumerate(zip(values, expected, strict=False))
        return next(
            (n for n, (one, other) in pairs if one != other), min(map(len, (values, expected)))
        )
    for element in written:
        if element in values:
            return values.index(element)
        with suppress(TypeError):
            return sum(each < element for each in values)
    return len(values)

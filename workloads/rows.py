"""Checks the form of responses that consist of rows, before a workload records them.

A response of another form is a wrong answer of the database. The operation ends with the error
WRONG_ANSWER, and the `Answers` checker makes the run invalid.
"""

from collections.abc import Callable, Iterable, Mapping
from decimal import Decimal
from typing import Any

from labrys.checkers.run.answers import WRONG_ANSWER
from labrys.workloads.client import IndefiniteError


def rows_of(answer: Any, fits: Callable[[list[Any]], bool], rule: str) -> list[list[Any]]:
    """Return a response as a list of lists. Raises IndefiniteError unless every row `fits`.

    Drivers may return tuples or row objects for lists, and Decimal for numbers.
    """
    if not _is_sequence(answer):
        raise wrong_answer(rule, answer)
    rows = []
    for row in answer:
        if not _is_sequence(row) or not fits(cells := [_plain(cell) for cell in row]):
            raise wrong_answer(rule, row)
        rows.append(cells)
    return rows


def wrong_answer(rule: str, found: Any) -> IndefiniteError:
    """Return the error for a response that breaks `rule`."""
    return IndefiniteError(WRONG_ANSWER, f"{rule}, but the client got {found!r:.200}")


def _is_sequence(value: Any) -> bool:
    return isinstance(value, Iterable) and not isinstance(value, str | bytes | Mapping)


def _plain(cell: Any) -> Any:
    if not isinstance(cell, Decimal):
        return cell
    return int(cell) if cell.is_finite() and cell == int(cell) else float(cell)

"""Recognizes an `assert` that only checks whether a request got through.

`assert response.status == 200` after a 503 says nothing about the data. Many clients are written
that way, and mean that the outcome of the operation is unknown.
"""

import ast
import linecache
import re
from collections.abc import Collection, Iterator
from enum import StrEnum
from types import FrameType
from typing import Any, Final

from labrys.control.systems.clients.assertions import assert_at, kept_values

_STATUS: Final = re.compile(r"status|code", re.IGNORECASE)
_TRY_LATER: Final = frozenset({408, 429, 502, 503, 504})
_RECEIVING: Final = frozenset({"recv", "readline"})


class RequestFailure(StrEnum):
    """Why a request did not get through."""

    UNAVAILABLE = "unavailable"
    """The server asked the client to try again later, which a correct one may do at any time."""
    BROKEN = "broken"
    """The server reported an internal error or closed the connection. A fault can explain that."""


def request_failure(frame: FrameType, line: int) -> RequestFailure | None:
    """Return how the request failed, if the assertion on this line is about nothing else."""
    if (node := assert_at(frame.f_code.co_filename, line)) is None:
        return None
    status = _status_instead_of_success(node, frame)
    if isinstance(status, int) and status in _TRY_LATER:
        return RequestFailure.UNAVAILABLE
    is_server_error = isinstance(status, int) and 500 <= status < 600
    return RequestFailure.BROKEN if is_server_error or _got_nothing(node, frame) else None


def _status_instead_of_success(node: ast.Assert, frame: FrameType) -> object:
    """Return the HTTP status of a response, if the assertion demands a successful one."""
    match node.test:
        case ast.Attribute(value=response, attr="ok" | "is_success"):
            found = _value(response, frame)
            return getattr(found, "status_code", None) or getattr(found, "status", None)
        case ast.Compare(left=left, ops=ops, comparators=others):
            if any(isinstance(op, ast.NotEq | ast.NotIn | ast.IsNot) for op in ops):
                return None
            kept = kept_values(node, frame)
            sides = [left, *others]
            values = [kept[n] if n in kept else _value(side, frame) for n, side in enumerate(sides)]
            for number, side in enumerate(sides):
                rest = values[:number] + values[number + 1 :]
                if _STATUS.search(ast.unparse(side)) and any(map(_means_success, rest)):
                    return values[number]
    return None


def _means_success(expected: object) -> bool:
    """Whether it is or contains a status from 200 to 400. `< 500` is a promise of its own."""
    statuses = expected if isinstance(expected, Collection) else [expected]
    return any(isinstance(status, int) and 200 <= status <= 400 for status in statuses)


def _value(node: ast.expr, frame: FrameType) -> Any:
    """Return the value of an expression without a call, or None."""
    if any(isinstance(each, ast.Call | ast.Await | ast.NamedExpr) for each in ast.walk(node)):
        return None
    try:
        return eval(ast.unparse(node), {**frame.f_globals, **frame.f_locals})
    except Exception:  # a property of the user's may raise anything
        return None


def _got_nothing(node: ast.Assert, frame: FrameType) -> bool:
    """Whether the assertion uses the empty result of reading from a closed connection."""
    used = {each.id for each in ast.walk(node.test) if isinstance(each, ast.Name)}
    values = {name: frame.f_locals.get(name) for name in used}
    empty = {name for name, value in values.items() if isinstance(value, bytes | str) and not value}
    return bool(empty) and not empty.isdisjoint(_received(frame, node.lineno))


def _received(frame: FrameType, before_line: int) -> Iterator[str]:
    """Yield the variables of a function that are assigned from `recv` or `readline`."""
    code = frame.f_code
    for node in ast.walk(ast.parse("".join(linecache.getlines(code.co_filename)))):
        match node:
            case ast.Assign(targets=[ast.Name(id=name)]):
                attributes = {getattr(each, "attr", None) for each in ast.walk(node.value)}
                if code.co_firstlineno <= node.lineno < before_line and attributes & _RECEIVING:
                    yield name

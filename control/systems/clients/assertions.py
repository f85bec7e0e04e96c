"""Shows the values that made an `assert` in a user's file fail.

`assert self.balance(key) >= 0` has no variable that could be shown. So the file is compiled with
both sides of each such comparison kept in hidden variables, which changes nothing else. The results
of the methods that an assertion calls are kept too, for `answers`.
"""

import ast
import linecache
from collections.abc import Iterator
from functools import lru_cache
from types import FrameType
from typing import Final, cast

from labrys.checkers.promises.promise import shown

_VARIABLES_MAX: Final = 4
_SOURCE_CHARS_MAX: Final = 24
_OWN_SCOPES: Final = (ast.Lambda, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)


def keeping_values(tree: ast.Module) -> ast.Module:
    """Change the assertions in the functions of a module, and return it."""
    functions = (n for n in ast.walk(tree) if isinstance(n, ast.FunctionDef | ast.AsyncFunctionDef))
    for node in {node for function in functions for node in ast.walk(function)}:
        if not isinstance(node, ast.Assert):
            continue
        node.test = cast(ast.expr, _KeepingResults().visit(node.test))
        if isinstance(test := node.test, ast.Compare):
            sides = [_kept(side, node, n) for n, side in enumerate([test.left, *test.comparators])]
            test.left, test.comparators = sides[0], sides[1:]
    return tree


def words_of(error: BaseException, frame: FrameType, line: int) -> str:
    """Return the message of a failed assertion, or else its source, with the values."""
    message, node = message_of(error).strip(), assert_at(frame.f_code.co_filename, line)
    if node is None:
        return message or linecache.getline(frame.f_code.co_filename, line).strip() or "no message"
    first, newline, rest = (message or f"assert {ast.unparse(node.test)}").partition("\n")
    values = dict(_values(node, frame))
    if values and not (message and any(text in first for text in values.values())):
        first += ", where " + " and ".join(f"{source} is {it}" for source, it in values.items())
    if message and not isinstance(node.msg, ast.Constant):
        # The message varies with the values, so the failure is named after this line.
        first += f"\nassert {ast.unparse(node.test)}"
    return f"{first}{newline}{rest}"


def message_of(error: BaseException) -> str:
    """Return the message of an error, or an empty string if its `__str__` is broken."""
    try:
        return str(error)
    except Exception:  # a broken message must not hide the finding
        return ""


def kept_values(node: ast.Assert, frame: FrameType) -> dict[int, object]:
    """Return the values of the sides of a comparison by position, as far as they were kept."""
    count = 1 + len(node.test.comparators) if isinstance(node.test, ast.Compare) else 0
    known = dict(frame.f_locals)  # a proxy since Python 3.13
    return {n: known[_hidden(node, n)] for n in range(count) if _hidden(node, n) in known}


def result_name(call: ast.Call) -> str:
    """Return the hidden variable with the result of a method that an assertion calls."""
    return f"@{call.lineno}:{call.end_lineno}:{call.end_col_offset}"


class _KeepingResults(ast.NodeTransformer):
    def visit(self, node: ast.AST) -> ast.AST:
        if isinstance(node, _OWN_SCOPES):
            return node
        node = self.generic_visit(node)
        if not (isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute)):
            return node
        target = ast.copy_location(ast.Name(result_name(node), ast.Store()), node)
        return ast.copy_location(ast.NamedExpr(target, node), node)


def _values(node: ast.Assert, frame: FrameType) -> Iterator[tuple[str, str]]:
    """Yield the source and the value of each part of an assertion that is not a constant."""
    known, test = dict(frame.f_locals), node.test  # a proxy since Python 3.13
    sides = [test.left, *test.comparators] if isinstance(test, ast.Compare) else []
    for number, kept in kept_values(node, frame).items():
        if (source := ast.unparse(sides[number])) != (value := _shown(kept)):
            yield source if len(source) <= _SOURCE_CHARS_MAX else _side(number, len(sides)), value
    names = [each.id for each in ast.walk(test) if isinstance(each, ast.Name)]
    variables = [name for name in dict.fromkeys(names) if name in known.keys() - {"self", "key"}]
    for name in variables[:_VARIABLES_MAX]:
        yield name, _shown(known[name])


def _side(number: int, count: int) -> str:
    return {0: "the left side", count - 1: "the right side"}.get(number, "the middle")


def _shown(value: object) -> str:
    try:
        return shown(value)
    except Exception:  # a broken __repr__ must not hide the finding
        return f"<{type(value).__name__}>"


@lru_cache(maxsize=100)
def assert_at(file: str, line: int) -> ast.Assert | None:
    """Return the assertion that includes this line of a file."""
    try:
        tree = ast.parse("".join(linecache.getlines(file)))
    except SyntaxError:  # the file has been changed since it was loaded
        return None
    found = (node for node in ast.walk(tree) if isinstance(node, ast.Assert))
    return next((n for n in found if n.lineno <= line <= (n.end_lineno or n.lineno)), None)


def _hidden(node: ast.Assert, number: int) -> str:
    return f"@{node.lineno}.{number}"


def _kept(side: ast.expr, node: ast.Assert, number: int) -> ast.expr:
    target = ast.copy_location(ast.Name(_hidden(node, number), ast.Store()), side)
    return ast.copy_location(ast.NamedExpr(target, side), side)

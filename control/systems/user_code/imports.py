"""Finds what Python source imports, without running it."""

import ast
from collections.abc import Iterable, Iterator
from functools import lru_cache


@lru_cache(maxsize=1024)
def imports_in(source: bytes, *, only_at_load: bool = False) -> tuple[tuple[int, str], ...]:
    """Return the imported names, each with the number of dots before it.

    `from a import b` gives `a.b`, since `b` may be a module. `only_at_load`: only the statements
    at the top level, and those in a `try` there.
    """
    tree = parsed(source)
    found: list[tuple[int, str]] = []
    for node in _at_load(tree.body) if only_at_load else ast.walk(tree):
        if isinstance(node, ast.Import):
            found += [(0, alias.name) for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            package = f"{node.module}." if node.module else ""
            found += [(node.level, package + alias.name) for alias in node.names]
    return tuple(found)


def parsed(source: bytes) -> ast.Module:
    """Return the syntax tree; an empty one for an error, which whoever runs it will report."""
    try:
        return ast.parse(source)
    except (SyntaxError, ValueError):
        return ast.Module([], [])


def _at_load(body: Iterable[ast.stmt]) -> Iterator[ast.stmt]:
    for statement in body:
        yield from _at_load(statement.body) if isinstance(statement, ast.Try) else [statement]

"""Finds the credentials that are written in Python code."""

import ast
import re
import warnings
from collections.abc import Iterator
from functools import lru_cache
from itertools import pairwise
from typing import Final

from labrys.control.base.secrets import masking
from labrys.control.base.secrets.credentials import (
    PARAMETER,
    TOKEN,
    URL_PASSWORD,
    credentials_in,
    is_distinctive,
    is_doubtful_name,
    is_secret_name,
    is_wordlike,
    random_parts,
)

UNSURE: Final = "in-source"
"""The name of a value without one, which may be test data that only looks like a credential."""
_GENERATED: Final = "credential"
_TEMPLATE: Final = re.compile(r"^[$<*]|\{\w*\}|%\(?\w*\)?s$|\[masked:")
_OF_VARIABLE: Final = re.compile(r"[A-Z][A-Z\d]*(_[A-Z\d]+)+")
_IN_COMMENT: Final = re.compile(r"#.*")


@lru_cache(maxsize=256)
def credentials_of(source: bytes, *, is_private: bool = False) -> tuple[tuple[str, str], ...]:
    """Return the name and value of each credential in a Python file.

    In a file that `is_private`, any value that looks generated is one.
    """
    text = source.decode(errors="replace")
    found = [pair for name, its in _strings(source) for pair in _in_string(name, its, is_private)]
    for comment in _IN_COMMENT.findall(text):
        passwords = (password for _, password in URL_PASSWORD.findall(comment))
        found += [(UNSURE, each) for each in (*TOKEN.findall(comment), *passwords)]
    # A name says more than a context, and the first label of a value stays.
    found.sort(key=lambda pair: pair[0] in (UNSURE, _GENERATED))
    return tuple(
        pair for pair in found if is_distinctive(pair[1]) and not _TEMPLATE.search(pair[1])
    )


def _in_string(name: str, text: str, is_private: bool) -> Iterator[tuple[str, str]]:
    values = [*credentials_in(name, text)]
    if "-----BEGIN" in text:
        (finder := masking.Masker()).value(text)
        values += finder.guessed()
    stated = {password for _, password in URL_PASSWORD.findall(text) if not is_wordlike(password)}
    for key, value in ((name, text.strip()), *PARAMETER.findall(text)):
        # A value such as `access_token` names a credential instead of being one.
        is_name = is_secret_name(value) and not any(map(str.isdigit, value))
        if not is_doubtful_name(key) and not is_name:
            stated.add(value)
    for value in (*values, *(random_parts(text) if is_private else ())):
        is_generated = random_parts(value) and not _OF_VARIABLE.fullmatch(value)
        if is_generated or value in stated:
            yield name or (_GENERATED if is_generated else UNSURE), value


def _strings(source: bytes) -> Iterator[tuple[str, str]]:
    """Yield each string, and again with each name that it is given."""
    try:
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(source)
    except (SyntaxError, ValueError, RecursionError):  # It may be for another version of Python.
        yield from re.findall(r"""(\w*)["']?\s*[=:]?\s*["'](.+?)["']""", source.decode("latin-1"))
        return
    for node in ast.walk(tree):
        for name, value in (*_named(node), (None, node)):
            if text := _text(value):
                yield _name(name), text


def _named(node: ast.AST) -> Iterator[tuple[ast.AST | str | None, ast.AST | None]]:
    match node:
        case ast.Assign():
            yield from ((target, _default(node.value)) for target in node.targets)
        case ast.AnnAssign():
            yield node.target, node.value and _default(node.value)
        case ast.keyword(arg="auth", value=ast.Tuple(elts=[_, password])):
            yield "password", password
        case ast.keyword():
            yield node.arg, node.value
        case ast.Dict():
            yield from zip(node.keys, node.values, strict=True)
        case ast.arguments():
            yield from zip(reversed(node.args), reversed(node.defaults), strict=False)
            yield from zip(node.kwonlyargs, node.kw_defaults, strict=True)
        case ast.List() | ast.Tuple():
            yield from (pair for pair in pairwise(node.elts) if _text(pair[0]).startswith("--"))
        case ast.Call(args=[name, default]) if _OF_VARIABLE.fullmatch(_text(name)):
            yield name, default


def _default(value: ast.AST) -> ast.AST:
    """Return the last resort of an expression such as `os.getenv("NAME") or "..."`."""
    return value.values[-1] if isinstance(value, ast.BoolOp) else value


def _name(node: ast.AST | str | None) -> str:
    match node:
        case str(name) | ast.Name(id=name) | ast.Attribute(attr=name) | ast.arg(arg=name):
            return name
        case ast.Subscript():
            return _text(node.slice)
    return _text(node).lstrip("-")


def _text(node: ast.AST | None) -> str:
    value = node.value if isinstance(node, ast.Constant) else None
    if isinstance(value, bytes):
        return value.decode(errors="surrogateescape")
    return value if isinstance(value, str) else ""

"""Finds out what the service answered during a call of a client's method, whatever library it uses.

An answer is a value that a driver hands to the user's code. The profiler shows the results of
drivers that are written in Python. It does not show the result of a function in C, such as `recv`
or `fetchone`, so that is read from the statement that called the function. What the client only
remembers or computes by itself is not an answer.
"""

import ast
import linecache
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from functools import lru_cache
from types import FrameType
from typing import Any, Final

from labrys.checkers.promises.promise import NOT_YET
from labrys.checkers.promises.results import as_json
from labrys.control.systems.clients.assertions import result_name
from labrys.control.systems.clients.raised import is_unserved, is_users_code
from labrys.workloads.client import DefiniteError

_STANDARD_DRIVERS: Final = frozenset(
    {"asyncio", "dbm", "ftplib", "http", "imaplib", "io", "os", "pathlib", "posix", "shelve"}
    | {"socket", "sqlite3", "ssl", "subprocess", "urllib", "xmlrpc"}
)
"""The packages of the standard library that can reach a service. Any other library counts too."""
_RESPONSE_FIELDS: Final = ("status", "status_code", "returncode", "content", "stdout")
_ANSWERS_MAX: Final = 1_000


def answers_during(call: Callable[[], object]) -> list[Any]:
    """Return the answers that a call received, as JSON. No other client may run meanwhile.

    Raises the error of the call only if the service did not answer.
    """
    listener, before = _Listener(), sys.getprofile()
    sys.setprofile(listener.see)
    try:
        # A client's own checks and look-ups may fail for an object that it has never heard of.
        with suppress(AssertionError, LookupError, TypeError, AttributeError, ValueError):
            call()
    except DefiniteError as error:
        if is_unserved(error):
            raise
        listener.answers += [] if error.code == NOT_YET else [{"refused": error.code}]
    finally:
        sys.setprofile(before)
    return [*map(_as_answer, listener.answers[:_ANSWERS_MAX])]


class _Listener:
    def __init__(self) -> None:
        self.answers: list[Any] = []
        self._in_c: dict[FrameType, dict[int, set[str]]] = {}
        """By frame and line: the names of the drivers' functions in C that were called there."""
        self._is_users: dict[str, bool] = {}

    def see(self, frame: FrameType, event: str, value: Any) -> None:
        if event == "c_call" and self._belongs_to_user(frame):
            module = value.__module__ or type(value.__self__).__module__
            if _is_driver(module):
                lines = self._in_c.setdefault(frame, {})
                lines.setdefault(frame.f_lineno, set()).add(value.__name__)
        elif event == "return" and self._belongs_to_user(frame):
            for line, names in self._in_c.pop(frame, {}).items():
                self.answers += _results_on_line(frame, line, names, value)
        elif event == "return" and frame.f_back and self._belongs_to_user(frame.f_back):
            is_suspended = hasattr(value, "_asyncio_future_blocking")
            if _is_driver(str(frame.f_globals.get("__name__"))) and not is_suspended:
                self.answers.append(value)

    def _belongs_to_user(self, frame: FrameType) -> bool:
        file = frame.f_code.co_filename
        if file not in self._is_users:
            self._is_users[file] = is_users_code(frame)
        return self._is_users[file]


def _is_driver(module: str) -> bool:
    package = module.partition(".")[0]
    return package not in sys.stdlib_module_names or package.lstrip("_") in _STANDARD_DRIVERS


def _results_on_line(
    frame: FrameType, line: int, names: Collection[str], returned: Any
) -> Iterator[Any]:
    """Yield the values that the statement on a line took from the functions with these names."""
    known = dict(frame.f_locals)  # a proxy since Python 3.13
    match _statement_at(frame.f_code.co_filename, line):
        case ast.Return():
            yield returned
        case ast.Assert(test=test):
            for each in ast.walk(test):
                if isinstance(each, ast.Call) and getattr(each.func, "attr", None) in names:
                    yield known.get(result_name(each))
        case ast.stmt() as statement:
            heads = (each for each in ast.iter_child_nodes(statement) if not _is_block(each))
            for each in (node for head in heads for node in ast.walk(head)):
                if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store):
                    yield known.get(each.id)


def _is_block(node: ast.AST) -> bool:
    return isinstance(node, ast.stmt | ast.ExceptHandler | ast.match_case)


@lru_cache(maxsize=100)
def _statement_at(file: str, line: int) -> ast.stmt | None:
    """Return the innermost statement that includes this line of a file."""
    try:
        tree = ast.parse("".join(linecache.getlines(file)))
    except SyntaxError:  # the file has been changed since it was loaded
        return None
    statements = (node for node in ast.walk(tree) if isinstance(node, ast.stmt))
    around = [each for each in statements if each.lineno <= line <= (each.end_lineno or line)]
    return around[-1] if around else None


def _as_answer(value: Any) -> Any:
    """Return a value as JSON. Of an object, only the fields of a response or a row are kept."""
    with suppress(TypeError, RecursionError):
        return as_json(value)
    found: dict[str, Any] = {"type": type(value).__name__}
    for name in _RESPONSE_FIELDS:
        with suppress(Exception):  # a property of a library may raise anything
            found[name] = as_json(getattr(value, name))
    if hasattr(value, "keys") and hasattr(value, "__getitem__"):
        with suppress(Exception):  # as above
            found["fields"] = as_json(dict(value))
    return found

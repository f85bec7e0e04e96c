"""Finds the mistakes in a marked client and its model that show without calling them."""

import ast
import inspect
import linecache
import os
import textwrap
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from labrys.checkers.models.model import Model
from labrys.checkers.promises.objects import name_in_model, place_in_model
from labrys.checkers.promises.promise import (
    CHECKS,
    KEY,
    READS,
    WRITES,
    Kind,
    PromiseError,
    file_and_line,
    place_of,
)
from labrys.workloads.generator import MARKS
from labrys.workloads.promises.marks import Mark, did_you_mean, is_optional, marks_of

_UNPREDICTABLE: Final = {
    "time": "return ANY in place of a timestamp",
    "random": "use choose() for what the server decides",
    "secrets": "use new_id() for what the server generates",
    "uuid": "use new_id() for what the server generates",
}


def check_client(client: type, marks: Mapping[str, Mark], *, has_model: bool) -> None:
    """Raise PromiseError if the marked methods do not make a workload that can fail."""
    if not marks:
        raise PromiseError(f"{client.__name__} has no method with a decorator such as @operation")
    where = next(iter(marks.values())).method.where
    kinds = {mark.method.kind for mark in marks.values()}
    if not __debug__:
        raise PromiseError(
            "Python runs with -O, which removes every assert; run it without -O", where
        )
    for mark in marks.values():
        for problem, line in _mistakes(client, mark, marks):
            raise PromiseError(f"{mark.method.name}: {problem}", line or mark.method.where)
    if all(mark.method.sources for mark in marks.values() if mark.method.kind in WRITES):
        problem = "needs an @operation or a @creates that can be called first, to change the data"
    elif kinds.isdisjoint(READS):
        problem = "needs an @invariant, an @eventually or a @query, to check the data after a fault"
    elif not has_model and not any(_may_assert(mark.function) for mark in marks.values()):
        problem = (
            "checks nothing: add an `assert`, for example in an @invariant, or a model with "
            f"Workload.of({client.__name__}, model=...)"
        )
    else:
        return
    raise PromiseError(f"{client.__name__} {problem}", where)


def check_model(model: Any, marks: Mapping[str, Mark]) -> None:
    """Raise PromiseError unless the class has a fitting method for each operation and query."""
    if not isinstance(model, type) or issubclass(model, Model):
        raise PromiseError("model: give a plain class, not an instance or a subclass of Model")
    for mark in marks_of(model).values():
        problem = (
            "decorators such as @operation belong on the client; in the model, use an ordinary "
            "method with `assert`"
        )
        raise PromiseError(f"{model.__name__}.{mark.method.name}: {problem}", mark.method.where)
    for base in model.__mro__[:-1]:
        for name, value in vars(base).items():
            is_constant = name.startswith("__") or name.isupper()
            if not is_constant and isinstance(value, list | dict | set | deque):
                raise PromiseError(
                    f"{model.__name__}.{name} would be shared by all objects: set it in __init__, "
                    "or write its name in capitals if it is a constant",
                    place_in_model(model),
                )
    modelled = [mark for mark in marks.values() if mark.method.kind not in CHECKS]
    if not any(mark.method.kind is Kind.CREATES for mark in modelled):
        _check_parameters(model, "__init__", ())
    for mark in modelled:
        if mark.method.kind is not Kind.QUERY or not _is_attribute(model, mark.method.name):
            _check_parameters(model, name_in_model(mark.method), mark.method.parameters)
    keyed = [mark for mark in modelled if mark.method.has_key or mark.method.kind is Kind.CREATES]
    for mark in modelled if keyed else ():
        if mark not in keyed:
            raise PromiseError(
                f"{mark.method.name} has no parameter `key`, but a model describes one object, so "
                "each operation and query has to name its object",
                mark.method.where,
            )
    for _, function in inspect.getmembers(model, inspect.isfunction):
        for name in function.__code__.co_names:
            used = function.__globals__.get(name)
            module = used.__name__ if inspect.ismodule(used) else getattr(used, "__module__", None)
            if module in _UNPREDICTABLE:
                raise PromiseError(
                    f"{function.__qualname__} uses `{name}`, but a model must be deterministic; "
                    f"{_UNPREDICTABLE[module]}",
                    place_of(function),
                )


def check_all_are_marked(client: type, model: type, marks: Mapping[str, Mark]) -> None:
    """Raise PromiseError for a method that the client and the model have, and nothing calls."""
    for name, _ in inspect.getmembers(model, inspect.isfunction):
        function = getattr(client, name, None)
        if name.startswith("_") or name in marks or not inspect.isfunction(function):
            continue
        is_own = not function.__module__.startswith("labrys.") and name not in ("open", "close")
        if is_own and not (_is_used(model, name) or _is_used(client, name)):
            raise PromiseError(
                f"{client.__name__}.{name} is in the model too, but has no decorator, so it would "
                "never be called; add @operation or @query",
                place_of(function),
            )


def returns_a_value(function: Callable[..., Any]) -> bool:
    """Whether a function has a `return` with a value, or its source is not known."""
    body = _body(function)
    return body is None or any(isinstance(node, ast.Return) and node.value for node in body)


def _mistakes(
    client: type, mark: Mark, marks: Mapping[str, Mark]
) -> Iterator[tuple[str, str | None]]:
    """Yield what is wrong with one method, and the line if it is not that of the mark."""
    method = mark.method
    if method.name in MARKS or method.name.startswith("_"):
        yield "labrys reserves this name; rename the method", None
    if method.name == "call" and any(base.__name__ == "JsonClient" for base in client.__mro__):
        yield "this method overrides JsonClient.call, which sends the requests; rename it", None
    if isinstance(
        inspect.getattr_static(client, method.name), staticmethod | classmethod | property
    ):
        yield "has to be an ordinary method", None
    if method.returns_id and not returns_a_value(getattr(client, method.name)):
        yield "return the id of the new object, or add the parameter `key` to choose the id", None
    for name, taken in mark.results().items():
        source = marks.get(taken._method)
        if source is None:
            meant = did_you_mean(taken._method, marks)
            yield f"{name}: `{taken._method}` is not a marked method{meant}", None
        elif source is mark or method.kind is Kind.CREATES:
            yield (
                f"{name}: this method would be called before its result_of() value exists for its "
                "object",
                None,
            )
        elif not returns_a_value(getattr(client, taken._method)):
            yield f"{name}: `{taken._method}` returns nothing", None
        elif (source.method.has_key or source.method.kind is Kind.CREATES) != method.has_key:
            yield (
                (
                    f"{name}: this method and its result_of() source must both take `key` or both "
                    "omit it"
                ),
                None,
            )
    for node in _body(mark.function) or ():
        line = file_and_line(mark.function.__code__.co_filename, getattr(node, "lineno", 0))
        value = node.test if isinstance(node, ast.Assert) else getattr(node, "value", None)
        is_lost = isinstance(node, ast.Expr) or (
            isinstance(node, ast.Return) and method.kind in CHECKS
        )
        if is_lost and isinstance(value, ast.Compare):
            yield "nothing checks this comparison; write `assert` before it", line
        if isinstance(node, ast.Assert) and isinstance(value, ast.Tuple):
            yield "a tuple is always true; write `assert condition, message`", line
        if isinstance(node, ast.Assert | ast.Expr) and _calls_async(client, value):
            yield "this call needs `await`", line


def _calls_async(client: type, node: ast.AST | None) -> bool:
    match node:
        case ast.Call(func=ast.Attribute(value=ast.Name(id="self"), attr=name)):
            return inspect.iscoroutinefunction(getattr(client, name, None))
        case ast.Compare(left=left, comparators=others):
            return any(_calls_async(client, each) for each in (left, *others))
    return False


def _is_attribute(model: type, name: str) -> bool:
    """Whether the objects of a model have a property or a plain attribute of this name."""
    if inspect.isfunction(getattr(model, name, None)):
        return False
    return hasattr(model, name) or _is_used(model, name)


def _is_used(owner: type, name: str) -> bool:
    """Whether a method of a class refers to an attribute of this name."""
    functions = inspect.getmembers(owner, inspect.isfunction)
    return any(name in inspect.unwrap(function).__code__.co_names for _, function in functions)


def _check_parameters(model: type, name: str, given: tuple[str, ...]) -> None:
    function = getattr(model, name, None)
    if name == "__init__" and not inspect.isfunction(function):  # from object, list, dict, ...
        return
    if not inspect.isfunction(function):
        meant = did_you_mean(name, {*vars(model)} - {name})
        raise PromiseError(f"{model.__name__} has no method `{name}`{meant}", place_in_model(model))
    where = place_in_model(model, name)
    if inspect.iscoroutinefunction(function):
        raise PromiseError(f"{model.__name__}.{name} must not be async: a model does no I/O", where)
    for each in list(inspect.signature(function).parameters.values())[1:]:
        if each.name in given or is_optional(each):
            continue
        why = f"the client's method has only {', '.join(given)}"
        if each.name == KEY:
            why = "a model describes one object, so its methods take no key"
        elif not given:
            why = (
                "no @creates method has that parameter"
                if name == "__init__"
                else "the client's method has no parameters"
            )
        raise PromiseError(f"{model.__name__}.{name} takes `{each.name}`, but {why}", where)


def _body(function: Callable[..., Any]) -> list[ast.AST] | None:
    """Return all nodes of a function with their true lines; None if its source is not known."""
    try:
        lines, first = inspect.getsourcelines(function)
        tree = ast.parse(textwrap.dedent("".join(lines)))
    except (OSError, TypeError, SyntaxError):
        return None
    return [*ast.walk(ast.increment_lineno(tree, first - 1))]


def _may_assert(function: Callable[..., Any]) -> bool:
    """Whether the file of a function, or one that it imports from its folder, asserts anything."""
    own = function.__code__.co_filename
    modules = (inspect.getmodule(each) for each in function.__globals__.values())
    files = {own, *(str(getattr(module, "__file__", "")) for module in modules)}
    beside = (file for file in files if os.path.dirname(file) == os.path.dirname(own))
    trees = (
        ast.parse("".join(linecache.getlines(file))) for file in beside if file.endswith(".py")
    )
    return _body(function) is None or any(_asserts(node) for t in trees for node in ast.walk(t))


def _asserts(node: ast.AST) -> bool:
    name = getattr(node, "id", None) or getattr(node, "attr", "")
    return isinstance(node, ast.Assert) or str(name).lower().startswith("assert")

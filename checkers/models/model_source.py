"""Finds the mistakes in the definition of a user's `Model`, and the lines where they are."""

import os
import sys
from collections.abc import Collection, Iterator, Mapping

from labrys.checkers.models.model import Model


def is_own(model: Model, method: str) -> bool:
    """Whether a method of the model was written by a user."""
    module = getattr(getattr(model, method), "__module__", None)
    return not str(module).startswith("labrys.")


def mistakes(model: Model) -> Iterator[tuple[str, str]]:
    """Yield each member that keeps the model from judging any history, and what to change."""
    if type(model).step is Model.step:
        yield "step", "has no method step(self, state, action), which returns the next state"
    if not (is_own(model, "step") or is_own(model, "action")):
        return
    try:
        hash(model.initial)
    except TypeError:
        yield (
            "initial",
            f"the state {model.initial!r:.100} is not hashable: use a tuple instead of a list, a "
            "frozenset instead of a set, and a frozenset of pairs instead of a dict",
        )
    functions = model.functions
    if not is_own(model, "action") and not (functions and isinstance(functions, Mapping)):
        yield "functions", '`functions` must map each operation to its name: {"read": "read", ...}'
    known = {*(functions.values() if isinstance(functions, Mapping) else functions)}
    for member in ("pure", "observers", "blind"):
        names = getattr(model, member)
        if not isinstance(names, Collection):
            yield member, f'`{member}` must be a set of names, such as frozenset({{"read"}})'
        elif typo := _typo([names] if isinstance(names, str) else names, known):
            yield member, f"`{member}` {typo}"
    if not model.observers and type(model).observes is Model.observes:
        yield (
            "observers",
            "`observers` is empty, so no history could be valid: list the operations whose "
            'results reveal the state, such as frozenset({"read"})',
        )


def _typo(names: Collection[str], known: Collection[str]) -> str | None:
    """Describe a name that was meant to be a known one. Others may come from `action`."""
    import difflib

    for word in known:
        if len(word) > 1 and {*names} == {*word}:
            return f'holds the letters of {word!r}: write frozenset({{"{word}"}})'
    unused = [word for word in known if word not in names]
    for name in sorted(name for name in names if name not in known):
        if close := difflib.get_close_matches(name, unused, n=1, cutoff=0.8):
            return f"has {name!r}, which is not in `functions`; did you mean {close[0]!r}?"
    return None


def place_of(model: type, member: str) -> str:
    """Return FILE:LINE of a member of a user's class, or of the class if it lacks the member."""
    import ast
    import linecache

    own = [each for each in model.__mro__[:-1] if not each.__module__.startswith("labrys.")]
    owner = next((each for each in own if member in vars(each)), model)
    code = getattr(vars(owner).get(member), "__code__", None)
    if code is not None and vars(owner)[member] is not getattr(Model, member, None):
        return f"{short_path(code.co_filename)}:{code.co_firstlineno}"
    file = getattr(sys.modules.get(owner.__module__), "__file__", None) or owner.__module__
    for node in ast.walk(ast.parse("".join(linecache.getlines(file)))):
        if isinstance(node, ast.ClassDef) and node.name == owner.__name__:
            names = (each for each in ast.walk(node) if isinstance(each, ast.Name))
            line = next((each.lineno for each in names if each.id == member), node.lineno)
            return f"{short_path(file)}:{line}"
    return short_path(file)


def short_path(file: str) -> str:
    """Return the path relative to the current directory, if the file is inside it."""
    relative = os.path.relpath(file)
    return file if relative.startswith("..") else relative

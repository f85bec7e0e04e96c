"""Finds the members of the system that a user's fault uses, without running the fault.

Clients and libraries have methods such as `run` too, so a name alone says nothing. The system is
followed from `self.system` through variables, attributes, arguments and results. Like `own_code`,
this must not be relied on for safety.
"""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from types import ModuleType
from typing import Final

from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.user_code.imports import parsed
from labrys.control.systems.user_code.own_code import modules_of

PROGRAMS: Final = "other programs"
"""Among the members, this says that the code runs programs or sends signals without the system."""
_OF_PROGRAMS: Final = re.compile(
    r"(subprocess|docker|paramiko|psutil)\b|(os|posix)\.(kill|system|popen|(posix_)?spawn)"
)
_Function = ast.FunctionDef | ast.AsyncFunctionDef


@lru_cache(maxsize=64)
def members_used_by(fault: type, system: type) -> frozenset[str]:
    """Return the members of the system that the fault, or the user's code that it calls, uses."""
    modules = [*dict.fromkeys([*modules_of(fault), *modules_of(system)])]
    code, used = _Code(modules, system), set[str]()
    classes = {each.__name__ for each in fault.__mro__}
    waiting = [each for each in code.definitions if each.owner in classes]
    for scope in waiting:
        for node in scope.nodes:
            match node:
                case ast.Attribute(holder, name) | ast.Call(
                    ast.Name("getattr"), [holder, ast.Constant(str(name)), *_]
                ) if code.is_system(holder, scope):
                    used.add(name)
                case ast.Name() | ast.Attribute() if _OF_PROGRAMS.match(_origin(node, scope)):
                    used.add(PROGRAMS)
                case ast.Import([ast.alias(name), *_]) | ast.ImportFrom(str(name)):
                    used.update([PROGRAMS] if _OF_PROGRAMS.match(name) else ())
            waiting += [each for each in code.meant_by(node, scope) if each not in waiting]
    return frozenset(used)


def _origin(node: ast.expr, scope: "_Definition") -> str:
    """Return the full name of what a name or an attribute refers to, such as `os.kill`."""
    first, dot, rest = ast.unparse(node).partition(".")
    found = vars(scope.module).get(first)
    if isinstance(found, ModuleType):
        return f"{found.__name__}{dot}{rest}"
    return ".".join(str(getattr(found, part, "")) for part in ("__module__", "__name__"))


class _Definition:
    """A function, a method or a constant."""

    def __init__(self, name: str, tree: ast.AST, owner: str | None, module: ModuleType) -> None:
        self.name, self.owner, self.module = name, owner, module
        self.nodes = [*ast.walk(tree)]
        self.parameters: list[str] = []
        self.holders = {"system"}
        """The variables that hold the system."""
        if isinstance(tree, _Function | ast.Lambda):
            names = (each.arg for each in (*tree.args.posonlyargs, *tree.args.args))
            self.parameters = [name for name in names if not (owner and name in ("self", "cls"))]


class _Code:
    """The user's modules, and the places where they hold the system."""

    def __init__(self, modules: list[ModuleType], system: type) -> None:
        members = (member for module in modules for member in vars(module).values())
        self._classes = [system, *(each for each in members if isinstance(each, type))]
        self._systems = self._relatives(ProcessSystem.__name__)
        self._parts = {"env", *getattr(system, "classes", ())}
        """The attributes of a system that have the same helpers as the system itself."""
        self._holders = {"system"}
        """The attributes that hold the system, and the functions that return it."""
        self.definitions: list[_Definition] = []
        for module in modules:
            with suppress(OSError):
                tree = parsed(Path(module.__file__ or "").read_bytes())
                self.definitions += _definitions(tree, None, module)
        self._by_name = defaultdict[str, list[_Definition]](list)
        for each in self.definitions:
            self._by_name[each.name].append(each)
            if each.owner in self._systems:
                each.holders |= {"self", "super"}
        while new := [(names, name) for names, name in self._flows() if name not in names]:
            for names, name in new:
                names.add(name)

    def is_system(self, node: ast.AST | None, scope: _Definition) -> bool:
        """Whether an expression may be the system, one of its roles, or a collection of these."""
        match node:
            case ast.Name(name):
                return name in scope.holders
            case ast.Attribute(holder, name):
                is_part = name in self._parts and self.is_system(holder, scope)
                return is_part or name in self._holders
            case ast.Call(ast.Name("cast" | "getattr"), parts):
                return any(self.is_system(each, scope) for each in parts)
            case ast.Call(ast.Name(name)) if name in self._holders:
                return True
            case ast.Call(inner) | ast.Subscript(inner) | ast.NamedExpr(value=inner):
                return self.is_system(inner, scope)
            case ast.Tuple() | ast.List() | ast.Dict() | ast.BoolOp() | ast.IfExp():
                return any(self.is_system(each, scope) for each in ast.iter_child_nodes(node))
        return False

    def meant_by(self, node: ast.AST, scope: _Definition) -> list[_Definition]:
        """Return the definitions to which a name or an attribute may refer."""
        match node:
            case ast.Name(name):
                original = getattr(vars(scope.module).get(name), "__name__", name)
                found = (each for word in {name, original} for each in self._by_name[word])
                return [each for each in found if each.owner in (None, original)]
            case ast.Attribute(holder, name) if self.is_system(holder, scope):
                return [each for each in self._by_name[name] if each.owner in self._systems]
            case ast.Attribute(ast.Name("self") | ast.Call(ast.Name("super")), name):
                family = self._relatives(scope.owner, with_subclasses=False)
                return [each for each in self._by_name[name] if each.owner in family]
            case ast.Attribute(_, name):
                return [each for each in self._by_name[name] if each.owner not in self._systems]
        return []

    def _relatives(self, name: str | None, *, with_subclasses: bool = True) -> set[str | None]:
        """Return the names of a class, of its subclasses if wanted, and of all their bases."""
        lines = ([base.__name__ for base in each.__mro__] for each in self._classes)
        return {name}.union(*(it for it in lines if name in (it if with_subclasses else it[:1])))

    def _flows(self) -> Iterator[tuple[set[str], str]]:
        """Yield each name that receives the system, with the set of holders that it belongs in."""
        for scope in self.definitions:
            for node in scope.nodes:
                match node:
                    case ast.Return(value) if self.is_system(value, scope):
                        yield self._holders, scope.name
                    case ast.Call():
                        yield from self._passed(node, scope)
                    case (
                        ast.Assign([target, *_], value)
                        | ast.AnnAssign(target, value=value)
                        | ast.NamedExpr(target, value)
                        | ast.For(target, value)
                        | ast.comprehension(target, value)
                    ):
                        yield from self._assigned(target, value, scope)

    def _assigned(
        self, target: ast.AST, value: ast.AST | None, scope: _Definition
    ) -> Iterator[tuple[set[str], str]]:
        if isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple):
            for pair in zip(target.elts, value.elts, strict=False):
                yield from self._assigned(*pair, scope)
        elif isinstance(target, ast.Name) and self.is_system(value, scope):
            yield scope.holders, target.id
        elif isinstance(target, ast.Attribute) and self.is_system(value, scope):
            yield self._holders, target.attr

    def _passed(self, call: ast.Call, scope: _Definition) -> Iterator[tuple[set[str], str]]:
        given = [*call.args, *(each.value for each in call.keywords)]
        if not any(self.is_system(each, scope) for each in given):
            return
        for callee in self.meant_by(call.func, scope):
            named = [(each.arg or "", each.value) for each in call.keywords]
            for name, value in [*zip(callee.parameters, call.args, strict=False), *named]:
                if self.is_system(value, scope):
                    yield callee.holders, name
        # As in `partial(erase, self.system)`, where any parameter of `erase` may get it.
        for callback in (found for each in given for found in self.meant_by(each, scope)):
            yield from ((callback.holders, name) for name in callback.parameters)


def _definitions(tree: ast.AST, owner: str | None, module: ModuleType) -> Iterator[_Definition]:
    """Yield the definitions in a module or class. A constructor has the name of its class."""
    for node in ast.iter_child_nodes(tree):
        if isinstance(node, _Function):
            name = owner if owner and node.name == "__init__" else node.name
            yield _Definition(name, node, owner, module)
            yield from _definitions(node, None, module)
        elif isinstance(node, ast.Assign) and isinstance(tree, ast.Module | ast.ClassDef):
            yield _Definition(ast.unparse(node.targets[0]), node.value, owner, module)
        else:
            inside = node.name if isinstance(node, ast.ClassDef) else owner
            yield from _definitions(node, inside, module)

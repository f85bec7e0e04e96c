"""Lists what a release offers to programs. To add a release, run this with its Python:

    RELEASE/.venv/bin/python tests/released/listing.py tests/released/COMMIT

`names.txt` has a line for each module, and an indented one for each of its classes:

    labrys.module: CONSTANT function(by_place,/,needed,optional=,*more,by_name,**others)
      Class(argument): <labrys.other.Base attribute method(argument) !abstract_method()

A class also has the members of those after `<`. `commands.txt` has a line for each flag of a
command, with what it takes, and one for each argument.
"""

import ast
import functools
import importlib
import inspect
import os
import sys
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import Mock, patch

import click

RELEASES = sorted(path.parent for path in Path(__file__).parent.glob("*/names.txt"))
PACKAGES = ("labrys.checkers", "labrys.control", "labrys.node", "labrys.workloads")
SCRIPTS = ("__main__", "client_program")
"""Modules that run when they are imported."""
OPERATORS = {
    f"__{name}__"
    for name in ("call", "enter", "exit", "iter", "next", "len", "getitem", "contains", "bool")
}


def load(module):
    """Import a module, with stand-ins for the libraries that only nodes have."""
    with ExitStack() as stack:
        if module.endswith(".pysyncobj_service"):
            sys.modules["pysyncobj"] = Mock(SyncObj=object, replicated=lambda method: method)
            stack.callback(sys.modules.pop, "pysyncobj")
        if ".guest." in module:
            stack.enter_context(patch.dict(os.environ, LD_PRELOAD=""))
            stack.enter_context(patch("ctypes.PyDLL"))
            stack.enter_context(patch("ctypes.Structure", type("Shared", (), {"in_dll": Mock()})))
        return importlib.import_module(module)


def parameters(function, *, takes_self=False):
    """The parameters that a caller passes; None if Python does not know them."""
    try:
        found = list(inspect.signature(function).parameters.values())
    except ValueError:
        return None
    passes_on = inspect.isclass(function) and written(found) == "(*args,**kwargs)"
    if passes_on and is_ours(function.__base__):
        return parameters(function.__base__)
    return found[1:] if takes_self and found[0].kind != found[0].VAR_POSITIONAL else found


def method_parameters(cls, name):
    is_bound = isinstance(inspect.getattr_static(cls, name), staticmethod | classmethod)
    method = getattr(cls, name)
    return parameters(method, takes_self=not is_bound and not inspect.isclass(method))


def is_method(cls, name):
    found = inspect.getattr_static(cls, name, None)
    return inspect.isfunction(found) or isinstance(found, staticmethod | classmethod)


def instance_attributes(cls):
    """What a class and its bases declare, or assign to `self`."""
    return {
        name
        for base in filter(is_ours, cls.__mro__)
        for name in (*inspect.get_annotations(base), *assigned_to_self(base))
    }


@functools.cache
def assigned_to_self(cls):
    return [
        node.attr
        for statement in statements(cls.__module__)
        if isinstance(statement, ast.ClassDef) and statement.name == cls.__name__
        for node in ast.walk(statement)
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
        if getattr(node.value, "id", None) == "self"
    ]


@functools.lru_cache(maxsize=4)
def statements(module):
    return ast.parse(Path(sys.modules[module].__file__).read_text()).body


def is_ours(value):
    return str(getattr(value, "__module__", "")).startswith("labrys")


def modules():
    top = importlib.import_module("labrys").__file__
    folders = {name: Path(importlib.import_module(name).__file__).parent for name in PACKAGES}
    paths = [Path("labrys", path.name) for path in Path(top).parent.glob("*.py")] if top else []
    for name, folder in folders.items():
        paths += [name / path.relative_to(folder) for path in folder.rglob("*.py")]
    names = (".".join(path.with_suffix("").parts).removesuffix(".__init__") for path in paths)
    return sorted(name for name in names if "._" not in name.removesuffix(".__main__"))


def public_names(module):
    """What a module defines, or exports with `__all__` or `import name as name`."""
    names = set(vars(module).get("__all__", ()))
    for statement in statements(module.__name__):
        match statement:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                names.add(statement.name)
            case ast.ImportFrom():
                names |= {each.name for each in statement.names if each.name == each.asname}
            case ast.Assign(targets=[target, *_]) | ast.AnnAssign(target=target):
                names |= {each.id for each in ast.walk(target) if isinstance(each, ast.Name)}
    return sorted(name for name in names if name[0] != "_" and hasattr(module, name))


def written(found):
    if found is None:
        return ""
    bare = [
        each.replace(annotation=each.empty, default=each.empty if each.default is each.empty else 0)
        for each in found
    ]
    return str(inspect.Signature(bare)).replace("=0", "=").replace(" ", "")


def members(cls):
    """Each public member of a class as `names.txt` has it, by its name."""
    names = {name for base in filter(is_ours, cls.__mro__) for name in vars(base)}
    abstract = getattr(cls, "__abstractmethods__", ())
    return {
        name: "!" * (name in abstract)
        + name
        + (written(method_parameters(cls, name)) if name[0] != "_" and is_method(cls, name) else "")
        for name in sorted(names | instance_attributes(cls))
        if name[0] != "_" or name in OPERATORS or name in abstract
    }


def class_line(path, cls):
    def home(cls):
        return f"{cls.__module__}.{cls.__name__}"

    bases = cls.__bases__ if home(cls) == path else [cls]
    bases = [base for base in bases if is_ours(base) and "._" not in home(base)]
    inherited = {name: word for base in bases for name, word in members(base).items()}
    own = [word for name, word in members(cls).items() if inherited.get(name) != word]
    # How these are called is up to Python.
    is_special = getattr(cls, "_is_protocol", False) or hasattr(cls, "__members__")
    head = path.rpartition(".")[2] + ("" if is_special else written(parameters(cls)))
    return " ".join([f"  {head}:", *(f"<{home(base)}" for base in bases), *own])


def module_lines(name):
    if name.endswith(SCRIPTS):
        return [f"{name}:"]
    module, words, classes = load(name), [f"{name}:"], []
    for each in public_names(module):
        value = getattr(module, each)
        if is_ours(value) and inspect.isclass(value):
            classes.append(class_line(f"{name}.{each}", value))
        elif is_ours(value) and inspect.isfunction(inspect.unwrap(value)):
            words.append(each + written(parameters(value)))
        else:
            words.append(each)
    return [" ".join(words), *classes]


def command_lines():
    from labrys.control.cli import cli  # the path that every release has
    from labrys.node.cli import parser

    def takes(choices):
        return " VALUE" if choices is None else " " + "|".join(map(str, choices))

    for name, command in {"labrys": cli, **cli.commands}.items():
        for param in command.params:
            if isinstance(param, click.Argument):
                needed = "required" if param.required else "optional"
                yield f"{name} {needed}" + " repeated" * (param.nargs == -1)
            else:
                value = "" if param.is_flag else takes(getattr(param.type, "choices", None))
                yield from (f"{name} {flag}{value}" for flag in param.opts + param.secondary_opts)
    for action in parser()._actions:
        value = "" if action.nargs == 0 else takes(action.choices)
        yield from (f"labrys-node {flag}{value}" for flag in action.option_strings)


if __name__ == "__main__":
    folder = Path(sys.argv[1])
    folder.mkdir(exist_ok=True)
    lines = [line for name in modules() for line in module_lines(name)]
    (folder / "names.txt").write_text("\n".join([*lines, ""]))
    (folder / "commands.txt").write_text("\n".join([*command_lines(), ""]))

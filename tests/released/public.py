"""Lists what labrys offers to users today. `python -m tests.released.public` writes public.txt.

Each line is one promise: a module, a name in a module, a flag, a spec field, a workload option or a
member of `ProcessSystem`. Names come from the source, so they do not depend on Python's version.
"""

import ast
from pathlib import Path

from tests.released import listing

from labrys.control.commands.cli import cli
from labrys.control.spec.spec import Spec
from labrys.control.systems.process_system import ProcessSystem
from labrys.node.cli import parser
from labrys.workloads.registry import WORKLOADS

LIST = Path(__file__).with_name("public.txt")
ROOT = Path(__file__).resolve().parents[2]
FOLDERS = ("api", "checkers", "control", "node", "workloads")


def lines():
    """Return the lines of public.txt."""
    found = {f"spec field {name}" for name in Spec.__struct_encode_fields__}
    found |= {f"ProcessSystem.{name}" for name in listing.members(ProcessSystem)}
    for name, workload in WORKLOADS.items():
        found |= {f"workload {name} {option}" for option in workload.options.__struct_fields__}
    return sorted({*found, *flags(), *names()})


def flags():
    for name, command in {"labrys": cli, **cli.commands}.items():
        yield f"command {name}"
        words = (word for param in command.params for word in (*param.opts, *param.secondary_opts))
        yield from (f"command {name} {word}" for word in words if word.startswith("-"))
    for action in parser()._actions:
        yield from (f"command labrys-node {flag}" for flag in action.option_strings)


def names():
    for path in (path for folder in FOLDERS for path in (ROOT / folder).rglob("*.py")):
        parts = path.relative_to(ROOT).with_suffix("").parts
        module = ".".join(("labrys", *parts[parts[0] == "api" :])).removesuffix(".__init__")
        if "._" not in module:
            yield module
            defined = defined_in(path.read_text(encoding="utf-8"))
            yield from (f"{module}:{name}" for name in defined if not name.startswith("_"))


def defined_in(source):
    """Yield what a module defines, or exports with `__all__` or `import name as name`."""
    for statement in ast.parse(source).body:
        match statement:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                yield statement.name
            case ast.ImportFrom():
                yield from (each.name for each in statement.names if each.name == each.asname)
            case ast.Assign(targets=[ast.Name(id="__all__")]):
                yield from ast.literal_eval(statement.value)
            case ast.Assign(targets=[target, *_]) | ast.AnnAssign(target=target):
                stored = (each for each in ast.walk(target) if isinstance(each, ast.Name))
                yield from (each.id for each in stored if isinstance(each.ctx, ast.Store))


if __name__ == "__main__":
    LIST.write_text("\n".join([*lines(), ""]))

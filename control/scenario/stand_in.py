"""Lets a stored run be judged without executing the file of its system.

Most system classes contribute at most a few constants to a verdict. These are read from the syntax
tree, and a stand-in with the same constants takes the place of the class. Only a plain form of
class is accepted: in case of doubt, the file is needed.
"""

import ast
import math
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final

import msgspec

from labrys.control.base.stored_file import read_stored
from labrys.control.nemesis.nemesis import parse_faults
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.timing import fault_options
from labrys.control.spec.spec import Spec
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.registry import find_workload
from labrys.control.systems.user_code.file_names import is_file, split
from labrys.control.systems.user_code.own_file import is_codes, is_patterns, is_seconds
from labrys.control.systems.user_code.own_results import is_words
from labrys.control.systems.user_code.run_code import stand_ins
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.store import Consistency

_SETTINGS: Final[Mapping[str, Callable[[Any], bool]]] = {
    "crash_logs": is_patterns,
    "harmless_logs": is_patterns,
    "harmless_exit_logs": is_patterns,
    "harmless_exit_codes": is_codes,
    "harmless_errors": is_words,
    "progress_within_s": is_seconds,
    "keeps_data_s": lambda value: value == math.inf or is_seconds(value),
    "followers_refuse": lambda value: isinstance(value, bool),
    "allows_stale_reads": lambda value: isinstance(value, bool),
}
"""The attributes of a system that bear on a verdict, each with the test of a valid value."""
_JUDGING: Final = frozenset(
    {"checkers", "_checkers_with", "events", "_labrys_has_events", *_SETTINGS}
)
_BASES: Final = frozenset({"ProcessSystem", "PackagedSystem"})
"""The base classes that add nothing to a verdict."""
_DYNAMIC: Final = frozenset({"exec", "eval", "globals", "locals", "vars", "setattr"})
_OF_FAULTS: Final = ("faults", "fault_plan", "fault_rounds", "pivots", "faults_at_once")
"""Fields that only the real class can validate, since its file may have faults of its own."""


def with_stand_in(fields: Mapping[str, Any]) -> Spec | None:
    """Return a spec that can be judged but not run; None if the verdict may need the system's file.

    Raises UsageError for invalid fields.
    """
    written = msgspec.convert(fields, Spec)
    is_workload_elsewhere = written.workload in WORKLOADS or is_file(written.workload)
    if not is_file(written.system) or written.roles or not is_workload_elsewhere:
        return None
    path, inside = split(written.system)
    try:
        module = ast.parse(read_stored(Path(path)))
        settings = _settings_in(module, inside)
        has_level = "transaction_level" in ast.dump(module)
    except (OSError, SyntaxError, ValueError, TypeError, RecursionError, MemoryError):
        return None  # not a literal, or a damaged file, which loading it will report
    if settings is None:
        return None
    needs = find_workload(written.workload, Spec().system).needs
    if has_level and "txn" in needs and "level" not in written.workload_options:
        return None
    settings["offers"] = frozenset({*needs, "get", "put", "cas", *map(str, Consistency), "session"})
    name = f"stand-in-{len(stand_ins) + 1}"
    stand_ins[name] = type("StandIn", (ProcessSystem,), {**settings, "command": lambda *_: ()})
    left_out = (*_OF_FAULTS, "system_options", "bug")
    kept = {key: fields[key] for key in fields if key not in left_out} | {"system": name}
    if isinstance(written.moves, list):  # They may name such faults too.
        kept["moves"] = [Move() for _ in written.moves]
    spec = resolve(kept)
    if isinstance(options := fault_options(written), Mapping):
        parse_faults({kind: options[kind] for kind in options if kind in PACKAGES})
    restored = {key: getattr(written, key) for key in (*_OF_FAULTS, "moves")}
    return msgspec.structs.replace(spec, **restored)


def _settings_in(module: ast.Module, name: str) -> dict[str, Any] | None:
    """Return the settings of a system class, if its file shows that it has nothing else."""
    system = _plain_class(module, name)
    if system is None:
        return None
    settings = {}
    for statement in system.body:
        match statement:
            case (
                ast.Assign(targets=[ast.Name(id=member)], value=value)
                | ast.AnnAssign(target=ast.Name(id=member), value=ast.expr() as value)
            ):
                if member in _SETTINGS:
                    is_infinite = ast.unparse(value) == "math.inf"
                    settings[member] = math.inf if is_infinite else ast.literal_eval(value)
                elif member in _JUDGING:
                    return None
            case ast.FunctionDef(name=member) if member not in _JUDGING:
                pass
            case ast.Expr(value=ast.Constant()) | ast.Pass():
                pass
            case _:
                return None
    return settings if all(_SETTINGS[key](settings[key]) for key in settings) else None


def _plain_class(module: ast.Module, name: str) -> ast.ClassDef | None:
    """Return the system class if it inherits only from labrys and nothing changes it later."""
    nodes = [*ast.walk(module)]
    imports = [
        (alias.asname or alias.name, alias.asname is None and node.module == "labrys.system")
        for node in nodes
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    ]
    classes = [node for node in nodes if isinstance(node, ast.ClassDef)]
    others = {bound for bound, is_ours in imports if not is_ours} | {each.name for each in classes}
    bases = (_BASES & {bound for bound, _ in imports}) - others
    found = [
        each
        for each in classes
        if each.name == name or (not name and bases & {*map(ast.unparse, each.bases)})
    ]
    if len(found) != 1 or "*" in others:
        return None
    (system,) = found
    is_plain = system in module.body and not (system.decorator_list or system.keywords)
    is_plain &= len(system.bases) == 1 and ast.unparse(system.bases[0]) in bases
    # These classes may be a base or have an attribute read. Any other use might change them.
    harmless = {base for each in classes for base in each.bases if ast.unparse(base) in bases}
    for node in nodes:
        match node:
            case ast.Attribute(ctx=ast.Load(), attr=member) if member not in _JUDGING:
                harmless.add(node.value)
    names = [node for node in nodes if isinstance(node, ast.Name)]
    used = {node.id for node in names if node not in harmless}
    read = {node.id for node in names if isinstance(node.ctx, ast.Load)}
    is_untouched = used.isdisjoint({system.name, *_BASES}) and read.isdisjoint(
        {*_SETTINGS, *_DYNAMIC}
    )
    return system if is_plain and is_untouched and not system.name.startswith("_") else None

"""Loads a system, its client and workloads from a user's Python file.

The file is imported like a module, and its definitions are checked before anything is started.
Errors name the line in the file: `mydb.py:12: ...`.
"""

import ast
import glob
import inspect
import os
import re
import sys
import traceback
import zlib
from collections.abc import Collection, Iterator, Mapping
from functools import cache
from importlib.machinery import SourceFileLoader
from importlib.util import module_from_spec, spec_from_loader
from pathlib import Path
from types import ModuleType
from typing import Any, Final, TypeVar

import msgspec

from labrys.checkers import catalogue
from labrys.checkers.formats.text_file import not_utf8
from labrys.checkers.models.model import Model
from labrys.checkers.models.model_source import short_path
from labrys.checkers.promises.promise import PromiseError
from labrys.checkers.transactions.level_names import level_named
from labrys.checkers.transactions.levels import STRONGEST
from labrys.control.base.choices import check_choice
from labrys.control.errors import LabrysError, UsageError
from labrys.control.systems import base
from labrys.control.systems.clients import promises as _promises
from labrys.control.systems.clients.assertions import keeping_values, message_of
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles import checks
from labrys.control.systems.roles.role import marks, roles_of
from labrys.control.systems.roles.serving import serving_role
from labrys.control.systems.roles.stack import classes_of
from labrys.control.systems.user_code import run_code
from labrys.control.systems.user_code.own_fault import Fault, name_of
from labrys.control.systems.user_code.own_results import check_results, is_words
from labrys.control.systems.user_code.reading import files_read
from labrys.workloads import made
from labrys.workloads.lines.asked_store import OFFERS
from labrys.workloads.promises.workload import PromiseWorkload
from labrys.workloads.workload import Workload

_PATTERNS: Final = "a list of regular expressions, e.g. ['^bye']"
_NO_PORT: Final = False
"""Replaces `port = None`. It is a number, but a user's 0 is still refused."""
CAPABILITIES: Final = (
    base.KnowsLeaders, base.KeepsData, base.KnowsMembers, base.HandsOver, base.ChangesMembers,
    base.KnowsFiles, base.FormsCluster, base.ReportsStatus,
)  # fmt: skip
ClassT = TypeVar("ClassT")
loaded: dict[str, str] = {}
"""The definitions of the loaded files, by the name of their module."""
read: dict[str, set[str]] = {}
"""By the path of a file: the files that its code has read in this process."""


class OwnFile(msgspec.Struct, frozen=True):
    """The definitions of a user's file."""

    path: Path
    systems: Mapping[str, type[ProcessSystem]]
    """By class name."""
    workloads: Mapping[str, Workload[Any]]
    """By name."""
    models: Mapping[str, type[Model]] = {}
    """By the name of the class."""
    faults: Mapping[str, type[Fault]] = {}
    """By their names in `--faults`."""

    def system(self, name: str) -> type[ProcessSystem]:
        """Return the class `name`, or the only one. Raises UsageError."""
        if not self.systems:
            raise UsageError(
                f"{shown(self.path)}: defines no system: write a class that inherits from "
                "ProcessSystem (`labrys new mydb` writes an example)"
            )
        if name:
            check_choice("system", name, self.systems, where=shown(self.path), list_all=True)
            return self.systems[name]
        if len(self.systems) > 1:
            raise UsageError(
                f"{shown(self.path)}: defines {', '.join(self.systems)}: choose one, e.g. "
                f"--system {shown(self.path)}:{next(iter(self.systems))}"
            )
        return next(iter(self.systems.values()))

    def workload(self, name: str) -> Workload[Any]:
        """Return the workload `name`, or the only one. Raises UsageError."""
        if not self.workloads:
            raise UsageError(
                f"{shown(self.path)}: defines no workload: create one with Workload(...)"
            )
        if not name and len(self.workloads) == 1:
            return next(iter(self.workloads.values()))
        where = f"--workload {shown(self.path)}"
        check_choice("workload", name, self.workloads, where=where, list_all=True)
        return self.workloads[name]

    def model(self, name: str) -> type[Model]:
        """Return the model `name`, or the only one. Raises UsageError."""
        if not self.models:
            raise UsageError(
                f"{shown(self.path)}: defines no model: write a class that inherits from Model"
            )
        if not name and len(self.models) == 1:
            return next(iter(self.models.values()))
        where = f"--model {shown(self.path)}"
        check_choice("model", name, self.models, where=where, list_all=True)
        return self.models[name]


def load(path: str) -> OwnFile:
    """Import the file and return its definitions. Raises UsageError naming file and line."""
    return _load(str(Path(path).expanduser().absolute()))


def place(error: BaseException) -> str | None:
    """Return FILE:LINE, the innermost place in a user's file that an error came through, or
    None."""
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        if frame.filename in loaded:
            return f"{shown(Path(frame.filename))}:{frame.lineno}"
    return None


def in_words(error: BaseException) -> str:
    """Return an error as one line, which begins with its place in a user's file, if it has one."""
    message = message_of(error)
    text = f"{type(error).__name__}: {message}" if message else type(error).__name__
    where = place(error)
    return f"{where}: {text}" if where else text


def place_of(thing: type) -> str:
    """Return FILE:LINE of a class in a user's file, or the name of any other class."""
    file = str(getattr(sys.modules.get(thing.__module__), "__file__", None))
    if file not in loaded:
        return thing.__qualname__
    return f"{shown(Path(file))}:{_Lines(loaded[file]).of(thing.__name__)}"


def assert_has_command(system: type[ProcessSystem]) -> None:
    """Raise UsageError if a system does not say how its database is started."""
    for role, its in classes_of(system).items():
        where = f"{place_of(system)}: {system.__name__}: role {role}"
        if its.command is ProcessSystem.command and its.image is None:
            serving = next(iter(classes_of(system)))
            raise UsageError(
                f"{where}: labrys does not know how to start this role; give it a command, a "
                "system or an image, or test with --compose FILE. The system class's own methods "
                f"apply only to the serving role, {serving} (the role with serves=True, by default "
                "the last one)"
            )
        if (its.image is None) is not (system.image is None):
            raise UsageError(
                f"{where}: either all roles or none must run from an image; to mix them, test with "
                "--compose FILE"
            )
    if not classes_of(system) and system.command is ProcessSystem.command and system.image is None:
        raise UsageError(
            f"{place_of(system)}: {system.__name__}: has no method command(self, node); add one "
            "that returns the command to start the process, or set `image`, or test with --compose "
            "FILE"
        )


def unused_command(system: type[ProcessSystem]) -> str | None:
    """Say so if a class has a `client_command` that an inherited `client` hides."""
    system = next(iter(classes_of(system).values()), system)
    for each in system.__mro__:
        if "client" in vars(each):
            break
        if "client_command" in vars(each) and system.client is not ProcessSystem.client:
            return (
                f"{place_of(each)}: {each.__name__} inherits a client(), so its client_command is "
                "not used; to use it, write `client = ProcessSystem.client` in the class"
            )
    return None


@cache
def _load(whole: str) -> OwnFile:
    path = Path(whole)
    try:
        source = path.read_text("utf-8-sig")
    except FileNotFoundError as error:
        raise UsageError(
            f"{shown(path)}: no such file; `labrys new {path.stem or 'mydb'}` writes an example"
        ) from error
    except UnicodeDecodeError as error:
        wrong = not_utf8(error)
        raise UsageError(f"{shown(path)}:{wrong.line}: {wrong}") from error
    except OSError as error:
        raise UsageError(f"{shown(path)}: cannot read it: {error}") from error
    if (cleared := run_code.cleared(path)) != path:
        return _load(str(cleared))
    loaded[whole] = source
    module = _empty_module(path)
    sys.modules[module.__name__] = module  # pickle and dataclasses look it up there
    folder = str(path.parent)
    if folder not in sys.path:
        sys.path.append(
            folder
        )  # modules beside it; at the end of the path, so that they hide no others
    with files_read(read.setdefault(whole, set())):
        _run(source, path, module)
    lines = _Lines(source)
    defined = dict(_classes(module, ProcessSystem))
    of_roles = [role.system for each in defined.values() for role in roles_of(each).values()]
    systems = {name: each for name, each in defined.items() if each not in of_roles}
    for system in defined.values():
        _assert_whole(system, path, lines, is_role=system in of_roles)
    workloads: dict[str, Workload[Any]] = {}
    for name, found in vars(module).items():
        if isinstance(found, Workload):
            where = f"{shown(path)}:{lines.of(name)}"
            _assert_sound(found, where)
            if isinstance(found, PromiseWorkload) and workloads.get(found.name, found) is not found:
                raise UsageError(
                    f"{where}: two workloads are called {found.name}; rename one with name="
                )
            workloads[found.name] = found
    try:
        for found in _promises.workloads_in(vars(module), systems.values()):
            workloads.setdefault(found.name, found)
    except PromiseError as error:
        raise UsageError(str(error) if error.where else f"{shown(path)}: {error}") from error
    faults = {name_of(fault): fault for _, fault in _classes(module, Fault)}
    for fault in faults.values():
        _assert_fault(fault, path, lines)
    return OwnFile(path, systems, workloads, dict(_classes(module, Model)), faults)


def _empty_module(path: Path) -> ModuleType:
    name = _module_name(path)
    # Python 3.15 warns in tracebacks of modules without a loader.
    spec = spec_from_loader(name, SourceFileLoader(name, str(path)))
    assert spec is not None
    return module_from_spec(spec)


def _classes(module: ModuleType, base: type[ClassT]) -> Iterator[tuple[str, type[ClassT]]]:
    """Yield the classes of a kind that a file defines itself, by their names."""
    for name, found in vars(module).items():
        is_own = isinstance(found, type) and found.__module__ == module.__name__
        if is_own and issubclass(found, base) and not name.startswith("_"):
            yield name, found


def _run(source: str, path: Path, module: ModuleType) -> None:
    try:
        tree = keeping_values(ast.parse(source, str(path)))
        exec(compile(tree, str(path), "exec", dont_inherit=True), vars(module))
    except SyntaxError as error:
        if error.filename == str(path):
            line = (error.text or "").strip()
            raise UsageError(
                f"{shown(path)}:{error.lineno}: {error.msg}" + (f": {line!r}" if line else "")
            ) from error
        raise UsageError(in_words(error)) from error
    except ModuleNotFoundError as error:
        raise UsageError(
            f"{in_words(error)}; install it for {sys.executable}, which runs labrys "
            "(with pipx: pipx inject labrys PACKAGE; with uv: --with PACKAGE)"
        ) from error
    except (LabrysError, PromiseError) as error:
        where = "" if getattr(error, "where", None) else f"{place(error) or shown(path)}: "
        raise UsageError(f"{where}{error}") from error
    except (Exception, SystemExit) as error:
        raise UsageError(in_words(error)) from error


class _Lines:
    """The lines where a file defines its classes, their attributes and its variables."""

    def __init__(self, source: str) -> None:
        self._lines: dict[str, int] = {}
        for name, line in _defined(ast.parse(source).body):
            self._lines[name] = line

    def of(self, name: str, attribute: str = "") -> int:
        """Return the line of a class or variable, or of an attribute of a class."""
        return self._lines.get(f"{name}.{attribute}", self._lines.get(name, 1))


def _defined(body: list[ast.stmt], prefix: str = "") -> Iterator[tuple[str, int]]:
    for statement in body:
        match statement:
            case ast.ClassDef(name=name, body=inside):
                yield f"{prefix}{name}", statement.lineno
                yield from _defined(inside, f"{prefix}{name}.")
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
                yield f"{prefix}{name}", statement.lineno
            case ast.Assign(targets=targets):
                for target in targets:
                    if isinstance(target, ast.Name):
                        yield f"{prefix}{target.id}", statement.lineno
            case ast.AnnAssign(target=ast.Name(id=name)):
                yield f"{prefix}{name}", statement.lineno


def _assert_whole(system: type[ProcessSystem], path: Path, lines: _Lines, *, is_role: bool) -> None:
    """Raise UsageError for a missing or invalid definition in a class."""

    def wrong(attribute: str, what: str) -> UsageError:
        line = lines.of(system.__name__, attribute)
        return UsageError(f"{shown(path)}:{line}: {system.__name__}: {what}")

    for name, mistake in checks.mistakes(system):
        raise wrong(name, mistake)
    for name, *_ in marks(system):
        if problem := _misfit(name, getattr(system, name), lambda self: None):
            raise wrong(name, problem)
    roles = roles_of(system)
    needs_client = not is_role and (not roles or roles[serving_role(system)].system is None)
    has_command = system._has_client_command()
    if needs_client and system.client is ProcessSystem.client and not has_command:
        told = (
            "add this method to create each worker's client, or define client_command(self, node) "
            "to use an external program"
        )
        raise wrong("", f"has no method client(self, node, access): {told}")
    for model in (ProcessSystem, *CAPABILITIES):
        for name, meant in inspect.getmembers(model, inspect.isfunction):
            found = getattr(system, name, None)
            if name.startswith("_") or found is None or found is meant:
                continue
            problem = _misfit(name, found, meant, is_static=_is_static(system, name))
            if problem:
                raise wrong(name, problem)
    for name, _ in inspect.getmembers(ProcessSystem, inspect.ismethod):
        if not (inspect.ismethod(getattr(system, name)) or _is_static(system, name)):
            raise wrong(name, f"{name} must be a class method; write @classmethod above it")
    if system.port is None:
        system.port = _NO_PORT
    for name, value, fits, told in (
        ("offers", system.offers, is_words(system.offers), "a set of names, e.g. {'get', 'put'}"),
        ("image", system.image, isinstance(system.image, str | None), "a string, e.g. 'redis:7'"),
        (
            "pypi_package",
            system.pypi_package,
            isinstance(system.pypi_package, str | None),
            "a string, e.g. 'pysyncobj'",
        ),
        (
            "only_env",
            system.only_env,
            system.only_env in (None, "docker", "netns", "ssh", "sim"),
            "docker, netns, ssh or sim",
        ),
        (
            "progress_within_s",
            system.progress_within_s,
            system.progress_within_s is None or is_seconds(system.progress_within_s),
            "a number of seconds above 0, or None",
        ),
        (
            "keeps_data_s",
            system.keeps_data_s,
            system.keeps_data_s is None or system.keeps_data_s > 0,
            "a number of seconds above 0, math.inf, or None",
        ),
        (
            "keeps_data_mib",
            system.keeps_data_mib,
            type(system.keeps_data_mib) in (int, float) and 0 <= system.keeps_data_mib <= 1024,
            "a number from 0 to 1024",
        ),
        *(
            (name, getattr(system, name), is_patterns(getattr(system, name)), _PATTERNS)
            for name in ("crash_logs", "harmless_logs", "harmless_exit_logs")
        ),
        (
            "shared_folder",
            system.shared_folder,
            isinstance(system.shared_folder, str | Path | None) and system.shared_folder != "",
            "the path of one folder, e.g. 'target', or None",
        ),
        (
            "log_files",
            system.log_files,
            _is_log_files(system.log_files),
            "a list of paths with wildcards only in the file name, e.g. ['logs/*.log']",
        ),
        (
            "harmless_exit_codes",
            system.harmless_exit_codes,
            is_codes(system.harmless_exit_codes),
            "a list of numbers from 0 to 255, e.g. [0, 3]",
        ),
        (
            "harmless_errors",
            system.harmless_errors,
            is_words(system.harmless_errors),
            "a list of error codes, e.g. ['bad-answer']",
        ),
        (
            "survives_faults",
            system.survives_faults,
            system.survives_faults is None or is_words(system.survives_faults),
            "a list of fault kinds, e.g. ['kill']",
        ),
        (
            "port",
            system.port,
            system.port is _NO_PORT or _is_port(system.port),
            "a whole number from 1 to 65535, or None",
        ),
        ("health_path", system.health_path, _is_page(system.health_path), "a string such as '/ok'"),
        (
            "option_defaults",
            system.option_defaults,
            _is_defaults(system.option_defaults),
            "a mapping from names to strings, numbers, True, False or None",
        ),
    ):
        if not fits:
            raise wrong(name, f"{name} must be {told}, not {value!r:.100}")
    try:
        level_named(system.transaction_level(system.option_defaults) or STRONGEST)
    except Exception as error:
        raise wrong("transaction_level", f"transaction_level: {error}") from error
    if not isinstance(system.offers, frozenset):  # else it would hide those of a role's system
        system.offers = frozenset(system.offers)
    if has_command and (unknown := ", ".join(sorted(system.offers - OFFERS))):
        told = "for custom operations, add `request` to `offers`; see `labrys docs own-system`"
        raise wrong("offers", f"offers {unknown}, which a client_command cannot provide: {told}")
    check_results(
        system, lambda name: f"{shown(path)}:{lines.of(system.__name__, name)}: {system.__name__}"
    )


def is_patterns(value: object) -> bool:
    if isinstance(value, str) or not isinstance(value, Collection):
        return False
    try:
        return all(isinstance(re.compile(pattern).pattern, str) for pattern in value)
    except (re.error, TypeError):
        return False


def _is_log_files(value: Any) -> bool:
    return is_words(value) and not any(glob.has_magic(os.path.dirname(each)) for each in value)


def is_codes(value: object) -> bool:
    return isinstance(value, Collection) and all(
        isinstance(code, int) and 0 <= code <= 255 for code in value
    )


def _assert_fault(fault: type[Fault], path: Path, lines: _Lines) -> None:
    """Raise UsageError for a method that is missing or cannot be called."""
    for name in ("apply", "undo", "evidence"):
        meant, found = getattr(Fault, name), getattr(fault, name)
        is_missing = name == "apply" and found is meant
        problem = f"has no method {name}(self, node)" if is_missing else None
        problem = problem or _misfit(name, found, meant)
        if problem:
            line = lines.of(fault.__name__, name)
            raise UsageError(f"{shown(path)}:{line}: {fault.__name__}: {problem}")


def _is_static(system: type, name: str) -> bool:
    return isinstance(inspect.getattr_static(system, name, None), staticmethod)


def _misfit(name: str, found: object, meant: Any, *, is_static: bool = False) -> str | None:
    """Return why a method cannot be called like `meant`, or None."""
    if not inspect.isfunction(found):
        return f"{name} must be a method, not {found!r:.100}"
    if inspect.iscoroutinefunction(found) or inspect.isgeneratorfunction(found):
        return f"{name} must be a plain method, without async or yield"
    wanted = inspect.signature(meant)
    params = [*wanted.parameters.values()][1 if is_static else 0 :]
    plain = [p for p in params if p.kind is p.POSITIONAL_OR_KEYWORD]
    named = {p.name: None for p in params if p.kind is p.KEYWORD_ONLY}
    try:
        inspect.signature(found).bind(*[None] * len(plain), **named)
    except TypeError as error:
        return f"{name} is called as {name}({', '.join(p.name for p in params)}): {error}"
    return None


def _is_port(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and 1 <= value <= 65535


def is_seconds(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and 0 < value < 1e9


def _is_page(value: object) -> bool:
    return value is None or (isinstance(value, str) and value.startswith("/"))


def _is_defaults(value: object) -> bool:
    return isinstance(value, Mapping) and all(
        isinstance(name, str) and isinstance(default, bool | int | float | str | None)
        for name, default in value.items()
    )


def _assert_sound(workload: Workload[Any], where: str) -> None:
    for field in ("name", "description"):
        if not isinstance(getattr(workload, field), str):
            raise UsageError(
                f"{where}: workload: {field} must be a string, not "
                f"{getattr(workload, field)!r:.100}"
            )
    if isinstance(workload, PromiseWorkload):
        return
    if not isinstance(workload.needs, frozenset):
        raise UsageError(f"{where}: workload {workload.name}: needs must be a frozenset of names")
    for field in ("reads", "writes"):
        if not is_words(getattr(workload, field)):
            raise UsageError(f"{where}: workload {workload.name}: {field} must be a set of names")
    for field in ("validate", "generator", "final_generator", "client"):
        if not callable(getattr(workload, field)):
            raise UsageError(f"{where}: workload {workload.name}: {field} must be a function")
    try:
        catalogue.checker_for(workload.model)
    except ValueError as error:
        raise UsageError(f"{where}: workload {workload.name}: {error}") from error
    for mistake in made.mistakes(workload):
        raise UsageError(f"{where}: workload {workload.name}: {mistake}")


def _module_name(path: Path) -> str:
    # Two files in different folders may have the same name.
    return f"labrys_own_{path.stem}_{zlib.crc32(str(path).encode()):08x}"


def shown(path: Path) -> str:
    """Return the path relative to the current directory, if that is shorter."""
    return short_path(str(path))

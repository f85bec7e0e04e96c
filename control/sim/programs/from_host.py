"""Gives the clients' program the user's modules and environment variables, so that nothing else
on this machine changes a run.

Modules are imported in the same steps from every copy of the project. Python would list their
folder and look for compiled modules. On the native kernel each system call takes time, so a
`__pycache__` or a further file in that folder would change the history.

The program begins with the same variables on every machine, and gets any other at the moment that
it reads it. It knows their names from a table of checksums with a fixed size, so a variable that it
does not read changes neither its memory nor its system calls.

Both are in one module because each import takes simulated time, too: one more would change the
histories of existing seeds.
"""

import os
import sys
import zlib
from collections.abc import Callable, Iterable, Iterator
from importlib.machinery import (
    EXTENSION_SUFFIXES,
    ExtensionFileLoader,
    FileFinder,
    ModuleSpec,
    SourceFileLoader,
)
from importlib.util import spec_from_file_location
from types import CodeType, ModuleType
from typing import Any, Final

_NAMES_MAX: Final = 300
_CHECKSUM_BYTES: Final = 4
_OF_MACHINE: Final = frozenset(
    {
        *("_", "CI", "COLORTERM", "COLUMNS", "DISPLAY", "EDITOR", "FORCE_COLOR", "HOSTNAME"),
        *("LANG", "LANGUAGE", "LINES", "LNAME", "LOGNAME", "NETRC", "NO_COLOR", "OLDPWD", "PWD"),
        *("SHELL", "SHLVL", "TEMP", "TERM", "TMP", "USER", "USERNAME", "VIRTUAL_ENV"),
    }
)
_MACHINE_PREFIXES: Final = (
    *("COV_", "COVERAGE_", "LABRYS_", "LC_", "LD_", "MALLOC_", "PYTEST_", "PYTHON", "SSH_", "SSL"),
    "XDG_",
)
_MACHINE_SUFFIXES: Final = ("_CA_BUNDLE", "_CERTS", "_PROXY")
_MAPPING_MODULES: Final = ("os", "collections.abc", "_collections_abc")


def import_from_sources(top: str) -> None:
    """Import all modules below this folder from their sources."""

    def finder_for(folder: str) -> FileFinder:
        if not f"{folder}/".startswith(f"{top}/") or not os.path.isdir(folder):
            raise ImportError(folder)
        return _Finder(folder, (ExtensionFileLoader, EXTENSION_SUFFIXES))

    sys.path_hooks.insert(0, finder_for)


class _Finder(FileFinder):
    def find_spec(self, fullname: str, target: ModuleType | None = None) -> ModuleSpec | None:
        stem = f"{self.path}/{fullname.rpartition('.')[2]}"
        for path in (f"{stem}/__init__.py", f"{stem}.py"):
            if os.path.isfile(path):
                return spec_from_file_location(fullname, path, loader=_Loader(fullname, path))
        is_there = any(os.path.exists(stem + end) for end in ("", *EXTENSION_SUFFIXES))
        return super().find_spec(fullname, target) if is_there else None


class _Loader(SourceFileLoader):
    def get_code(self, fullname: str) -> CodeType:
        return self.source_to_code(self.get_data(self.path), self.path)


def is_of_machine(name: str) -> bool:
    """Whether a variable configures this machine, as a proxy does. Libraries do not get these."""
    name = name.upper()
    return (
        name in _OF_MACHINE
        or name.startswith(_MACHINE_PREFIXES)
        or name.endswith(_MACHINE_SUFFIXES)
    )


def table_of(names: Iterable[str]) -> bytes:
    """Return the table that tells the program which variables it can ask for."""
    table = b"".join(_checksum(os.fsencode(name)) for name in names)
    return table.ljust(_NAMES_MAX * _CHECKSUM_BYTES, b"\0")


def read_on_demand(table: bytes, ask: Callable[[str | None], dict[str, str]]) -> None:
    """Complete `os.environ` on demand. `ask` returns one variable, or all of them for None."""
    environ: Any = os.environ
    environb: Any = os.environb
    environ._data = environb._data = variables = _Variables(environ._data, table, ask)
    os.register_at_fork(after_in_child=variables.stop_asking)


class _Variables(dict[bytes, bytes]):
    """The storage of `os.environ`."""

    def __init__(
        self, given: dict[bytes, bytes], table: bytes, ask: Callable[[str | None], dict[str, str]]
    ) -> None:
        super().__init__(given)
        self._table = table
        self._ask = ask
        self._received: set[bytes] = set()
        self._has_all = False

    def stop_asking(self) -> None:
        """A forked process cannot call labrys."""
        self._table, self._has_all = b"", True

    def __missing__(self, key: bytes) -> bytes:
        name = os.fsdecode(key)
        is_new = _checksum(key) in self._table and key not in self._received
        if is_new and (not is_of_machine(name) or _reader() == "user"):
            self._add(self._ask(name))
        if key not in self:
            raise KeyError(key)
        return self[key]

    def __iter__(self) -> Iterator[bytes]:
        # The standard library looks through all variables for proxies.
        if not self._has_all and _reader() != "python":
            self._add(self._ask(None))
            self._has_all = True
        return super().__iter__()

    def _add(self, variables: dict[str, str]) -> None:
        for name, value in variables.items():
            if (key := os.fsencode(name)) not in self and key not in self._received:
                os.environ[name] = value  # also for C code and child processes
                self._received.add(key)


def _checksum(name: bytes) -> bytes:
    return zlib.crc32(name).to_bytes(_CHECKSUM_BYTES)


def _reader() -> str:
    """Return whose code is reading `os.environ`: `python`, `library` or `user`."""
    frame = sys._getframe(2)
    while frame.f_back is not None and frame.f_globals.get("__name__") in _MAPPING_MODULES:
        frame = frame.f_back
    package = str(frame.f_globals.get("__name__")).partition(".")[0]
    if package in sys.stdlib_module_names or package == "labrys":
        return "python"
    return "library" if "-packages/" in frame.f_code.co_filename else "user"

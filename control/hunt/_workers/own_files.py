"""Whether a worker on another machine tests the same program as a hunt on this one would.

A system's file is code, and may take the program from anywhere. So two things are compared: the
Python files around it and those that it imports, and whatever a set-up puts on the nodes.
"""

import hashlib
import importlib
import os
import socket
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.errors import MachineError, UsageError
from labrys.control.hunt._workers.own_errors import told_by_line
from labrys.control.interruption import Interruption
from labrys.control.run.attempt import run_forked
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import SPEC, RunDirectory
from labrys.control.systems import file_names, own_file
from labrys.control.temporary import temporary_folder

_FILES_MAX: Final = 20_000
_INSTALLED: Final = frozenset({"site-packages", "dist-packages", "node_modules"})
_PROGRAM: Final = "files of the program"
_CLIENT: Final = "files of the client"
"""The keys in the `versions` of a run."""
_SHORT_S: Final = 0.01


class OwnFiles(msgspec.Struct, frozen=True):
    """The user's files, as they are where the hunt was started."""

    checksums: dict[str, str | None]
    """By absolute path."""
    set_up: Spec
    """A test that does little more than install the program."""
    installed: str | None
    """The checksum of what that put on the nodes."""
    _client: str | None = None
    """That of the files which a `client_command` names."""


def own_files(spec: Spec) -> OwnFiles | None:
    """Return the user's files of a resolved test; None if it has none. Raises UsageError."""
    named = [
        Path(file_names.split(name)[0])
        for name in (spec.system, spec.workload)
        if file_names.is_file(name)
    ]
    if not named:
        return None
    around = [file for folder in {path.parent for path in named} for file in _python_files(folder)]
    files = sorted({*map(str, named), *around, *_imported().values()})
    set_up = msgspec.structs.replace(
        spec, faults=[], fault_plan=[], operations=[], time_limit=_SHORT_S
    )
    interruption = Interruption()
    with temporary_folder("hunt") as folder, interruption.installed():
        path = run_forked(set_up, folder, interruption).path
        results = RunDirectory(Path(path)).stored_results() if path else None
    if interruption.count:
        raise KeyboardInterrupt
    versions = results.versions if results else {}
    checksums = {file: _checksum(file) for file in files}
    return OwnFiles(checksums, set_up, versions.get(_PROGRAM), versions.get(_CLIENT))


def _python_files(folder: Path) -> Iterator[str]:
    """Yield those below a folder, but not of hidden folders, environments and stored runs."""
    count = 0
    for place, folders, names in os.walk(folder):
        if place != str(folder) and {"pyvenv.cfg", SPEC, "history.jsonl"} & {*names}:
            folders.clear()
            continue
        folders[:] = [name for name in folders if name[0] != "." and name not in _INSTALLED]
        found = [os.path.join(place, name) for name in names if name.endswith(".py")]
        count += len(found)
        if count > _FILES_MAX:
            raise UsageError(
                f"--cluster: {folder} has more than {_FILES_MAX} Python files, too many to compare "
                "with those of the workers; put your file into a folder of its own"
            )
        yield from found


def _imported() -> dict[str, str]:
    """Return the files of all modules that are not of Python, a package or labrys, by module."""
    library = Path(sysconfig.get_path("stdlib"))
    return {
        name: os.path.abspath(file)
        for name, module in [*sys.modules.items()]
        if isinstance(file := getattr(module, "__dict__", {}).get("__file__"), str)
        and name.partition(".")[0] not in ("labrys", "__main__", "__mp_main__")
        and _INSTALLED.isdisjoint(Path(file).parts)
        and not Path(file).is_relative_to(library)
    }


def _checksum(file: str) -> str | None:
    try:
        return hashlib.sha256(Path(file).read_bytes()).hexdigest()
    except OSError:
        return None


class Worker:
    """What the process of a worker knows of the user's files. It outlives hunts, and edits."""

    def __init__(self) -> None:
        self._hunt = ""
        """The last one whose files were found to be the same."""
        self._loaded: dict[str, str | None] = {}
        """The files that its modules may be from."""

    def assert_same(self, hunt: str, own: OwnFiles) -> None:
        """Raise MachineError unless this machine has the same files; once for each hunt."""
        if hunt == self._hunt:
            return
        self._hunt = ""
        for file, wanted in own.checksums.items():
            if (found := _checksum(file)) != wanted:
                raise _refusal(f"{'has another' if found else 'cannot read'} {file}")
        if own.checksums != self._loaded:
            self._forget_modules()
            self._loaded = own.checksums
        versions, system = _versions(own.set_up), file_names.as_typed(own.set_up.system)
        if versions.get(_PROGRAM) != own.installed:
            raise _refusal(f"gets other files on its nodes from the `install` of {system}")
        if versions.get(_CLIENT) != own._client:
            raise _refusal(f"has another program for the `client_command` of {system}")
        self._hunt = hunt

    def _forget_modules(self) -> None:
        """Let the next run import the user's files as they are now."""
        for name, file in _imported().items():
            if file in self._loaded:
                del sys.modules[name]
        folders = {os.path.dirname(file) for file in self._loaded}
        sys.path[:] = [each for each in sys.path if each in _PATH or each not in folders]
        own_file._load.cache_clear()
        importlib.invalidate_caches()


_PATH: Final = tuple(sys.path)
"""Before any file of the user has added its folder."""


def _versions(set_up: Spec) -> dict[str, str]:
    from labrys.control.run.lifecycle import run_test

    with temporary_folder("hunt") as folder, told_by_line():
        outcome = run_test(
            set_up, folder, interruption=Interruption(), say=lambda line: None, keep=lambda _: False
        )
    versions: dict[str, str] = outcome.results["versions"]
    return versions


def _refusal(what: str) -> MachineError:
    return MachineError(
        f"--cluster: the worker on {socket.gethostname()} {what}; each worker needs the same files "
        "of yours as this machine, at the same paths"
    )

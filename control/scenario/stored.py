"""Loads the test of a stored run, with the user's files as they are now or as they were."""

import os
import re
from collections.abc import Callable, Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any

import msgspec

from labrys.control.base.stored_file import (
    assert_file,
)
from labrys.control.errors import MachineError, UsageError
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import as_written
from labrys.control.scenario.stand_in import with_stand_in
from labrys.control.spec.project import places, sources, trust
from labrys.control.spec.project.tested import read_tested
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance.record import project_of
from labrys.control.store.run_directory import COPIES, RunDirectory
from labrys.control.systems.install.checksums import file_hash
from labrys.control.systems.user_code import file_names
from labrys.control.systems.user_code.run_code import ForbiddenError

_Resolver = Callable[[Mapping[str, Any]], Spec]


def spec_of(run: RunDirectory) -> Spec:
    """Return the resolved spec of a run. Raises UsageError if it is missing or damaged.

    It has the user's files as they are now, also if the project or the run has moved. If a file
    is nowhere to be found, its copy is used.
    """
    with run.of_its_version():
        return _resolved(run, fields_now(run))


def unchecked_spec_of(run: RunDirectory) -> Spec:
    """Return the same without executing a user's file, and so without checking it."""
    with run.of_its_version():
        return msgspec.convert(fields_now(run), Spec)


def spec_as_it_was(run: RunDirectory) -> Spec:
    """Return the spec with the copies of users' files, as they were during the run. Raises
    UsageError.

    If a copy does not work without the files beside the original, the current file is used.
    """
    return _as_it_was(run, resolve)


def spec_to_judge(run: RunDirectory) -> Spec:
    """Return the same, with a stand-in for the system unless the verdict needs its file."""
    return _as_it_was(run, lambda fields: with_stand_in(fields) or resolve(fields))


def _as_it_was(run: RunDirectory, resolver: _Resolver) -> Spec:
    try:
        fields = _fields(run)
        if _is_project_better(run):
            return _resolved(run, fields, resolver)
        copies = _copies(run, fields)
        if len(sources.names_in(run.path)) > len(copies):  # they have neighbours
            copies |= places.in_sources(as_written(run.spec_file), run.path)
        return _resolved(run, fields | copies, resolver)
    except ForbiddenError:
        raise
    except (UsageError, MachineError):
        with run.of_its_version():
            return _resolved(run, fields_now(run), resolver)


def _is_project_better(run: RunDirectory) -> bool:
    """Whether some of the run's Python files are masked or left out, but unchanged in the
    project."""
    if (tested := read_tested(run.path)) is None:
        return False
    stored = {sha256(content).hexdigest() for _, content, _ in sources.members(run.path)}
    code = {name: found for name, found in tested.files.items() if name.endswith(".py")}
    if all(any(each.startswith(found) for each in stored) for found in code.values()):
        return False
    top = _project_now(run, _fields(run), Path(tested.project))
    return top is not None and all(
        os.path.isfile(top / name) and file_hash(top / name).startswith(found)
        for name, found in code.items()
    )


def _project_now(run: RunDirectory, fields: Mapping[str, Any], project: Path) -> Path | None:
    """Return where the run's project is, by the present paths of its files in `fields`."""
    files = (places.named_files(each) for each in (as_written(run.spec_file), fields))
    for (_, was, _), (_, now, _) in zip(*files, strict=False):
        if was.is_relative_to(project):
            return Path(os.path.normpath(Path(now, os.path.relpath(project, was))))
    return None


def _fields(run: RunDirectory) -> dict[str, Any]:
    try:
        assert_file(run.spec_file)
    except OSError as error:
        raise UsageError(f"{run.spec_file}: cannot be read: {error.strerror}") from error
    return places.in_project(as_written(run.spec_file), run.spec_file)


def fields_now(run: RunDirectory) -> dict[str, Any]:
    fields = _fields(run)
    gone = places.missing(fields)
    return fields | _copies(run, gone) | places.in_sources(gone, run.path)


def _copies(run: RunDirectory, fields: Mapping[str, Any]) -> dict[str, str]:
    """Return the path of the run's copy for each field whose file has one."""
    return {
        field: file_names.joined(run.path / COPIES[field], inside)
        for field, _, inside in places.named_files(fields)
        if field in COPIES and (run.path / COPIES[field]).exists()
    }


def _resolved(run: RunDirectory, fields: Mapping[str, Any], resolver: _Resolver = resolve) -> Spec:
    trust.guard_files(fields, run.path)
    try:
        return resolver(fields)
    except ForbiddenError:
        raise
    except UsageError as error:
        if places.missing(_fields(run)).keys() & COPIES.keys():
            raise UsageError(
                f"{run.path}: cannot load the test without the project that it was run in: "
                f"{_lacking(run, error) or error}; start labrys in {its_project(run)}"
            ) from error
        raise UsageError(f"{run.spec_file}: {error}") from error


def _lacking(run: RunDirectory, error: UsageError) -> str | None:
    """Name the file of the project that an import has missed, because no run stores it."""
    tested = read_tested(run.path)
    for name in tested.files if tested else ():
        module = name.removesuffix(".py").removesuffix("/__init__").rpartition("/")[2]
        if name.endswith(".py") and re.search(
            rf"No module named '(\S+\.)?{re.escape(module)}'", str(error)
        ):
            return f"it needs {name}, but a run stores no file that is secret or ignored by git"
    return None


def files_now(run: RunDirectory) -> dict[str, Path]:
    """Return where the files of its project that a run has used would be now, by name."""
    tested = read_tested(run.path)
    if tested is None:
        return {}
    spec = spec_of(run)
    now = _project_now(run, msgspec.structs.asdict(spec), Path(tested.project))
    project = now or project_of(spec)
    names = (name for name in (*tested.programs, *tested.files) if not os.path.isabs(name))
    return {name: project / name for name in names}


def its_project(run: RunDirectory) -> str:
    """Return in words where the files of a run are to be found."""
    tested = read_tested(run.path)
    if tested is None or tested.commit is None:
        return "the folder of its project"
    return f"a checkout of commit {tested.commit[:10]}"

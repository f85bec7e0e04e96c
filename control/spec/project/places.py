"""Finds the files that the spec of a run names, after the run or its project has moved."""

import os
import shlex
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from labrys.control.base.stored_file import is_stored_run
from labrys.control.migrations.specs import with_earlier_shapes
from labrys.control.spec.compose import model as compose_model
from labrys.control.spec.project import sources
from labrys.control.spec.project.tested import Tested, checkout_around, read_tested
from labrys.control.systems.user_code import file_names

FILES: Final = ("system", "workload", "compose")
"""The fields that may name a file."""
OPTIONS: Final = ("system_options", "workload_options")
RECORDED: Final = ("test.yaml", "cluster.yaml", "shrunk.yaml", "regression.yaml")
"""The specs in a run. They name every compose file that it used, so none brings an override."""


def in_project(fields: Mapping[str, Any], spec: Path) -> dict[str, Any]:
    """Return the fields of a spec file with the paths that their files have now, if any."""
    folder = spec.absolute().parent
    tested = read_tested(folder)
    found = dict(fields)
    for field, file, inside in named_files(fields):
        place = _place(file, folder, tested, copy=folder / f"{field}.py")
        if place is None or place == file:
            continue
        if isinstance(several := found[field], list):
            found[field] = [str(place) if _path(each) == file else each for each in several]
        else:
            found[field] = file_names.joined(place, inside)
    for field in OPTIONS:
        if tested is not None and isinstance(options := fields.get(field), dict):
            found[field] = {name: _option(each, folder, tested) for name, each in options.items()}
    if spec.name in RECORDED and isinstance(found.get("compose"), str) and is_stored_run(folder):
        found["compose"] = compose_model.exactly(found["compose"])
    is_of_run = spec.name in RECORDED and is_stored_run(folder)
    return with_earlier_shapes(found, spec) if is_of_run else found


def in_sources(fields: Mapping[str, Any], run_dir: Path) -> dict[str, str]:
    """Unpack the files that a run has stored, and return their paths by field.

    Raises MachineError.
    """
    tested, names = read_tested(run_dir), sources.names_in(run_dir)
    return {
        field: file_names.joined(sources.unpacked(run_dir) / name, inside)
        for field, file, inside in named_files(fields)
        if tested and (name := sources.name_of(Path(tested.started_in, file), names))
    }


def missing(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields that name a file which is not there."""
    files = named_files(fields)
    return {field: fields[field] for field, file, _ in files if not os.path.exists(file)}


def named_files(fields: Mapping[str, Any]) -> Iterator[tuple[str, Path, str]]:
    """Yield each field that names a file, with its path and the name within it."""
    for field in FILES:
        name = fields.get(field)
        if field == "compose":
            names = name if isinstance(name, list) else [name]
            yield from ((field, _path(each), "") for each in names if isinstance(each, str))
        elif isinstance(name, str) and file_names.is_file(name):
            file, inside = file_names.split(name)
            yield field, _path(file), inside


def _path(name: object) -> Path:
    return Path(os.path.expanduser(str(name)))


def _place(file: Path, folder: Path, tested: Tested | None, *, copy: Path) -> Path | None:
    """Return where a file is that a spec in `folder` names."""
    if file.is_absolute():
        moved = None if tested is None else _in_moved_project(file, folder, tested)
        return moved or (file if os.path.exists(file) else _like_its_copy(file, copy))
    places = (file, *(around / file for around in (folder, *folder.parents)))
    not_copies = (each for each in places if tested is None or each.resolve() != copy.resolve())
    found = next(filter(os.path.isfile, not_copies), None)
    if found is None and tested is not None:
        whole = Path("/", tested.started_in, file)
        return _place(whole, folder, tested, copy=copy) or whole
    return found


def _option(value: Any, run_dir: Path, tested: Tested) -> Any:
    """Return the value of an option; a path in the project moves with that, also in a command."""
    if not isinstance(value, str) or tested.project == "/":
        return value

    def moved(word: str) -> str:
        return str(_in_moved_project(Path(word), run_dir, tested) or word)

    if (whole := moved(value)) != value:
        return whole
    with suppress(ValueError):  # an open quote: it is no command
        words = shlex.split(value)
        if (now := [*map(moved, words)]) != words:
            return shlex.join(now)
    return value


def _in_moved_project(file: Path, run_dir: Path, tested: Tested) -> Path | None:
    """Return the file of the same path in the project here or around the run, whatever it holds.

    None if neither has moved. A project that was copied has its own files, though the first exists.
    """
    run_dir = run_dir.resolve()
    if not file.is_relative_to(tested.project):
        return None
    if run_dir == Path(tested.run) and os.path.exists(file):
        return None
    inside = file.relative_to(tested.project)
    around_run = _project_of(run_dir, tested), checkout_around(run_dir)
    projects = (checkout_around(Path.cwd()), Path.cwd(), *around_run)
    places = (project / inside for project in projects if project and project != run_dir)
    return next(filter(os.path.exists, places), None)


def _project_of(run_dir: Path, tested: Tested) -> Path | None:
    """Return the folder in which the run lies as it did in its project."""
    inside = os.path.relpath(tested.run, tested.project)
    return next((each for each in run_dir.parents if each / inside == run_dir), None)


def _like_its_copy(file: Path, copy: Path) -> Path | None:
    """Return where a file is now of which a run has this copy: the same end of the path, here or in
    a folder around the run, and the same content. Unlike the copy it has its neighbours."""
    with suppress(OSError):  # no copy, or a folder that cannot be read
        for start in range(1, len(file.parts)):
            for folder in (Path.cwd(), *copy.resolve().parents[1:]):
                place = folder.joinpath(*file.parts[start:])
                is_other = place.is_file() and copy.is_file() and not place.samefile(copy)
                if is_other and place.read_bytes() == copy.read_bytes():
                    return place
    return None
